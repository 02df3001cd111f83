// Package fsm is the replicated state machine of a shard: it applies raft entries to topics, documents, group offsets
// and the logs of partitions, and restores them after a crash.
//
// It is deterministic: it uses no clock and no random numbers, so the same entries give the same state on every
// replica.
package fsm

import (
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	sm "github.com/lni/dragonboat/v4/statemachine"

	"leat/cluster/state"
	"leat/internal/iolock"
	"leat/internal/memory"
	"leat/log"
)

// Config has the settings of a Machine.
type Config struct {
	Shard uint64
	Dir   string // directory with all files of the shard and no others
	FS    log.FS
	// SegmentBytes is the maximum size of a partition's segments, 0 = the default of package log.
	SegmentBytes int64
	// Unpacker decodes packed batches for readers. Update does not need it.
	Unpacker *log.Unpacker
	// Repairer replaces damaged records; nil = they remain damaged.
	Repairer Repairer
	// Throttle limits the rate at which images and snapshots are written, so that other writes do not wait for the
	// disk. applied returns how many bytes of entries the shard has applied. A write fails with an error once done is
	// closed. nil = no limit.
	Throttle func(to io.Writer, done <-chan struct{}, applied func() uint64) io.Writer
	// Payloads has the records that the raft log has already written. If it is nil, all records are written again.
	Payloads Payloads
	// Memory counts the state until the Machine is closed. No result depends on it. nil = no limit.
	Memory *memory.Budget
	// ChangeBytes returns the present limit for the replaced values that are kept for watchers. nil = the default.
	ChangeBytes func() int64
	// AskCheckpoint is called by Update after each checkpointBytes of entries. It must not block, and may be nil.
	AskCheckpoint func()
}

// checkpointBytes limits the entries that a start after a burst of writes has to apply again.
const checkpointBytes = 64 << 20

// Payloads are the payload files of the replica's raft log, see log.Payload.
type Payloads interface {
	// Stored returns where a payload file in dir has the blocks that a raft entry proposes for a partition, or nil. It
	// saves writing them again, and changes no result.
	Stored(index uint64, id state.PartitionID) (at *log.Payload, dir string)
	// Abandon is log.Batch.Abandon.
	Abandon(file uint64)
	// Reread returns nil, unless raft may have read an entry from a damaged file. Then it returns the command to apply
	// instead, and the partitions whose blocks in that command are still wrong. These blocks count as well formed.
	Reread(index uint64) (cmd []byte, lost []state.PartitionID, err error)
}

// Repairer gets damaged records from the other replicas of the shard.
type Repairer interface {
	// Repair replaces the damaged records of a partition, see log.Options.Repair. It may call Machine.Sync.
	Repair(id state.PartitionID, d log.Damage, fill func(frames []byte) error) error
	// Fetch returns stored frames with the records of a partition from one offset to another.
	Fetch(id state.PartitionID, from, to log.Offset) (frames []byte, err error)
	// Restored is called after damage in a file was repaired without another replica. what names the file.
	Restored(what string)
	// NotSent is called if a snapshot for another node could not be read.
	NotSent(err error)
}

// Machine is the raft state machine of one shard on one node. Its contents are read through its Store.
//
// Durability: raft has already synced an entry to its log when it calls Update, so Update does not sync anything. Each
// file may have lost a different part of its unsynced writes, and nothing shows whether it has: a volume can fail and
// be mounted again while the machine keeps running. So Open always returns to the last checkpoint, and raft applies the
// later entries again. The raft index of a partition's last frame shows whether the partition already has the records
// of an entry, so they are not written twice.
type Machine struct {
	dir         *directory
	store       *Store
	apply       applier
	checkpoints checkpointer
	images      images
	digests     digests
	unpacking   unpacking
	throttle    func(io.Writer, <-chan struct{}, func() uint64) io.Writer
	ask         func()        // Config.AskCheckpoint
	taken       atomic.Uint64 // bytes of entries applied since Open
	streamed    atomic.Uint64 // see Streamed
	loaded      *loaded       // nil except between Load and Open; guarded by writer

	// writer prevents Update from running while the state is cut. Locks are acquired in this order: images.making,
	// checkpoints.mu, writer, dir.mu, store.mu, images.mu.
	writer iolock.Mutex
}

var _ sm.IOnDiskStateMachine = (*Machine)(nil)

// New returns a Machine. Call Open before using it.
func New(c Config) *Machine {
	m := &Machine{
		dir:      &directory{shard: c.Shard, path: c.Dir, fs: c.FS, segmentBytes: c.SegmentBytes, repairer: c.Repairer},
		store:    newStore(c.Shard),
		throttle: c.Throttle,
		ask:      c.AskCheckpoint,
	}
	m.dir.exclusively, m.dir.unpacker = m.store.exclusively, c.Unpacker
	m.store.meter.budget, m.store.changes.maxReplaced = c.Memory, c.ChangeBytes
	m.images.dir = m.dir
	m.checkpoints = checkpointer{dir: m.dir, store: m.store, images: &m.images}
	m.apply = applier{dir: m.dir, store: m.store, digests: &m.digests, frames: make(map[state.PartitionID]*openFrame)}
	m.apply.payloads, m.apply.maxTxnRanges = c.Payloads, state.MaxTxnRanges
	if c.Payloads != nil {
		m.apply.abandon = c.Payloads.Abandon
	}
	return m
}

