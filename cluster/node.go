package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lni/dragonboat/v4"
	"golang.org/x/sync/errgroup"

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
	"leat/cluster/shards"
	"leat/cluster/sqltxn"
	"leat/cluster/tier"
	"leat/cluster/transactions"
	"leat/cluster/version"
	"leat/internal/arrival"
	"leat/internal/fault"
	"leat/internal/tick"
	"leat/log"
)

// Node is a node of the cluster, with its replicas of the metadata shard and of the data shards. Clients use it through
// its Services, which are safe for concurrent use and only work while Run is running.
type Node struct {
	Services
	// Forwarding has the same services, but they forward writes to the leader of the shard.
	Forwarding Services
	Leaders    *Leaders
	Filler     *Filler
	Locks      *sqltxn.Manager
	Moments    *moments.Service
	Tier       *tier.Service
	// Freezes detects when the process was suspended, so that requests from before the pause can be refused. It only
	// runs in a cluster, because the clients of a single node cannot have repeated a request at another node.
	Freezes *arrival.Freezes
	// Clock has the node's time. Whatever deletes or expires by time has to use it, or log time, and not the wall clock.
	Clock *logtime.NodeClock

	config   *Config
	identity *membership.Identity
	life     *lifecycle
	lock     io.Closer
	files    *log.FileCache // wraps Config.FS, and limits the open files of all partitions
	host     *dragonboat.NodeHost
	alone    host.NoTransport // raft transport of a single node; unused in a cluster
	raftLog  *host.RaftLog
	shards   *shards.Set
	peers    *members.Peers
	disk     *disk.Space
	buffers  *shards.Buffers
	backups  backups

	obstacles    *control.Obstacles // why this node's background tasks are stuck; shown in its status
	version      *version.Tracker
	admitter     *admission.Admitter
	intake       *followeradmission.Gate
	participants *participants.Partitions
	control      *control.Controller
	guard        *amnesia.Guard
	comparison   *divergence.Detector
	maintenance  *maintenance.Tasks
}

// Services is the API that a node offers to clients and queries. If another node leads the shard, a write fails with
// NotLeader "not_leader", and the error's detail "leader" has the address of that node. The services in Node.Forwarding
// forward the write instead.
type Services struct {
	Topics    *Topics
	Consumers *Consumers
	Documents *Documents
	Storage   *retention.Storage
	Admin     *Admin
	// Transactions always forwards its writes, because a transaction spans shards with different leaders.
	Transactions *transactions.Coordinator
}

// lifecycle is the state of a node between its start and its end.
type lifecycle struct {
	ready    atomic.Bool // the node has caught up and serves clients
	serving  atomic.Bool // the node answers other nodes
	stopping atomic.Bool // the node is handing over its shards, and refuses to become a leader
	failure  chan error  // the first reason why the node has to shut down
}

// isReady reports whether the node serves clients and is not shutting down.
func (l *lifecycle) isReady() bool { return l.ready.Load() && !l.stopping.Load() }

// awaitFailure returns the reason for which the node has to shut down, or nil when ctx ends.
func (l *lifecycle) awaitFailure(ctx context.Context) error {
	select {
	case reason := <-l.failure:
		return reason
	case <-ctx.Done():
		return nil
	}
}

// SetUnready makes the node report that it is not ready.
func (l *lifecycle) SetUnready() { l.ready.Store(false) }

// Fail makes the node shut down.
func (l *lifecycle) Fail(reason error) {
	select {
	case l.failure <- reason:
	default:
	}
}

// KeepForReplays sets how the node learns which records queries would read again after a crash. Without it, retention
// may delete those records. Call it before Run.
func (n *Node) KeepForReplays(r retention.Replays) {
	n.Storage.UseReplays(r)
	n.Forwarding.Storage.UseReplays(r)
}

// GuardMirrors sets what protects the records of mirrored topics from their policies. Call it before Run.
func (n *Node) GuardMirrors(g retention.MirrorGuard) {
	n.Storage.UseMirrorGuard(g)
	n.Forwarding.Storage.UseMirrorGuard(g)
}

