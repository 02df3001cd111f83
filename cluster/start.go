package cluster

import (
	"bytes"
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"time"

	"github.com/lni/dragonboat/v4"
	dbconfig "github.com/lni/dragonboat/v4/config"
	sm "github.com/lni/dragonboat/v4/statemachine"

	"leat/cluster/backup"
	"leat/cluster/disk"
	"leat/cluster/fsm"
	"leat/cluster/host"
	"leat/cluster/internal/durable"
	"leat/cluster/logtime"
	"leat/cluster/membership"
	"leat/cluster/payloadrepair"
	"leat/cluster/peer"
	"leat/cluster/reads"
	"leat/cluster/repair"
	"leat/cluster/shards"
	"leat/internal/fault"
	"leat/internal/memory"
	"leat/log/bus"
)

// firstProbeTimeout is how long a new node waits for the others to report whether they already know another node
// with its name.
const firstProbeTimeout = 2 * time.Second

// endsProbeTimeout is how long a starting node waits for the others to report whether its raft log was once longer than
// it is now, which would mean that it has lost data.
const endsProbeTimeout = 500 * time.Millisecond

// Open starts the node's replicas and waits until each has applied its raft log. The node serves no requests until Run.
//
// Cancelling ctx ends the wait for the answers of the other nodes. It does not interrupt work on the disk, such as a
// restore.
func Open(ctx context.Context, config Config) (*Node, error) {
	config.FS = config.files()
	var err error
	if config.Invitation, err = membership.Invite(config.settings()); err != nil {
		return nil, fmt.Errorf("open node: %w", err)
	}
	config = config.withDefaults()
	if err := checkForeignSettings(); err != nil {
		return nil, err
	}
	host.Log(config.Logger, abortWith(&config))
	if err := durable.MkdirAll(config.FS, config.Dir); err != nil {
		return nil, fmt.Errorf("open node: %w", disk.Explain(config.FS, config.Dir, err))
	}
	lock, err := membership.Lock(config.FS, config.Dir)
	if err != nil {
		return nil, fmt.Errorf("open node: %w", disk.Explain(config.FS, config.Dir, err))
	}
	n := newNode(&config, lock)
	if err := n.open(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("open node in %s: %w",
			config.Dir, disk.Explain(config.FS, config.Dir, err)), n.peers.Close(), lock.Close())
	}
	return n, nil
}

// abortWith returns a function that adds a diagnosis of the disk to an error and passes it to Config.Abort. It returns
// nil if Config.Abort is not set.
func abortWith(c *Config) func(error) {
	if c.Abort == nil {
		return nil
	}
	return func(err error) { c.Abort(disk.Explain(c.FS, c.Dir, err)) }
}

func (n *Node) open(ctx context.Context) error {
	settings := n.config.settings()
	if err := errors.Join(membership.CheckDiverged(settings), disk.CheckStart(n.config.FS, n.config.Dir)); err != nil {
		return err
	}
	if err := n.restore(context.WithoutCancel(ctx), settings); err != nil {
		return err
	}
	id, isNew, err := membership.Load(settings)
	if err != nil {
		return err
	}
	*n.identity = id
	n.control.Self, n.control.InitialShards = id.ReplicaID, id.DataShards
	if files, ok := n.config.FS.(disk.StatFS); ok && n.config.clustered() {
		// The other nodes send entries and snapshots before Run. If this measurement fails, WatchDisk reports it.
		_ = n.maintenance.MeasureDisk(files)
	}
	if err := n.connect(ctx, isNew); err != nil {
		return err
	}
	if isNew { // save the identity only now, so that a crash cannot leave one that the other nodes do not know
		if err := id.Save(settings); err != nil {
			return err
		}
	}
	if err := n.version.CheckOthers(ctx, endsProbeTimeout); err != nil {
		return err
	}
	if err := id.CheckRaftLog(settings); err != nil {
		return err
	}
	n.shards.InitialCount = id.DataShards
	list := id.Members(n.config.Members)
	for range 1 + id.DataShards + len(id.AddedShards()) {
		s, err := n.nextShard(&list)
		if err != nil {
			return err
		}
		n.shards.Add(s)
		if err := n.version.CheckStored(); err != nil { // before a data shard is opened
			return err
		}
	}
	n.compareClocks() // sets the clock of a lone node
	// Dragonboat syncs a directory only when it creates it. If the process was killed in between, the directory exists
	// but may never have been synced.
	err = errors.Join(n.dropDamagedFlags(), durable.SyncTree(n.config.FS, filepath.Join(n.config.Dir, "nodehost")))
	if err != nil {
		return err
	}
	if n.host, err = openHost(n.hostConfig()); err != nil {
		return err
	}
	n.maintenance.UseHost(n.host)
	if err = n.startRaft(ctx, isNew); err != nil {
		n.host.Close()
	}
	return err
}

