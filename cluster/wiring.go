package cluster

import (
	"cmp"
	"io"
	"time"

	"leat/cluster/admission"
	"leat/cluster/amnesia"
	"leat/cluster/control"
	"leat/cluster/disk"
	"leat/cluster/divergence"
	"leat/cluster/followeradmission"
	"leat/cluster/host"
	"leat/cluster/logtime"
	"leat/cluster/maintenance"
	"leat/cluster/members"
	"leat/cluster/membership"
	"leat/cluster/moments"
	"leat/cluster/participants"
	"leat/cluster/retention"
	"leat/cluster/routing"
	"leat/cluster/shards"
	"leat/cluster/sqltxn"
	"leat/cluster/tier"
	"leat/cluster/transactions"
	"leat/cluster/version"
	"leat/internal/arrival"
	"leat/internal/feature"
	"leat/internal/memory"
	"leat/log"
)

// newNode creates the parts of a node and connects them.
func newNode(c *Config, lock io.Closer) *Node {
	n := &Node{
		config: c, identity: new(membership.Identity), lock: lock, life: &lifecycle{failure: make(chan error, 1)},
		disk: new(disk.Space), obstacles: &control.Obstacles{Logger: c.Logger}, Freezes: &arrival.Freezes{After: c.After},
		Clock: logtime.NewNodeClock(c.Clock, c.Uptime, c.Logger),
	}
	n.peers = members.New(members.Config{
		Settings: c.settings(), URL: c.URL, Listener: c.RaftListener, Dialer: c.Dialer, Credentials: c.Credentials,
		Replicas: c.Replicas, Clock: n.Clock, Logger: c.Logger,
	}, n.identity)
	n.shards = shards.NewSet(n.peers)
	n.files = log.NewFileCache(n.Watchdog().Watch(c.FS), c.OpenFiles)
	n.raftLog = host.NewRaftLog(c.Dir, n.files, disk.SegmentBytes(c.FS, c.Dir), c.clustered())
	n.version = version.NewTracker(cmp.Or(c.supported, feature.Latest), c.clustered(), n.peers, n.shards, n.obstacles)

	unwritten := followeradmission.NewBacklog(n.shards, n.raftLog, n.disk, time.Now)
	n.buffers = shards.NewBuffers(c.Memory, n.shards, n.raftLog)
	n.intake = followeradmission.New(n.peers, unwritten, n.buffers, c.Memory, n.obstacles)
	n.admitter = admission.New(n.peers, n.shards, n.disk, c.Memory, c.Logger)
	direct, forwarding := routing.NewRouters(n.shards, n.peers, n.admitter, n.Freezes, n.Clock)

	n.control = &control.Controller{View: controlView{n}, Raft: raftGroups{n}, Obstacles: n.obstacles, Logger: c.Logger}
	n.Leaders = &Leaders{config: c, shards: n.shards, peers: n.peers, life: n.life, control: n.control}
	n.Filler = &Filler{direct: direct, copyRate: c.CopyRate}
	n.Moments = moments.New(n.shards, n.peers, forwarding)
	shared := &topicState{changes: newChangeLock()}
	n.Services, n.Forwarding = n.newServices(direct, forwarding, shared), n.newServices(forwarding, forwarding, shared)
	n.Filler.admin = n.Forwarding.Admin
	n.Tier = tier.New(tier.Config{
		Store: c.TierStore, Keep: c.TierKeep, Shards: n.shards, Peers: n.peers, Router: direct,
		Documents: n.Forwarding.Documents, Policies: n.Storage, Pins: n.Moments, Disk: n.disk,
		Memory: c.Memory.Pool(memory.Caches), Obstacles: n.obstacles, Logger: c.Logger,
	})
	n.shards.Archive = n.Tier.Archive
	n.Services.Admin.tier, n.Forwarding.Admin.tier = n.Tier, n.Tier

	n.participants = participants.New(n.shards, forwarding, participantHost{n.Forwarding.Consumers})
	coordinated := coordinatorView{n.Forwarding.Documents}
	n.Transactions = transactions.New(coordinated, coordinated, n.participants)
	n.Forwarding.Transactions = n.Transactions
	n.Locks = sqltxn.NewManager(n.Forwarding.Topics, n.shards, forwarding, n.participants, n.Transactions)

	n.guard = amnesia.NewGuard(amnesia.Config{
		Peers: n.peers, Shards: n.shards, RaftLog: n.raftLog, Obstacles: n.obstacles, Logger: c.Logger, Fail: n.life.Fail,
	})
	n.comparison = divergence.NewDetector(c.settings(), n.shards, n.peers, n.life, c.Logger)
	n.maintenance = maintenance.New(maintenance.Config{
		Dir: c.Dir, FS: c.FS, CheckpointEvery: c.CheckpointEvery, Logger: c.Logger,
		RaftLogBytes: c.RaftLogBytes, CatchUpBytes: c.CatchUpBytes, RaftLogFiles: c.RaftLogFiles,
	}, n.shards, n.peers, forwarding, n.disk, unwritten, n.raftLog)
	return n
}

// newServices returns services that send their callers' writes through the router r. A write may cause further commands
// in other shards; these always go through the router forwarding.
func (n *Node) newServices(r, forwarding *routing.Router, shared *topicState) Services {
	c := n.config
	documents := &Documents{router: r, shards: n.shards}
	storage := retention.New(retention.Config{
		Shards: n.shards, Peers: n.peers, Router: r, Forwarding: forwarding, Documents: documents, Pins: n.Moments,
		Forwarded: &Documents{router: forwarding, shards: n.shards},
		Disk:      n.disk, Memory: c.Memory, Logger: c.Logger, Require: n.version.Require,
	})
	topics := &Topics{
		router: r, forwarding: forwarding, shards: n.shards, storage: storage, version: n.version, admitter: n.admitter,
		obstacles: n.obstacles, config: c, shared: shared,
	}
	return Services{
		Topics:    topics,
		Consumers: &Consumers{topics: topics, router: r, shards: n.shards, config: c},
		Documents: documents,
		Storage:   storage,
		Admin: &Admin{
			router: r, shards: n.shards, peers: n.peers, version: n.version, admitter: n.admitter, obstacles: n.obstacles,
			disk: n.disk, services: c.Services, leaders: n.Leaders, documents: documents, raftLog: n.raftLog,
			filler: n.Filler, control: n.control, backups: &n.backups,
		},
	}
}