// Run serves until ctx ends, then closes the node and returns. All goroutines of the node have ended by then.
func (n *Node) Run(ctx context.Context) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	group, ctx := errgroup.WithContext(ctx)
	tasks := []func(context.Context) error{n.start, n.maintenance.SaveImages}
	for _, task := range n.tasks() {
		tasks = append(tasks, func(ctx context.Context) error { task(ctx); return nil })
	}
	if n.config.clustered() {
		n.life.serving.Store(true)
		tasks = append(tasks, n.life.awaitFailure)
	}
	for _, task := range tasks {
		group.Go(func() error { return task(ctx) })
	}
	err := n.maintenance.Run(ctx, func() { n.Topics.shared.pruneRoundRobins(n.shards.MetaStore().Topics()) })
	if !n.life.stopping.Load() {
		leaving, left := context.WithTimeout(context.Background(), handOverTimeout)
		n.HandOver(leaving)
		left()
	}
	if err == nil && !n.config.clustered() && n.disk.Lack() == 0 {
		marking, marked := context.WithTimeout(context.Background(), handOverTimeout)
		n.shards.MarkStop(marking)
		marked()
	}
	stop() // also stop the tasks after an error
	err = errors.Join(err, group.Wait())
	n.shards.Close()
	n.host.Close()
	n.backups.cuts.ReleaseAll()
	return disk.Explain(n.config.FS, n.config.Dir, errors.Join(err, n.lock.Close()))
}

// tasks returns the tasks that run until ctx ends and do not fail. They do not wait until the node is ready: a node
// that is far behind can take hours to catch up.
func (n *Node) tasks() []func(context.Context) {
	c, watchdog := n.config, n.Watchdog()
	tasks := []func(context.Context){
		func(ctx context.Context) { watchdog.Run(ctx, c.Logger) },
		func(ctx context.Context) { watchdog.Probe(ctx, c.FS, membership.LockFile(c.Dir), c.Logger) },
		func(ctx context.Context) { n.shards.Health.Monitor(ctx, c.Logger) },
		n.maintenance.ExpireDocuments, n.maintenance.WatchDisk, n.maintenance.MaintainPayloads, n.Storage.RunTrimming,
		func(ctx context.Context) { n.Storage.RunCompaction(ctx, c.CheckpointEvery) },
		n.reconcileTopics, n.Topics.sweepDeleted, n.checkRecords, n.runCoordinator, n.watchOrphans, n.keepTime,
		n.Tier.Run, n.Topics.router.WatchDisks,
	}
	for _, s := range n.shards.Locals() {
		tasks = append(tasks, func(ctx context.Context) { n.runShard(ctx, s.Shard) })
	}
	if !n.config.clustered() {
		return tasks
	}
	return append(tasks,
		func(ctx context.Context) { n.control.Reconfigure(ctx, memberStore{n.Admin}) },
		func(ctx context.Context) { n.control.Fill(ctx, memberStore{n.Forwarding.Admin}, n.Filler) },
		func(ctx context.Context) { n.version.Run(ctx, versionMetadata{n.Admin, n.Forwarding.Admin}, c.Logger) },
		n.control.Rebalance, n.followMembers, n.Leaders.logChanges, n.Leaders.replaceExitedLeaders,
		func(ctx context.Context) { n.comparison.Run(ctx, c.CompareEvery) },
		n.maintenance.RemoveLateSnapshots, n.Freezes.Run, n.guard.Run, n.peers.SaveLedger,
	)
}

// runShard runs the two goroutines of a replica that batch its proposals and its ReadIndex requests, until ctx ends or
// the replica is removed.
func (n *Node) runShard(ctx context.Context, s *shards.Shard) {
	ctx, stop := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { s.Coalescer.Run(ctx, n.config.Depth) })
	running.Go(func() { s.ReadGate.Run(ctx) })
	select {
	case <-ctx.Done():
	case <-s.Replaced:
	}
	stop()
	running.Wait()
}

