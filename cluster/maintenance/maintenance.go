// Package maintenance has the background tasks that bound a node's disk usage and startup time. They write checkpoints
// and images (full copies of a shard's in-memory state), compact the raft log, expire documents, and measure the free
// disk space.
package maintenance

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/lni/dragonboat/v4"

	"leat/cluster/disk"
	"leat/cluster/followeradmission"
	"leat/cluster/host"
	"leat/cluster/members"
	"leat/cluster/proposal"
	"leat/cluster/routing"
	"leat/cluster/shards"
	"leat/internal/tick"
	"leat/log"
)

const (
	// measureEvery is the interval at which the free disk space is measured. measureLowEvery replaces it while space is
	// low, because fast writers could otherwise use up the remaining space before the next measurement.
	measureEvery    = 100 * time.Millisecond
	measureLowEvery = 20 * time.Millisecond
	// compactMeasurements is the number of free-space measurements between raft log compactions while space is short.
	compactMeasurements = 50
)

// Tasks holds the background tasks of a node. Each task is a method that loops until its context ends, and the node
// runs each in a separate goroutine.
type Tasks struct {
	asked   chan struct{} // see AskCheckpoint
	config  Config
	shards  *shards.Set
	peers   *members.Peers
	router  *routing.Router // forwards commands to the shard's leader
	disk    *disk.Space
	backlog *followeradmission.Backlog
	raftLog *host.RaftLog
	host    *dragonboat.NodeHost // the raft library's node host; nil until UseHost is called

	loggedFull bool // the log last said that the disk is full; guarded by the mutex of backlog
}

// Config has the settings of the tasks. The fields of cluster.Config with the same names describe them.
type Config struct {
	Dir             string
	FS              log.FS
	CheckpointEvery time.Duration
	RaftLogBytes    int64
	CatchUpBytes    int64
	RaftLogFiles    int
	Logger          *slog.Logger
}

// New returns the Tasks of a node. The router must be one that forwards commands to the leader, instead of failing with
// NotLeader.
func New(
	config Config, set *shards.Set, peers *members.Peers, forwarding *routing.Router,
	space *disk.Space, backlog *followeradmission.Backlog, raftLog *host.RaftLog,
) *Tasks {
	return &Tasks{
		asked:  make(chan struct{}, 1),
		config: config, shards: set, peers: peers, router: forwarding, disk: space, backlog: backlog, raftLog: raftLog,
	}
}

// UseHost sets dragonboat's NodeHost. Call it before any task runs.
func (m *Tasks) UseHost(h *dragonboat.NodeHost) { m.host = h }

// Run writes checkpoints and compacts the raft log until ctx ends. It also calls onTick at intervals of
// Config.CheckpointEvery. If Run returns an error, the node shuts down.
func (m *Tasks) Run(ctx context.Context, onTick func()) error {
	if torn := m.raftLog.DB().Torn(); torn != "" {
		m.config.Logger.Warn("an incomplete write was cut off the raft log: this is normal after a power cut, and "+
			"otherwise the disk may have lost the last records", "file", torn)
	}
	var pace checkpointPace
	ticker := time.NewTicker(m.config.CheckpointEvery)
	defer ticker.Stop()
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
			continue
		case <-m.asked:
			if pace.early(m.partitionSyncs()) {
				if err := m.Checkpoint(); err != nil {
					return err
				}
			}
			continue
		case <-ticker.C:
		}
		// Low disk space forces a checkpoint, because checkpoints delete obsolete files.
		if pace.next(m.partitionSyncs()) || m.disk.Low() {
			if err := m.Checkpoint(); err != nil {
				return err
			}
		}
		for _, s := range m.shards.Locals() {
			s.Machine.ComputeDigests()
			s.Keys.ForgetDropped(s.Store)
		}
		onTick()
		if m.raftLog.DB().ReplayBytes() > m.config.RaftLogBytes {
			m.CompactRaftLog(ctx)
		} else {
			for _, s := range m.shards.Locals() {
				m.removeSurplusEntries(ctx, s)
			}
		}
		if err := m.raftLog.Tend(); err != nil {
			return err
		}
	}
	return m.Checkpoint()
}

