// Package crew runs the work of one query on several processors.
//
// A crew is a pool of workers, and the query's own goroutine is worker 0. The goroutines of the other workers exist
// only while there is work, so an idle query has none. They first run the tasks of Each, because the query is waiting
// for those, and otherwise background work, such as decoding the next batches.
package crew

import (
	"log/slog"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"leat/internal/fault"
	"leat/internal/headroom"
)

// Config configures a Crew.
type Config struct {
	Size int // number of workers, including the caller of Each
	// MinRows is the minimum number of rows for which Each runs its tasks in parallel. Tests leave it 0.
	MinRows int
	// Background does one unit of background work, and returns false if there is none. It is called concurrently, and
	// must not panic. It is nil if the query has no background work. See Crew.Wake.
	Background func() bool
	// FillLevel returns how full the output queue of Background is: 0 up to a low-water mark, and 1 if it is full. It is
	// called concurrently. If it is nil, the level is always 0.
	FillLevel func() float64
	Logger    *slog.Logger // gets the stacks of panics; nil = slog.Default
}

// Crew implements dataflow.Workers. It is safe for concurrent use.
type Crew struct {
	config  Config
	news    atomic.Uint64 // incremented under mu whenever there may be new work
	forked  atomic.Uint64 // number of forks so far; incremented under mu
	hurry   atomic.Bool   // see SetHurry
	members sync.WaitGroup

	mu    sync.Mutex
	forks []*fork // the forks that may still have unstarted tasks
	busy  []bool  // by worker: whether its goroutine exists; index 0 is the caller
}

// fork is the state of one parallel call of Each.
type fork struct {
	task    func(number int) error
	results []result
	left    atomic.Uint64 // number of unfinished tasks
	number  uint64        // see Crew.forked
	done    chan struct{} // closed when left is 0
}

type result struct {
	begun atomic.Bool
	err   error
	panic any
}

// A worker that waits for work or for a result spins for a while before it sleeps, because waking a processor takes as
// long as many tasks do. It spins in rounds of a few microseconds, and yields to other goroutines after each round.
const (
	looksPerRound = 4000
	usualRounds   = 8
	hurriedRounds = 100
	patientRounds = 40 // see expectTasks
	// hurriedShare divides Config.MinRows during a backlog. The other workers are then awake already, so smaller tasks
	// are worth running in parallel.
	hurriedShare = 8
)

// SetHurry sets whether the query has a backlog. During a backlog, smaller tasks run in parallel too, and the workers
// spin longer between them.
func (c *Crew) SetHurry(hurry bool) { c.hurry.Store(hurry) }

// isSmall reports whether rows is too small a number to be worth processing in parallel.
func (c *Crew) isSmall(rows int) bool {
	if c.hurry.Load() {
		return rows < c.config.MinRows/hurriedShare
	}
	return rows < c.config.MinRows
}

// spin busy-waits for a short time until counter differs from value, and reports whether it did.
func (c *Crew) spin(counter *atomic.Uint64, value uint64) bool {
	if c.hurry.Load() {
		return spinFor(hurriedRounds, counter, value)
	}
	return spinFor(usualRounds, counter, value)
}

func spinFor(rounds int, counter *atomic.Uint64, value uint64) bool {
	for range rounds {
		for range looksPerRound {
			if counter.Load() != value {
				return true
			}
		}
		runtime.Gosched()
	}
	return false
}

// New returns a crew.
func New(c Config) *Crew { return &Crew{config: c, busy: make([]bool, max(1, c.Size))} }

// Len implements dataflow.Workers.
func (c *Crew) Len() int { return len(c.busy) }