// connect creates the network to the other nodes. If the data directory is new, it asks them whether they know a node
// of this name with another directory. If they do, this node has lost its directory, and connect returns an error.
func (n *Node) connect(ctx context.Context, isNew bool) error {
	if n.config.clustered() {
		reads.Register()
	}
	err := n.peers.Connect(n.shards, n.version, n.version.Supported, &rpcService{n}, n.life.Fail)
	if err != nil || n.peers.IsLone() {
		return err
	}
	n.peers.Network.LimitIntake(n.intake)
	n.peers.Network.UseScreen(n.guard)
	n.peers.Network.UseVersions(n.version)
	n.peers.Network.OnDroppedProposal(n.shards.NoteDropped)
	if !isNew {
		return nil
	}
	return n.peers.Probe(ctx, firstProbeTimeout, nil)
}

// restore creates the data directory from a backup if Config.Restore is set.
func (n *Node) restore(ctx context.Context, s *membership.Settings) error {
	begin := func(files []string, newest *backup.Head) {
		n.config.Logger.Info("restoring a backup", "files", files, "dir", n.config.Dir)
		n.checkDependence(newest.Tier)
	}
	keep := func() {
		n.config.Logger.Warn("the backup is not restored, because the node already has data: to restore it, start with an "+
			"empty data directory", "file", n.config.Restore, "dir", n.config.Dir)
	}
	machine := func(shard uint64) *fsm.Machine { return n.newMachine(shard, 0, nil, nil) }
	target := &backup.Target{
		Settings: s, Shard: machine, RaftLog: n.raftLog.Open, Getenv: n.config.Getenv, Begin: begin, Keep: keep,
	}
	return backup.Restore(ctx, target, n.config.Restore)
}

// checkDependence logs why the old records of a backup may not be readable. The restore goes on, because the other data
// is needed even if the object store is lost. d may be nil.
func (n *Node) checkDependence(d *backup.Dependence) {
	switch c := n.config; {
	case d == nil:
		return
	case c.TierStore == nil:
		c.Logger.Error("the old records of this backup are in an object store, and cannot be read until the node is "+
			"started with --tier-to", "place", d.Place)
	case c.TierStore.String() != d.Place:
		c.Logger.Warn("--tier-to is not the place of this backup's old records, so it has to have a copy of that",
			"place", d.Place, "tier_to", c.TierStore.String())
	}
	if n.Clock.Now().UnixMilli() > d.UntilMs {
		n.config.Logger.Warn("objects that this backup needs may have been deleted; the next sweep reports them",
			"complete_until", d.Until())
	}
}

// replicaDir returns the directory of a replica. A replica that was added to a running shard has its replica ID in the
// directory's name, so that it never finds the files of an earlier replica on this node.
func (n *Node) replicaDir(shard, replica uint64) string {
	name := strconv.FormatUint(shard, 10)
	if replica != peer.MemberOf(replica) {
		name += "-" + strconv.FormatUint(replica, 10)
	}
	return filepath.Join(n.config.Dir, "shards", name)
}

