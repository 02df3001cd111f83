// Package workload shares the processors and the memory of a node among one-time work: statements, previews, one-shot
// queries and searches. Each is a Task. No task waits in order to start, so cheap ones never queue behind slow ones.
//
// Processors (turns.go): a task runs in time slices, called turns. The first is free. Each further one needs one of a
// few places, and a task that blocks for any reason loses its place.
//
// Memory (memory.go): a task reports what it holds through an Account. If there is no room, the task waits. If others
// need its memory, it starts over, see Task.Attempt. If neither can help, the largest task is evicted.
package workload

import (
	"cmp"
	"runtime"
	"sync"
	"time"

	"leat/internal/memory"
)

// Config describes a Scheduler. The zero value has no limit on memory.
type Config struct {
	Memory   *memory.Pool
	MaxBytes int64 // of all tasks together, however much the pool has; 0 = no such limit
	Places   int   // tasks that run at a time, apart from first turns; 0 = the number of processors, but at least 4
}

// Scheduler has the tasks of a node. It is safe for concurrent use.
type Scheduler struct {
	config Config

	mu    sync.Mutex // guards the fields below, and those of all tasks
	tasks []*Task    // that have called Step or Account.Set, the oldest first

	placed     int  // tasks that have a place
	oldestNext bool // see nextInTurn

	reserved int64       // sum over tasks; the pool has counted it
	large    []*Task     // the tasks that have more than smallBytes
	grower   *Task       // the task that may grow beyond the common share, or nil
	recheck  *time.Timer // not nil while tasks wait for memory
}

// New returns a scheduler, which lives as long as its pool.
func New(c Config) *Scheduler {
	c.Places, c.MaxBytes = cmp.Or(c.Places, max(4, runtime.GOMAXPROCS(0))), cmp.Or(c.MaxBytes, memory.Unlimited)
	s := &Scheduler{config: c}
	c.Memory.OnPressure(func(int64) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.shrink(s.limit())
	})
	return s
}

// Load describes a scheduler at one moment.
type Load struct {
	Tasks        int   // that have called Step or Account.Set
	Running      int   // tasks that have a turn or wait for one
	Waiting      int   // tasks that wait for memory
	Bytes, Limit int64 // memory of all tasks
}

// TaskLimit returns the most memory that one task can get.
func (l Load) TaskLimit() int64 { return l.Limit - loanBytes(l.Limit) }

// Load returns the present load.
func (s *Scheduler) Load() Load {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := Load{Tasks: len(s.tasks), Bytes: s.reserved, Limit: s.limit()}
	for _, t := range s.tasks {
		switch {
		case t.awaits == awaitsMemory:
			l.Waiting++
		case t.isRunning():
			l.Running++
		}
	}
	return l
}