// AskCheckpoint makes Run write a checkpoint before the scheduled one, if that is cheap. It never blocks.
func (m *Tasks) AskCheckpoint() {
	tick.Signal(m.asked)
}

// Checkpoint writes a checkpoint of every shard that has changed since its last one.
func (m *Tasks) Checkpoint() error {
	for _, s := range m.shards.Locals() {
		if !s.Machine.CheckpointDue() || s.Store.Closed() {
			continue
		}
		if err := s.Machine.Sync(); err != nil && !s.Store.Closed() {
			return fmt.Errorf("make the state durable: %w", err)
		}
	}
	return nil
}

// partitionSyncs returns how many times checkpoints have synced a partition so far, summed over all local replicas.
func (m *Tasks) partitionSyncs() (total int64) {
	for _, s := range m.shards.Locals() {
		total += s.Machine.PartitionSyncs()
	}
	return total
}

// CompactRaftLog requests a snapshot of every shard from raft, which then removes older entries from its log. For a
// state machine on disk, such a snapshot has no data: it only records a raft index.
func (m *Tasks) CompactRaftLog(ctx context.Context) {
	for _, s := range m.shards.Locals() {
		option := dragonboat.SnapshotOption{OverrideCompactionOverhead: true, CompactionIndex: m.removableIndex(s)}
		if option.CompactionIndex == 0 {
			option.CompactionOverhead = math.MaxUint64 // make raft keep all log entries
		}
		m.snapshot(ctx, s, option)
	}
}

// snapshot requests a raft snapshot of a shard. Raft rejects the request if it has applied no entry since the last one.
func (m *Tasks) snapshot(ctx context.Context, s *shards.Local, option dragonboat.SnapshotOption) (rejected bool) {
	timeout, cancel := context.WithTimeout(ctx, shards.ProposeTimeout)
	defer cancel()
	_, err := m.host.SyncRequestSnapshot(timeout, s.ID, option)
	rejected = errors.Is(err, dragonboat.ErrRejected)
	if err != nil && !rejected && !errors.Is(err, dragonboat.ErrSystemBusy) && ctx.Err() == nil {
		m.config.Logger.Warn("raft log not compacted", "shard", s.ID, "error", err)
	}
	return rejected
}

// MaintainPayloads repairs damaged payload files until ctx ends. If a file cannot be repaired, MaintainPayloads
// compacts the raft log up to the damaged entry, so that lagging replicas get a snapshot instead.
//
// It also frees disk space. A payload file that is mostly obsolete cannot be deleted while raft entries refer to it, so
// MaintainPayloads removes those entries once no replica needs them.
func (m *Tasks) MaintainPayloads(ctx context.Context) {
	for range tick.Every(ctx, m.config.CheckpointEvery) {
		for _, s := range m.shards.Locals() {
			end := s.Payloads.RepairReported(ctx)
			wasteful := m.raftLog.DB().LastWasteful(s.ID, s.ReplicaID)
			if wasteful > end && wasteful <= s.Store.Applied() && m.allReachable(s) && wasteful <= m.neededByPeers(s, 0) {
				end = wasteful
			}
			if end > 0 && ctx.Err() == nil {
				m.RemoveEntries(ctx, s, end)
			}
		}
	}
}

