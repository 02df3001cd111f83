// Package crew runs the work of one query on several processors.
//
// The goroutine of the query is one member of its crew. The others exist only while there is work for them, so a query
// that waits for records has none. They do two kinds of work: the tasks of Each, for which the query is waiting, and
// otherwise its background work, such as decoding the next batches.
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
	Size int // members, with the caller of Each
	// MinRows is the number of rows from which the tasks of Each are shared with other members. Tests leave it 0.
	MinRows int
	// Background does one piece of background work, and returns false if there is none; nil = there never is any. It is
	// called concurrently, and must not panic. See Crew.Wake.
	Background func() bool
	// FillLevel returns how full the queue with the results of Background is. It is 0 up to a low-water mark, and 1
	// if the queue has no room; nil = always 0. It is called concurrently.
	FillLevel func() float64
	Logger    *slog.Logger // gets the stacks of panics; nil = slog.Default
}

// Crew implements dataflow.Workers. It is safe for concurrent use.
type Crew struct {
	config  Config
	news    atomic.Uint64 // grows, under mu, whenever there may be new work
	forked  atomic.Uint64 // number of forks so far; it grows under mu
	hurry   atomic.Bool   // see SetHurry
	members sync.WaitGroup

	mu    sync.Mutex
	forks []*fork // that may have tasks which nobody has begun
	busy  []bool  // by member: its goroutine exists; the first stands for the caller
}

// fork is a call of Each.
type fork struct {
	task    func(number int) error
	results []result
	left    atomic.Uint64 // tasks that have not ended
	number  uint64        // see Crew.forked
	done    chan struct{} // closed when left is 0
}

type result struct {
	begun atomic.Bool
	err   error
	panic any
}

// A member that waits for work or for a result keeps looking for a while before it goes to sleep, because waking a
// processor takes as long as many tasks do. A round takes a few microseconds, and then other goroutines may run.
const (
	looksPerRound = 4000
	usualRounds   = 8
	hurriedRounds = 100
	patientRounds = 40 // see expectTasks
	// hurriedShare divides Config.MinRows in a hurry, when the other members need not be woken.
	hurriedShare = 8
)

// SetHurry says whether the query has a backlog. Its members then share smaller tasks, and stay awake between them.
func (c *Crew) SetHurry(hurry bool) { c.hurry.Store(hurry) }

// isSmall reports whether so many rows are not worth sharing.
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

// Each implements dataflow.Workers. The caller takes every task that no other member has begun, so it never waits for a
// member that is busy with something else.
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

// await returns when all tasks have ended.
func (c *Crew) await(f *fork) {
	for left := f.left.Load(); left > 0; left = f.left.Load() {
		if !c.spin(&f.left, left) {
			<-f.done
		}
	}
}

// join runs tasks of a fork until all have been begun. Each member begins at a place of its own, so that the state of
// an owner tends to stay in the cache of one processor.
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

// Wake tells the crew that there is a new piece of background work.
func (c *Crew) Wake() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wake(1)
}

// wake tells the members that there is work, and starts at most so many further ones. The caller holds c.mu.
func (c *Crew) wake(most int) {
	c.news.Add(1)
	for member := 1; member < len(c.busy) && most > 0; member++ {
		if !c.busy[member] {
			c.busy[member], most = true, most-1
			c.members.Go(func() { c.work(member) })
		}
	}
}

// Wait returns when the other members have run out of work. It must not be called at the same time as Each or Wake.
func (c *Crew) Wait() { c.members.Wait() }

// work is the goroutine of a member.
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

// expectTasks waits briefly for a fork after f, because a member that begins background work misses the next tasks. The
// wait grows with Config.FillLevel: while the queue is full enough, that work can be left for a longer pause.
func (c *Crew) expectTasks(f *fork) {
	if c.config.FillLevel != nil && c.forked.Load() == f.number {
		spinFor(int(c.config.FillLevel()*patientRounds), &c.forked, f.number)
	}
}

// oldestFork returns a fork with tasks, or nil, and the value of c.news at that time.
func (c *Crew) oldestFork() (f *fork, seen uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.forks) > 0 {
		f = c.forks[0]
	}
	return f, c.news.Load()
}

// stays waits briefly for new work. If there is none, the member leaves the crew.
func (c *Crew) stays(member int, seen uint64) bool {
	if c.spin(&c.news, seen) {
		return true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.busy[member] = c.news.Load() != seen
	return c.busy[member]
}