// Remove removes all files of a closed Machine, also those that a Snapshot reads: see AfterSnapshots.
func (m *Machine) Remove() error {
	if err := m.dir.remove(); err != nil {
		return fmt.Errorf("remove the files of a shard in %s: %w", m.dir.path, err)
	}
	return nil
}

// Store returns the Store through which the state is read.
func (m *Machine) Store() *Store { return m.store }

// Update applies entries in order and sets their results.
func (m *Machine) Update(entries []sm.Entry) ([]sm.Entry, error) {
	m.writer.Lock()
	defer m.writer.Unlock()
	last := entries[len(entries)-1].Index
	m.store.applying.Store(last)
	m.apply.ops = m.apply.ops[:0]
	before := m.taken.Load()
	for i := range entries {
		m.taken.Add(uint64(len(entries[i].Cmd)))
		answers, err := m.apply.entry(&entries[i])
		if err != nil {
			return nil, fmt.Errorf("apply raft entry %d of shard %d: %w", entries[i].Index, m.dir.shard, err)
		}
		entries[i].Result = sm.Result{Value: entries[i].Index, Data: answers}
	}
	if err := m.writeStateLog(last); err != nil {
		return nil, fmt.Errorf("write the state log of shard %d: %w", m.dir.shard, err)
	}
	if int64(cap(m.apply.ops)) > m.store.meter.spare()/4 {
		m.apply.ops = nil
	}
	m.store.publish(last)
	if m.ask != nil && m.taken.Load()/checkpointBytes > before/checkpointBytes {
		m.ask()
	}
	return entries, nil
}

// writeStateLog writes the operations of an Update to the state log.
func (m *Machine) writeStateLog(index uint64) error {
	var block log.Block
	block.Add(nil, m.apply.ops)
	m.images.logged.Add(int64(len(block.Bytes)))
	_, err := m.store.stateLog.Append(log.Batch{
		RaftIndex: log.RaftIndex(index), TimeMs: m.store.state.LogTimeMs(), Blocks: []log.Block{block},
	})
	return err
}

// Lookup returns the applied raft index for every query. dragonboat requires the method; readers use the Store instead.
func (m *Machine) Lookup(any) (any, error) { return m.store.Applied(), nil }

// Sync writes a checkpoint. It can run concurrently with Update. Dragonboat calls it before it compacts the raft log.
// The node also calls it periodically, so that little remains to be done then.
func (m *Machine) Sync() error {
	m.checkpoints.mu.Lock()
	defer m.checkpoints.mu.Unlock()
	m.writer.Lock()
	cut := m.checkpoints.cut()
	m.writer.Unlock()
	if err := m.checkpoints.save(cut); err != nil {
		return fmt.Errorf("checkpoint shard %d: %w", m.dir.shard, err)
	}
	return nil
}

// PartitionSyncs returns how often checkpoints have synced a partition that had changed since the one before.
func (m *Machine) PartitionSyncs() int64 { return m.checkpoints.syncs.Load() }

// CheckpointDue reports whether there are new entries or a new image since the last checkpoint, or files that it kept
// for a snapshot.
func (m *Machine) CheckpointDue() bool {
	s := m.store
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.Applied() != s.checkpointed || s.obsolete && len(s.snapshots) == 0 || !m.images.isNamed()
}

// Close closes the files. It does not sync them, because durability does not depend on it.
func (m *Machine) Close() error {
	m.writer.Lock()
	defer m.writer.Unlock()
	var err error
	if m.loaded != nil {
		err, m.loaded = m.loaded.stateLog.Close(), nil
	}
	return errors.Join(err, m.store.close())
}

// Inspect calls read between two Updates, unless the Machine is not open or being restored. read must not modify its
// arguments or call the Store.
func (m *Machine) Inspect(read func(applied uint64, s *state.State, logs map[state.PartitionID]*log.Partition)) {
	m.writer.Lock()
	defer m.writer.Unlock()
	s := m.store
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.stateLog != nil {
		read(s.Applied(), s.state, s.logs)
	}
}

// Digests returns the last digests of the state, ascending by raft index.
func (m *Machine) Digests() []Digest { return m.digests.all() }

// ComputeDigests computes the digests of the comparisons that have been applied. It can run concurrently with Update.
func (m *Machine) ComputeDigests() { m.digests.compute(m.store) }

// closeLogs closes the files of a shard; stateLog may be nil.
func closeLogs(stateLog *log.Partition, logs map[state.PartitionID]*log.Partition) error {
	var errs []error
	if stateLog != nil {
		errs = append(errs, stateLog.Close())
	}
	for _, p := range logs {
		errs = append(errs, p.Close())
	}
	return errors.Join(errs...)
}