// Each implements dataflow.Workers. The caller runs every task that no other worker has started, so it never waits for
// a worker that is busy with something else.
func (c *Crew) Each(tasks, rows int, task func(number int) error) error {
	if tasks <= 1 || c.isSmall(rows) || c.Len() == 1 {
		for number := range tasks {
			if err := task(number); err != nil {
				return err
			}
		}
		return nil
	}
	f := &fork{task: task, results: make([]result, tasks), done: make(chan struct{})}
	f.left.Store(uint64(tasks))
	c.mu.Lock()
	c.forks = append(c.forks, f)
	f.number = c.forked.Add(1)
	c.wake(tasks - 1)
	c.mu.Unlock()
	c.join(f, 0)
	c.await(f)
	for i := range f.results {
		if cause := f.results[i].panic; cause != nil {
			panic(cause)
		}
	}
	for i := range f.results {
		if err := f.results[i].err; err != nil {
			return err
		}
	}
	return nil
}

// await blocks until all tasks of f have finished.
func (c *Crew) await(f *fork) {
	for left := f.left.Load(); left > 0; left = f.left.Load() {
		if !c.spin(&f.left, left) {
			<-f.done
		}
	}
}

// join runs tasks of f until all have been started. Each worker starts at a different task, so that a task number tends
// to get the same worker each time, and its state stays in the cache of one processor.
func (c *Crew) join(f *fork, member int) {
	tasks := len(f.results)
	for i := range tasks {
		if number := (member*tasks/c.Len() + i) % tasks; f.results[number].begun.CompareAndSwap(false, true) {
			c.run(f, number)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.forks = slices.DeleteFunc(c.forks, func(other *fork) bool { return other == f })
}

func (c *Crew) run(f *fork, number int) {
	r := &f.results[number]
	defer func() {
		if r.panic = recover(); !headroom.IsShortage(r.panic) {
			fault.LogPanic(c.config.Logger, "a task of a query", r.panic)
		}
		if f.left.Add(^uint64(0)) == 0 {
			close(f.done)
		}
	}()
	r.err = f.task(number)
}

// Wake notifies the crew of a new unit of background work.
func (c *Crew) Wake() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wake(1)
}

// wake notifies the running workers of new work, and starts up to most additional ones. The caller holds c.mu.
func (c *Crew) wake(most int) {
	c.news.Add(1)
	for member := 1; member < len(c.busy) && most > 0; member++ {
		if !c.busy[member] {
			c.busy[member], most = true, most-1
			c.members.Go(func() { c.work(member) })
		}
	}
}

// Wait blocks until the other workers have run out of work. It must not be called concurrently with Each or Wake.
func (c *Crew) Wait() { c.members.Wait() }

// work is the main loop of a worker's goroutine.
func (c *Crew) work(member int) {
	for {
		f, seen := c.oldestFork()
		switch {
		case f != nil:
			c.join(f, member)
			c.expectTasks(f)
		case c.config.Background != nil && c.config.Background():
		case !c.stays(member, seen):
			return
		}
		runtime.Gosched() // the goroutines that commit an epoch must not wait for a whole time slice
	}
}

// expectTasks spins briefly until the next fork after f, because a worker that starts background work would miss the
// tasks of that fork. It spins longer the higher Config.FillLevel is, because background work is less urgent while its
// output queue is well filled.
func (c *Crew) expectTasks(f *fork) {
	if c.config.FillLevel != nil && c.forked.Load() == f.number {
		spinFor(int(c.config.FillLevel()*patientRounds), &c.forked, f.number)
	}
}

// oldestFork returns the oldest fork that may have unstarted tasks, or nil. seen is the current value of c.news.
func (c *Crew) oldestFork() (f *fork, seen uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.forks) > 0 {
		f = c.forks[0]
	}
	return f, c.news.Load()
}

// stays spins briefly, and reports whether c.news has changed from seen. If it has not, stays marks the worker as idle,
// and its goroutine must exit.
func (c *Crew) stays(member int, seen uint64) bool {
	if c.spin(&c.news, seen) {
		return true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.busy[member] = c.news.Load() != seen
	return c.busy[member]
}
