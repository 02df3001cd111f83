package groups

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/log/bus/work"
)

// fakeQueue is a queue of one partition, whose records are leased forever.
type fakeQueue struct {
	mu       sync.Mutex
	next     log.Offset
	leasable int
	dueMs    int64
	arrived  chan struct{}
	looks    int
	deleted  bool
}

func (f *fakeQueue) Topic(name string) (bus.Topic, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return bus.Topic{Name: name, Partitions: 1}, !f.deleted
}

func (f *fakeQueue) Partition(string, int32) (bus.Partition, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return bus.Partition{Next: f.next}, nil
}

func (f *fakeQueue) Wait(_ string, _ int32, after log.Offset) (<-chan struct{}, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.next > after {
		return nil, fault.New(fault.Internal, "internal", "the test does not append during a look")
	}
	return f.arrived, nil
}

func (f *fakeQueue) Claim(d work.Demand) (*work.Claim, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.looks++
	c := &work.Claim{Jobs: min(f.leasable, d.Limit), DueMs: f.dueMs}
	f.leasable -= c.Jobs
	if c.Jobs > 0 {
		c.Parts = []work.Part{{Jobs: c.Jobs}}
	}
	return c, nil
}

func (f *fakeQueue) Release(c *work.Claim, used bool) {
	if c != nil && !used {
		f.locked(func() { f.leasable += c.Jobs })
	}
}

// add appends records, or makes leased ones available again.
func (f *fakeQueue) add(n int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.next, f.leasable = f.next+log.Offset(n), f.leasable+n
	close(f.arrived)
	f.arrived = make(chan struct{})
}

// locked calls a function that uses the fields, which a timer of the workers may read at any time.
func (f *fakeQueue) locked(use func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	use()
}

// TestWorkersCalled: a record calls one worker, the one that has waited longest, however many wait.
func TestWorkersCalled(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		node := &fakeQueue{arrived: make(chan struct{})}
		all := NewWorkers(node)
		var waiting []*Worker
		for range 100 {
			waiting = append(waiting, all.Wait(work.Demand{Limit: 1}))
		}
		called := func(n int) (now []*Worker) {
			t.Helper()
			synctest.Wait()
			checkCalled(t, waiting, n)
			now, waiting = waiting[:n], waiting[n:]
			return now
		}
		called(0)
		node.add(1)
		first := called(1)
		node.add(2) // while the first one has not leased its record yet
		for _, w := range slices.Concat(first, called(2)) {
			if c := w.Finish(); c == nil || c.Jobs != 1 {
				t.Errorf("a worker is called with %+v", c)
			}
		}
		called(0)
		node.add(1)
		node.Release(called(1)[0].Finish(), false) // it has lost its client
		for range 3 {
			waiting[5].Finish() // it does not wait any longer
			waiting = slices.Delete(waiting, 5, 6)
		}
		all.Expect(work.Queue{}, 0)
		next := called(1)[0]
		next.Finish()

		node.locked(func() { node.looks = 0 })
		time.Sleep(10 * time.Second)
		node.locked(func() {
			if node.looks > 25 {
				t.Errorf("%d workers looked at the queue %d times in 10 s", len(waiting), node.looks)
			}
			node.dueMs = 20
		})
		all.Expect(work.Queue{}, 0)
		synctest.Wait()
		node.locked(func() { node.leasable, node.dueMs = 1, 0 }) // the lease ends
		time.Sleep(20 * time.Millisecond)
		next = called(1)[0]
		next.Finish()

		node.locked(func() { node.deleted = true })
		all.Expect(work.Queue{}, 0)
		for _, w := range called(len(waiting)) {
			w.Finish()
		}
		synctest.Wait()
		if len(all.lines) > 0 {
			t.Errorf("%d lines are left without workers", len(all.lines))
		}
	})
}

// checkCalled checks that the first n workers are called and no others.
func checkCalled(t *testing.T, all []*Worker, n int) {
	t.Helper()
	for i, w := range all {
		called := false
		select {
		case <-w.Called:
			called = true
		default:
		}
		if called != (i < n) {
			t.Errorf("worker %d of %d is called: %t, although %d should be", i, len(all), called, n)
		}
	}
}