// newMachine returns the state machine of a replica. It is not open yet.
func (n *Node) newMachine(shard, replica uint64, repairer fsm.Repairer, payloads fsm.Payloads) *fsm.Machine {
	return fsm.New(fsm.Config{
		Shard: shard, Dir: n.replicaDir(shard, replica),
		FS: n.files, SegmentBytes: disk.SegmentBytes(n.config.FS, n.config.Dir),
		Repairer: repairer, Unpacker: n.config.Unpacker,
		Throttle: host.CopyRate(n.config.CopyRate).Throttle,
		Payloads: payloads, Memory: n.config.Memory, ChangeBytes: n.buffers.Limit,
		AskCheckpoint: n.maintenance.AskCheckpoint,
	})
}

// nextShard opens the shard whose ID follows that of the last shard in n.shards.
func (n *Node) nextShard(list *membership.List) (*shards.Shard, error) {
	return n.openShard(list, bus.MetaShard+uint64(len(n.shards.All())))
}

// openShard restores the state of a shard if this node keeps a replica of it. It neither opens the state machine for
// writing nor starts raft.
func (n *Node) openShard(list *membership.List, id uint64) (*shards.Shard, error) {
	replica, keeps := list.ReplicaIn(n.identity.ReplicaID, id)
	if !keeps {
		return n.absentShard(id), nil
	}
	return n.openReplica(id, replica)
}

func (n *Node) openReplica(id, replica uint64) (*shards.Shard, error) {
	repairs := repair.New(n.shards.Context(), id, n.copies(), n.config.Logger)
	stored := payloadrepair.New(n.shards.Context(), id, replica, n.raftLog, n.copies(), repairs, n.config.Logger)
	m := n.newMachine(id, replica, repairs, stored)
	repairs.Use(m)
	stored.UseStore(m.Store())
	reached, err := m.Load()
	if err != nil {
		return nil, err
	}
	if n.config.OnReplica != nil {
		n.config.OnReplica(id, replica, n.replicaDir(id, replica), m)
	}
	clock := logtime.NewShardClock(n.Clock, m.Store().LogTimeMs())
	s := n.shards.NewLocal(id, n.identity.ReplicaID, replica, m, clock, repairs, stored)
	s.Coalescer.LimitQueue(n.buffers.Limit)
	s.Local().Reached = reached
	return s, nil
}

// absentShard returns a shard of which this node keeps no replica.
func (n *Node) absentShard(id uint64) *shards.Shard {
	return n.shards.NewAbsent(id, n.identity.ReplicaID, logtime.NewShardClock(n.Clock, 0))
}