// RemoveEntries makes one attempt to remove the raft entries of a shard up to endIndex, which must have been applied.
func (m *Tasks) RemoveEntries(ctx context.Context, s *shards.Local, endIndex uint64) {
	// With no overhead, raft removes all log entries that the snapshot covers.
	option := dragonboat.SnapshotOption{OverrideCompactionOverhead: true}
	if endIndex < s.Store.Applied() {
		option.CompactionIndex = endIndex
	}
	// Raft rejects a snapshot if it has applied nothing since the previous one. In that case, propose an empty entry,
	// so that the next attempt succeeds.
	if m.snapshot(ctx, s, option) {
		ctx, cancel := context.WithTimeout(ctx, shards.ConfirmTimeout)
		defer cancel()
		// Ignore a failure: the next call of RemoveEntries proposes the entry again.
		_, _ = m.router.Call(ctx, s.Shard, proposal.CommandHeaderBytes, proposal.EncodeTick)
	}
}

// allReachable reports whether all other nodes with a replica of the shard answered their last poll.
func (m *Tasks) allReachable(s *shards.Local) bool {
	isSilent := func(other *members.Remote) bool { return other.Status() == nil }
	return !slices.ContainsFunc(m.peers.Members().OthersIn(s.ID), isSilent)
}

// removableIndex returns the index up to which a shard's raft log may be compacted. In a cluster, the newest quarter of
// the log is kept, up to a size limit, so that a follower that was briefly unavailable needs no snapshot. Entries that
// other members still need are kept too, even if those members are offline.
//
// If disk space is short, no extra entries are kept for lagging members, and every entry that all replicas have applied
// may be removed.
func (m *Tasks) removableIndex(s *shards.Local) uint64 {
	const least, share, leastBytes = 100, 4, 16 << 20
	first, kept := uint64(0), uint64(least)
	if reader, err := m.host.GetLogReader(s.ID); err == nil && !m.peers.IsLone() {
		var last uint64
		first, last = reader.GetRange()
		kept = max(least, (max(first, last)-first)/share)
	}
	kept = max(1, min(kept, m.raftLog.DB().EntriesWithin(s.ID, s.ReplicaID, max(leastBytes, m.config.RaftLogBytes))))
	applied := s.Store.Applied()
	end := applied - min(kept, applied)
	if m.disk.Lack() == 0 {
		return min(end, m.neededByPeers(s, first), m.neededByAbsent(s, first))
	}
	if applied == 0 || !m.allReachable(s) {
		return end
	}
	return max(end, min(applied-1, m.neededByPeers(s, first)))
}

// neededByPeers returns the highest index up to which the raft log can be compacted without removing entries that a
// reachable node needs. firstIndex is the oldest index in the raft log.
//
// A node that is restoring a snapshot needs the entries after that snapshot. Without them it would need another
// snapshot, and would never catch up with a busy cluster.
func (m *Tasks) neededByPeers(s *shards.Local, firstIndex uint64) uint64 {
	needed, streamed, restoring := uint64(math.MaxUint64), s.Machine.Streamed(), false
	for _, other := range m.peers.Members().Others {
		status := other.Status()
		if status == nil || status.RefusesEntries() {
			continue
		}
		if applied, keeps := status.Applied[s.ID]; keeps {
			restoring = restoring || applied < streamed
			if applied+1 >= firstIndex {
				needed = min(needed, applied)
			}
		}
	}
	if streamed > 0 && (restoring || !s.Machine.ForgetStreamed(streamed)) {
		needed = min(needed, streamed)
	}
	return needed
}

// ExpireDocuments makes documents expire on time. It runs until ctx ends. Expiry is based on log time, which advances
// only with writes. So when a document is due to expire, the shard's leader proposes an empty raft entry.
func (m *Tasks) ExpireDocuments(ctx context.Context) {
	for range tick.Every(ctx, shards.ExpireEvery) {
		for _, s := range m.shards.Locals() {
			// Keep the shard's local clock from lagging behind its log time. On a follower, queries use this clock to estimate
			// when log time will reach a deadline.
			s.Clock.Follow(s.Store.LogTimeMs())
			if at := s.Store.NextExpiryMs(); !s.Leads() || at == 0 || at > s.Clock.NowMs() {
				continue
			}
			if _, err := s.Call(ctx, proposal.CommandHeaderBytes, proposal.EncodeTick); err != nil && ctx.Err() == nil {
				m.config.Logger.Warn("documents not expired in time", "shard", s.ID, "error", err)
			}
		}
	}
}

