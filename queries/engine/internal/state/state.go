package state

import (
	"context"

	"leat/dataflow"
	"leat/dataflow/crew"
	"leat/log"
	"leat/log/bus"
	"leat/operators/joins"
	"leat/queries/engine/internal/epochstore"
	"leat/queries/node/statebudget"
	"leat/queries/plan"
	"leat/queries/stored/checkpoint"
)

// Config is what the state needs from its job.
type Config struct {
	Plan    *plan.Plan
	Topics  bus.TopicReader
	Logs    *epochstore.Store
	Account *statebudget.Account
	// HoldCopy acquires the on-disk store for evicted keyed state. If it is nil or returns nil, all state has to fit in
	// memory. It is a callback because the node owns the store, and only a query with keyed state acquires one.
	HoldCopy func() Copy
	// GivesWay reports whether the keyed state should leave memory to other jobs if that is short. It may be nil.
	GivesWay func() bool
	// Transient is true if no job will resume from this job's checkpoints. Keyed state is then not saved.
	Transient bool
}

// Options holds sizes in bytes. engine.Options documents them and supplies their defaults.
type Options struct {
	MemoryLimit  int64 // the memory limit for all state of the query
	KeyedMemory  int64 // the memory limit for keyed state that can spill; 0 if that state has no separate limit
	ChunkBytes   int
	LogBytes     int64
	RewriteBytes int64
}

// env holds what Keyed, Limits and stateLog share.
type env struct {
	Config
	options Options
	graph   *dataflow.Graph
	indexed []*joins.Join // see plan.Pipeline.IndexedJoins
	crew    *crew.Crew
}

// State is the state of a job's operators. Only the job's goroutine may use it.
type State struct {
	Keyed  Keyed
	Limits Limits

	env env
	log stateLog
}

// New returns a State without operators. Only Keyed.Close may be called before Open.
func New(c Config) *State {
	s := &State{env: env{Config: c}}
	s.Keyed.env = &s.env
	s.Limits = Limits{env: &s.env, keyed: &s.Keyed}
	s.log = stateLog{env: &s.env, keyed: &s.Keyed}
	return s
}

// Open attaches s to a newly built pipeline whose operators are empty. It discards any previous state.
func (s *State) Open(built *plan.Pipeline, workers *crew.Crew, o Options) {
	s.env.graph, s.env.crew, s.env.options = built.Graph, workers, o
	s.env.indexed = built.IndexedJoins
	s.Keyed.open()
	s.env.Account.SetLimit(s.Limits.memoryLimit())
}

// Restore loads the state of the last durable checkpoint into the operators, and opens the operators. The caller must
// first have called epochstore.Store.FindStateEnd.
func (s *State) Restore(ctx context.Context) error {
	if err := s.restoreLogs(ctx); err != nil {
		return err
	}
	if err := s.env.graph.Open(); err != nil {
		return err
	}
	s.Limits.noteRestored()
	return nil
}

// Snapshot saves the state's changes, and records the resulting log offsets in the checkpoint cp. The caller must
// commit the returned transaction together with that checkpoint. behind says whether the job has unread records or
// pending output.
func (s *State) Snapshot(ctx context.Context, cp *checkpoint.Checkpoint, behind bool) (bus.Txn, error) {
	return s.log.snapshot(ctx, cp, behind)
}

// Spill prepares for Keyed.Evict by converting large window, session and join state to keyed state. The canEvict result
// reports whether there is any keyed state to evict. If needsCommit is true, the job must commit an epoch before it
// evicts.
func (s *State) Spill() (canEvict, needsCommit bool, err error) {
	k := &s.Keyed
	spilled, err := k.spill()
	if err != nil {
		return false, false, err
	}
	s.log.needsFull = s.log.needsFull || spilled
	return spilled || k.logged || k.migrates(), spilled || k.ChangedBytes() > 0 || !k.logged, nil
}

// NeedsCommit reports whether the state needs an epoch commit even without new input, for example to continue a log
// compaction. behind is as for Snapshot.
func (s *State) NeedsCommit(behind bool) bool { return s.log.compacting || s.Keyed.needsCommit(behind) }

// ChangedBytes returns roughly how much state the next snapshot would write.
func (s *State) ChangedBytes() int64 { return s.env.graph.ChangedBytes() + s.Keyed.ChangedBytes() }

// BufferBytes returns the size of the snapshot buffers, which FreeBuffers releases.
func (s *State) BufferBytes() int { return cap(s.Keyed.block.Bytes) + cap(s.log.memory) }

// FreeBuffers frees the buffers that are kept for the next snapshot.
func (s *State) FreeBuffers() { s.log.memory, s.Keyed.block = nil, log.Block{} }