// dropDamagedFlags removes dragonboat's flag files if they are damaged. Dragonboat recreates them with the same
// contents, except for a random number that Leat does not use. Each file begins with the second half of the MD5 sum of
// its remaining bytes.
func (n *Node) dropDamagedFlags() error {
	for _, name := range []string{"NODEHOST.ID", "dragonboat.ds"} {
		name = filepath.Join(n.config.Dir, "nodehost", name)
		data, err := durable.ReadFile(n.config.FS, name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		const sumBytes = md5.Size / 2
		if len(data) >= sumBytes {
			if sum := md5.Sum(data[sumBytes:]); bytes.Equal(sum[sumBytes:], data[:sumBytes]) {
				continue
			}
		}
		n.config.Logger.Warn("a damaged file was restored: check the disk", "file", name)
		if err := n.config.FS.Remove(name); err != nil {
			return err
		}
	}
	return nil
}

// openHost opens dragonboat's node host. If dragonboat's own files are damaged, it panics or returns neither a host nor
// an error; openHost converts both to an error.
func openHost(c dbconfig.NodeHostConfig) (host *dragonboat.NodeHost, err error) {
	defer func() {
		if cause := recover(); cause != nil || host == nil && err == nil {
			host, err = nil, fault.New(fault.Corrupt, "corrupt",
				"NODEHOST.ID or dragonboat.ds in %s is damaged: %v", c.NodeHostDir, cause).With("file", c.NodeHostDir)
		}
	}()
	return dragonboat.NewNodeHost(c)
}

func (n *Node) hostConfig() dbconfig.NodeHostConfig {
	c := dbconfig.NodeHostConfig{
		NodeHostDir:       filepath.Join(n.config.Dir, "nodehost"),
		RTTMillisecond:    shards.TickMs,
		RaftAddress:       n.identity.RaftAddress,
		RaftEventListener: n.shards,
		Expert: dbconfig.ExpertConfig{
			FS:               host.FS(n.config.FS),
			LogDBFactory:     n.raftLog,
			TransportFactory: &n.alone,
			Engine:           engineConfig(),
			LogDB:            dbconfig.GetTinyMemLogDBConfig(),
		},
	}
	if !n.peers.IsLone() {
		c.Expert.TransportFactory = n.peers.Network
		limit := uint64(min(queueBytes, n.config.Memory.Pool(memory.Replication).Max()))
		c.MaxSendQueueSize, c.MaxReceiveQueueSize = limit, limit
	}
	return c
}

// engineConfig returns the numbers of dragonboat's workers. They are part of the on-disk format: dragonboat refuses to
// open a data directory that was created with a different ExecShards.
func engineConfig() dbconfig.EngineConfig {
	return dbconfig.EngineConfig{ExecShards: 4, CommitShards: 4, ApplyShards: 4, SnapshotShards: 4, CloseShards: 4}
}

// startRaft starts raft in all shards, unless this node has lost data on which raft relies.
//
// Raft relies on a replica not to lose its votes or the entries that it has acknowledged. The checks detect such a loss
// before raft starts. Package raftlog detects damaged files and some cases of a truncated log. The checks here compare
// the end of the log with the state of the shards, the identity of the directory, and what the running nodes
// know. Package amnesia covers a loss that they miss. A directory that isNew has nothing to lose.
func (n *Node) startRaft(ctx context.Context, isNew bool) error {
	if err := n.openDepartingReplicas(); err != nil {
		return err
	}
	askOthers := func() error { return n.checkEndsWithPeers(ctx) }
	for _, check := range []func() error{n.checkEnds, askOthers, n.markRaftLog} {
		if err := check(); err != nil {
			return err
		}
	}
	for _, s := range n.shards.Locals() {
		if _, err := s.Machine.Open(nil); err != nil {
			return err
		}
		if err := s.Payloads.RepairUnapplied(ctx); err != nil {
			return err
		}
		if err := n.raftLog.DB().RestoreCommit(s.ID, s.ReplicaID, s.Reached); err != nil {
			return err
		}
		if isNew || n.peers.IsLone() {
			continue
		}
		if err := n.guard.BeginProbation(s); err != nil {
			return err
		}
	}
	for _, s := range n.shards.Locals() {
		s.UseHost(n.host)
		if err := n.startShard(s, n.identity.AddedShards()); err != nil {
			return err
		}
	}
	return nil
}

// markRaftLog records in the identity file that the data directory has a raft log, so that a later start can detect a
// missing log.
func (n *Node) markRaftLog() error {
	if n.identity.HasRaftLog {
		return nil
	}
	n.identity.HasRaftLog = true
	return n.identity.Save(n.config.settings())
}

// checkEnds returns an error if the raft log ends before the last entry that a shard has applied, or if a shard has not
// applied entries that the raft log has already removed.
func (n *Node) checkEnds() error {
	db := n.raftLog.DB()
	for _, s := range n.shards.Locals() {
		id := s.ID
		applied, last := s.Store.Applied(), db.DurableIndex(id, s.ReplicaID)
		if last < s.Reached {
			dir := filepath.Join(n.config.Dir, "raft")
			return fault.New(fault.Corrupt, "log_truncated",
				"the raft log in %s ends for shard %d at entry %d, and the shard has applied entry %d",
				dir, id, last, s.Reached).With("file", dir)
		}
		snapshot, err := db.GetSnapshot(id, s.ReplicaID)
		if err != nil {
			return err
		}
		if snapshot.Dummy && snapshot.OnDiskIndex > applied {
			return fault.New(fault.Corrupt, "corrupt",
				"shard %d is at entry %d, and the raft log relies on it to have applied entry %d",
				id, applied, snapshot.OnDiskIndex)
		}
	}
	return nil
}

// checkEndsWithPeers asks the other nodes whether this one once had more entries than it has now. If so, its directory
// is an old copy, and the result is an error. Nodes that do not answer are ignored.
func (n *Node) checkEndsWithPeers(ctx context.Context) error {
	if n.peers.IsLone() {
		return nil
	}
	db := n.raftLog.DB()
	ends := make(map[uint64]uint64)
	for _, s := range n.shards.Locals() {
		ends[s.ID] = db.DurableIndex(s.ID, s.ReplicaID)
	}
	err := n.peers.Probe(ctx, endsProbeTimeout, ends)
	if fault.CodeOf(err) == "log_truncated" {
		if err := n.guard.SaveRefusal(); err != nil {
			n.config.Logger.Warn("the data directory could not be marked as an old copy", "error", err)
		}
	}
	return err
}

// startShard starts raft in a shard. added are the shards that were added to the running cluster.
func (n *Node) startShard(s *shards.Local, added []membership.Shard) error {
	var machine sm.IOnDiskStateMachine = s.Machine
	if n.config.intercept != nil {
		machine = n.config.intercept(s.ID, machine)
	}
	// create must not block: dragonboat calls it under a lock that the workers of all shards need.
	create := func(uint64, uint64) sm.IOnDiskStateMachine { return machine }
	first := n.firstReplicas(s.Shard, added)
	joined := first == nil // a replica that joined later learns the group's members from a snapshot
	votes, err := n.votesInSnapshot(s.Shard)
	if err != nil {
		return err
	}
	n.raftLog.DB().BeginReplay(s.ID, s.ReplicaID, s.Store.Applied())
	heartbeat, election := shards.RaftTicks(n.peers.IsLone())
	err = n.host.StartOnDiskReplica(first, joined, create, dbconfig.Config{
		IsNonVoting:        joined && !votes,
		ReplicaID:          s.ReplicaID,
		ShardID:            s.ID,
		CheckQuorum:        true,
		PreVote:            true,
		ElectionRTT:        election,
		HeartbeatRTT:       heartbeat,
		CompactionOverhead: 1000,
		WaitReady:          true,
	})
	if err != nil {
		return fmt.Errorf("start shard %d: %w", s.ID, err)
	}
	if !n.peers.IsLone() {
		n.peers.Network.AcceptSnapshots(s.ID, s.ReplicaID)
	}
	return nil
}

// firstReplicas returns the initial members of a shard's raft group, if this node's replica is one of them. Otherwise
// it returns nil, and the node learns the members from a snapshot.
func (n *Node) firstReplicas(s *shards.Shard, added []membership.Shard) map[uint64]dragonboat.Target {
	if s.ReplicaID != s.Self { // the replica was added to the running shard
		return nil
	}
	first := make(map[uint64]dragonboat.Target)
	if at := n.shards.AddedIndex(s); at >= 0 {
		for _, r := range added[at].Replicas {
			first[r.ReplicaID] = r.ID
		}
		if first[n.identity.ReplicaID] == "" {
			return nil
		}
		return first
	}
	if n.identity.Joined() || n.identity.Restored != "" {
		return nil
	}
	first[n.identity.ReplicaID] = n.identity.RaftAddress
	for _, r := range n.identity.Founders {
		first[r.ReplicaID] = r.ID
	}
	return first
}

// votesInSnapshot reports whether this replica is a voter according to the newest snapshot of a shard. Otherwise the
// entry that makes it a voter has not been applied yet, and raft has to start the replica as non-voting.
func (n *Node) votesInSnapshot(s *shards.Shard) (bool, error) {
	snapshot, err := n.raftLog.DB().GetSnapshot(s.ID, s.ReplicaID)
	if err != nil {
		return false, err
	}
	_, votes := snapshot.Membership.Addresses[s.ReplicaID]
	return votes, nil
}