// SaveImages runs until ctx ends. It writes an image, a full copy of a shard's in-memory state, whenever the shard's
// log of state changes has grown enough. A checkpoint needs no new image, because a restart replays that log on top of
// the last image.
//
// Images bound how much a restart has to read. They also bound the disk usage to about three times the size of the
// state: two images and the log between them.
func (m *Tasks) SaveImages(ctx context.Context) error {
	for range tick.Every(ctx, m.config.CheckpointEvery) {
		for _, s := range m.shards.Locals() {
			if !s.Machine.ImageDue() || !m.disk.HasSpaceForImage(s.Machine.NextImageBytes()) {
				continue
			}
			switch err := s.Machine.SaveImage(ctx.Done()); {
			case err == nil || ctx.Err() != nil || s.Store.Closed():
			case errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT):
				m.config.Logger.Warn("no space for an image of the state", "shard", s.ID, "error", err)
			default:
				return fmt.Errorf("make the state durable: %w", err)
			}
		}
	}
	return nil
}

// WatchDisk measures the free disk space periodically, until ctx ends. While space is short, it also compacts the raft
// log, however small that log is.
func (m *Tasks) WatchDisk(ctx context.Context) {
	files, ok := m.config.FS.(disk.StatFS)
	if !ok {
		return
	}
	var compaction sync.WaitGroup
	defer compaction.Wait()
	var compacting atomic.Bool
	failing := false
	for short := 0; ; { // short counts the consecutive measurements that found too little free space
		err := m.MeasureDisk(files)
		if err != nil && !failing {
			m.config.Logger.Warn("the free space of the disk could not be measured", "error", err)
		}
		failing = err != nil
		wait := measureEvery
		if m.disk.Low() {
			wait = measureLowEvery
		}
		if m.disk.Full() || m.disk.Lack() > 0 {
			// Compact in the background, so that the measurements continue.
			if short%compactMeasurements == 0 && !compacting.Swap(true) {
				compaction.Go(func() {
					defer compacting.Store(false)
					m.CompactRaftLog(ctx)
				})
			}
			short++
		} else {
			short = 0
		}
		if tick.Sleep(ctx, wait) != nil {
			return
		}
	}
}

// MeasureDisk measures the free disk space once.
func (m *Tasks) MeasureDisk(files disk.StatFS) error {
	return m.backlog.Measure(files, m.config.Dir, m.recordMeasurement)
}

// recordMeasurement stores the measured disk space, and logs when the node starts or stops refusing writes.
func (m *Tasks) recordMeasurement(free, total int64) {
	m.disk.Set(free, total)
	was, full := m.loggedFull, m.disk.State().Full
	m.loggedFull = full
	switch {
	case full && !was:
		m.config.Logger.Warn("the disk is almost full: this node refuses writes until there is space",
			"dir", m.config.Dir, "free_bytes", free, "reserve_bytes", disk.Reserve(total))
	case was && !full:
		m.config.Logger.Info("the disk has space again", "dir", m.config.Dir, "free_bytes", free)
	}
}

// RemoveLateSnapshots periodically deletes received snapshots that raft has ignored, because the replica had already
// applied later entries. It runs until ctx ends.
func (m *Tasks) RemoveLateSnapshots(ctx context.Context) {
	for range tick.Every(ctx, m.config.CheckpointEvery) {
		for _, s := range m.shards.Locals() {
			if err := host.RemoveLateSnapshots(m.config.FS, m.config.Dir, s.ID, s.ReplicaID, s.Store.Applied()); err != nil {
				m.config.Logger.Warn("late snapshot not removed", "shard", s.ID, "error", err)
			}
		}
	}
}
