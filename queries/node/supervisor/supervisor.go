// Package supervisor runs tasks on the node that leads their shard. It does not know what the tasks do.
//
// On one node, two runs of a task never overlap. While the leadership of a shard moves, two nodes may briefly run the
// same task, so a task has to fence its writes.
package supervisor

import (
	"context"
	"maps"
	"sync"
	"time"

	"leat/internal/taskgroup"
)

// Task is work that should run on the leader of a shard. R is the caller's type for one run of it. The functions are
// called by Apply, and must not call the Supervisor.
type Task[R any] struct {
	ID       string
	Shard    uint64
	Revision uint64 // a run is replaced by a new one if Revision or Shard changes
	// Start begins a run. It must not block, and has to start all goroutines through the group.
	Start func(*Group) R
	// Outdated reports whether a run has to be started again although its revision and shard are the same. It may be nil.
	Outdated func(R) bool
	// Update is called instead of Start if the task is running already. It must not block, and may be nil.
	Update func(R)
	// Stopped is called after all goroutines of the run have ended. It may be nil.
	Stopped func(R)
}

// Supervisor keeps one run of each task whose shard this node leads. Apply must not be called concurrently with itself;
// Find and Len may be called at any time.
type Supervisor[R any] struct {
	node Node

	mu   sync.Mutex
	runs map[string]*run[R] // by the ID of the task; changed only by Apply
}

type run[R any] struct {
	task  Task[R]
	group *Group
	value R
}

// New returns a supervisor without runs.
func New[R any](node Node) *Supervisor[R] {
	return &Supervisor[R]{node: node, runs: map[string]*run[R]{}}
}

// Run calls reconcile at once, and again whenever a leader changes or the channel from changed is closed. reconcile
// reads the catalogue and passes its tasks to Apply. If it fails, Run logs the error with the message and tries again
// after MaxBackoff. When ctx ends, Run stops all runs and waits for them.
func (s *Supervisor[R]) Run(
	ctx context.Context, changed func() <-chan struct{}, message string, reconcile func(context.Context) error,
) {
	defer s.Apply(ctx, nil)
	for ctx.Err() == nil {
		// Get the channels first, so that a change during reconcile is not missed.
		edited, moved := changed(), s.node.LeadersChanged()
		var again <-chan time.Time
		if err := reconcile(ctx); err != nil && ctx.Err() == nil {
			s.node.Logger.Error(message, "err", err)
			again = s.node.Clock.After(MaxBackoff)
			edited = nil // the channel of an unreadable catalogue may always be closed, which would make this loop spin
		}
		select {
		case <-ctx.Done():
		case <-edited:
		case <-moved:
		case <-again:
		}
	}
}

// Apply starts those of the tasks whose shard this node leads, and stops all other runs. When it returns, the
// goroutines of the stopped runs have ended. New runs last until ctx ends, at the latest.
func (s *Supervisor[R]) Apply(ctx context.Context, tasks []Task[R]) {
	stale := maps.Clone(s.runs)
	var restart []Task[R]
	for _, t := range tasks {
		switch r := s.runs[t.ID]; {
		case !s.node.Leads(t.Shard):
		case r == nil:
			s.start(ctx, t) // first, so that it does not wait for other runs to stop
		case r.task.Revision != t.Revision || r.task.Shard != t.Shard || t.Outdated != nil && t.Outdated(r.value):
			restart = append(restart, t)
		default:
			delete(stale, t.ID)
			if t.Update != nil {
				t.Update(r.value)
			}
		}
	}
	for _, r := range stale {
		r.group.Stop()
	}
	for id, r := range stale {
		r.group.Close()
		if r.task.Stopped != nil {
			r.task.Stopped(r.value)
		}
		s.mu.Lock()
		delete(s.runs, id)
		s.mu.Unlock()
		close(r.group.gone)
	}
	for _, t := range restart {
		s.start(ctx, t)
	}
}

func (s *Supervisor[R]) start(ctx context.Context, t Task[R]) {
	s.mu.Lock()
	defer s.mu.Unlock()
	g := &Group{taskgroup.New(ctx), make(chan struct{})}
	s.runs[t.ID] = &run[R]{task: t, group: g, value: t.Start(g)}
}

// Find returns the run of a task, or the zero R if the task does not run on this node.
func (s *Supervisor[R]) Find(id string) (value R) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r := s.runs[id]; r != nil {
		value = r.value
	}
	return value
}

// Len returns the number of runs.
func (s *Supervisor[R]) Len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.runs)
}