// start makes the node ready once it has caught up with the leaders of all its shards. In a cluster it does not wait
// for a data shard that has lost its majority, and catches up with that shard when it returns.
func (n *Node) start(ctx context.Context) error {
	waiting, failed := errgroup.WithContext(ctx)
	own := n.shards.Locals()
	for _, s := range own {
		waiting.Go(func() error { return n.awaitLeader(failed, s.Shard) })
	}
	if !n.config.clustered() {
		if err := waiting.Wait(); err != nil {
			return err
		}
		return n.startAlone(ctx)
	}
	for range tick.Every(failed, leaderPoll) {
		if n.shards.Meta().CaughtUp.Load() && n.Forwarding.Admin.agreeOnID(failed) {
			n.version.FinishStartup(failed)
			break
		}
	}
	n.Clock.AwaitSet(failed)
	awaited := func(s *shards.Local) bool {
		// Waiting for a departing replica could deadlock: it may never catch up, and only a ready leader confirms its
		// removal.
		list := n.peers.List()
		return list.Keeps(s.Self, s.ID) && !s.CaughtUp.Load() && !s.Store.Closed() && !n.control.LacksMajority(list, s.ID)
	}
	for range tick.Every(failed, leaderPoll) {
		if !slices.ContainsFunc(own, awaited) && failed.Err() == nil {
			n.life.ready.Store(true)
			break
		}
	}
	return waiting.Wait()
}

// startAlone makes a single node ready. It first completes changes of topics that a crash has interrupted. In a cluster
// the leader of the metadata shard does that, see reconcileTopics.
func (n *Node) startAlone(ctx context.Context) error {
	if err := n.Topics.reconcile(ctx); err != nil && ctx.Err() == nil {
		return fmt.Errorf("finish changes of topics: %w", err)
	}
	for _, s := range n.shards.Locals() {
		s.ReadGate.Open.Store(ctx.Err() == nil)
	}
	n.life.ready.Store(ctx.Err() == nil)
	return nil
}

// leaderPoll is the interval at which a starting node checks whether a shard has a leader.
const leaderPoll = 10 * time.Millisecond

// awaitLeader waits until the shard has a leader and this node has caught up with it, or until the replica is removed.
func (n *Node) awaitLeader(ctx context.Context, s *shards.Shard) error {
	ticker := time.NewTicker(leaderPoll)
	defer ticker.Stop()
	for ctx.Err() == nil && !s.Store.Closed() {
		if s.Leader().ID != 0 {
			err := s.ReadGate.Wait(ctx)
			if err == nil {
				s.CaughtUp.Store(true)
				s.Reader.SetLacking(false)
			}
			if err == nil || fault.KindOf(err) != fault.Unavailable {
				return err
			}
		} else if !n.config.clustered() {
			n.alone.Campaign(s.ID, s.ReplicaID)
		}
		select {
		case <-ctx.Done():
		case <-ticker.C:
		}
	}
	return nil
}

// reconcileTopics completes creations and deletions of topics that were interrupted, by a crash or because their caller
// stopped waiting. It does so while this node is the leader of the metadata shard.
func (n *Node) reconcileTopics(ctx context.Context) {
	meta := n.shards.Meta()
	for ctx.Err() == nil {
		lead, pause := meta.Leader(), n.config.CompareEvery
		var err error
		if lead.ID == meta.Self {
			// reconcile blocks other changes of topics, so it must not wait long for a shard that has just gone down.
			attempt, cancel := context.WithTimeout(ctx, control.ChangeTimeout)
			if err = n.Forwarding.Topics.reconcile(attempt); err != nil {
				pause = time.Second
			}
			cancel()
		}
		n.obstacles.Report("complete changes of topics", 0, err)
		select {
		case <-ctx.Done():
		case <-lead.Changed:
		case <-time.After(pause):
		}
	}
}

// HandOver transfers the leadership of all shards from this node to others, before the node shuts down. It returns when
// this is done, when no other node can be the leader, or when ctx ends. From the call on, the node is not ready and
// receives no leadership back. It continues to replicate, and redirects clients to the new leaders.
func (n *Node) HandOver(ctx context.Context) {
	n.life.stopping.Store(true)
	n.Leaders.handOver(ctx)
}
