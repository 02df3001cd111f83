package engine

import (
	"context"

	"leat/dataflow"
	"leat/dataflow/crew"
	"leat/internal/feature"
	"leat/log"
	"leat/log/bus"
	"leat/operators/aggregates"
	"leat/queries/engine/checkpoint"
	"leat/queries/engine/epochstore"
	"leat/queries/engine/statebudget"
	"leat/queries/plan"
)

// stateConfig is what the state needs from its job.
type stateConfig struct {
	plan      *plan.Plan
	topics    Topics
	logs      *epochstore.Store
	account   *statebudget.Account
	version   feature.Source // of the cluster; it decides what may spill
	holdCopy  func() Copy    // returns the local copy, or nil if all state has to fit in memory
	isBehind  func() bool    // reports whether the job has unread records, or the operators hold more output
	transient bool           // no job continues from the checkpoints of this one, so keyed state is not written
}

// stateOptions are sizes in bytes. Package engine's Options explains them, and has their defaults.
type stateOptions struct {
	memoryLimit  int64 // of all state of the query
	keyedMemory  int64 // of keyed state that can spill; 0 for no limit
	readBytes    int
	chunkBytes   int
	logBytes     int64
	rewriteBytes int64
}

// env is what the parts of a jobState share.
type env struct {
	stateConfig
	options       stateOptions
	graph         *dataflow.Graph
	crew          *crew.Crew
	spilledValues []*aggregates.SpilledValues // see plan.Pipeline
}

// jobState is the state of a job's operators. Only the job's goroutine may use it.
type jobState struct {
	keyed  keyedState
	limits stateLimits

	env env
	log stateLog
}

// newState returns a jobState without operators. Only keyedState.close may be called before open.
func newState(c stateConfig) *jobState {
	s := &jobState{env: env{stateConfig: c}}
	s.keyed.env = &s.env
	s.limits = stateLimits{env: &s.env, keyed: &s.keyed}
	s.log = stateLog{env: &s.env, keyed: &s.keyed}
	return s
}

// open starts to manage the state of new, empty operators, and drops the previous state.
func (s *jobState) open(built *plan.Pipeline, workers *crew.Crew, o stateOptions) {
	s.env.graph, s.env.spilledValues, s.env.crew, s.env.options = built.Graph, built.SpilledValues, workers, o
	s.keyed.open()
	s.keyed.followVersion()
	s.env.account.SetLimit(s.limits.memoryLimit())
}

// restore loads the state of the saved checkpoint into the operators, and opens them. Store.FindStateEnd must have been
// called.
func (s *jobState) restore(ctx context.Context) error {
	e := &s.env
	r := restorer{store: e.logs, topics: e.topics, keyed: &s.keyed, apply: e.graph.Restore, readBytes: e.options.readBytes}
	if err := r.run(ctx); err != nil {
		return err
	}
	s.log.resume(r.uncommitted)
	if err := e.graph.Open(); err != nil {
		return err
	}
	s.limits.noteRestored()
	return nil
}

// snapshot saves the changes of the state, and records its position in next. The caller has to commit the returned
// transaction together with next.
func (s *jobState) snapshot(ctx context.Context, next *checkpoint.Checkpoint) (bus.Txn, error) {
	return s.log.snapshot(ctx, next)
}

// spill prepares an eviction, by moving the state of large Spillers to the keyed store. canEvict reports whether that
// store has entries. unsaved reports whether the state has to be committed before keyedState.evict is called.
func (s *jobState) spill() (canEvict, unsaved bool, err error) {
	k := &s.keyed
	spilled, err := k.spill()
	if err != nil {
		return false, false, err
	}
	s.log.owesFull = s.log.owesFull || spilled
	return spilled || k.logged || k.migrates(), spilled || k.changedBytes() > 0 || !k.logged, nil
}

// owesCommit reports whether the state needs a commit although the job has nothing to read.
func (s *jobState) owesCommit() bool { return s.log.rewriting || s.keyed.owesCommit() }

// bufferBytes returns the memory that freeBuffers frees.
func (s *jobState) bufferBytes() int { return cap(s.keyed.block.Bytes) + cap(s.log.memory) }

// freeBuffers frees the buffers that are kept for the next snapshot.
func (s *jobState) freeBuffers() { s.log.memory, s.keyed.block = nil, log.Block{} }
