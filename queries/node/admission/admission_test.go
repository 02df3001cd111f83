package admission

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/memory"
)

const (
	leaseBytes = 16 << 20
	stepTime   = 10 * time.Millisecond
)

type systemClock struct{}

func (systemClock) Now() time.Time                         { return time.Now() }
func (systemClock) After(d time.Duration) <-chan time.Time { return time.After(d) }

// rig is a node with room for four leases.
type rig struct {
	*Controller
	node    *memory.Budget
	ctx     context.Context
	owners  sync.WaitGroup
	holding atomic.Int64
}

// simulate runs a test with simulated time, and checks that the pool is empty when all owners have ended.
func simulate(t *testing.T, test func(*testing.T, *rig)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		r := &rig{node: memory.NewBudget(512 << 20), ctx: ctx}
		r.Controller = NewController(r.node.Pool(memory.QueryBuffers), 2, memory.Unlimited, systemClock{})
		test(t, r)
		stop()
		r.owners.Wait()
		if r.pool.Used() != 0 || r.next() != nil {
			t.Errorf("%d bytes are left in the pool, or a lease waits", r.pool.Used())
		}
	})
}

// keepBusy starts an owner with endless work, and returns the number of its steps.
func (r *rig) keepBusy(work Work, step time.Duration) *atomic.Int64 {
	steps, l := new(atomic.Int64), r.NewLease()
	r.owners.Go(func() {
		defer l.Close()
		for r.ctx.Err() == nil && l.Acquire(r.ctx, work, leaseBytes, nil) == nil {
			r.holding.Add(1)
			for r.ctx.Err() == nil && !l.ShouldYield() {
				time.Sleep(step)
				steps.Add(1)
			}
			r.holding.Add(-1)
			l.Release()
		}
	})
	synctest.Wait()
	return steps
}

func (r *rig) wantHolders(t *testing.T, after time.Duration, want int64) {
	t.Helper()
	time.Sleep(after)
	synctest.Wait()
	if got := r.holding.Load(); got != want || r.pool.Used() != want*leaseBytes {
		t.Errorf("%d holders have %d bytes, want %d holders", got, r.pool.Used(), want)
	}
}

func TestBusyOwnersGetEqualTime(t *testing.T) {
	simulate(t, func(t *testing.T, r *rig) {
		var counters []*atomic.Int64
		for i := range 40 {
			counters = append(counters, r.keepBusy([]Work{Brief, Long}[i%2], stepTime))
		}
		r.wantHolders(t, 2*time.Minute, 4)
		var steps []int64
		for _, c := range counters {
			steps = append(steps, c.Load())
		}
		if slices.Max(steps) > 2*slices.Min(steps) {
			t.Errorf("steps by owner: %v", steps)
		}
	})
}

func TestBriefWorkOvertakesBacklogs(t *testing.T) {
	simulate(t, func(t *testing.T, r *rig) {
		for range 200 {
			r.keepBusy(Long, stepTime)
		}
		hurry, l := make(chan struct{}), r.NewLease()
		defer l.Close()
		close(hurry)
		for i := range 20 {
			began := time.Now()
			err := l.Acquire(r.ctx, []Work{Brief, Long}[i%2], leaseBytes, hurry)
			if waited := time.Since(began); err != nil || waited > shortTurnTime+stepTime {
				t.Errorf("turn %d came after %v: %v", i, waited, err)
			}
			time.Sleep(stepTime)
			l.Release()
		}
	})
}

func TestHoldersFollowTheLimit(t *testing.T) {
	simulate(t, func(t *testing.T, r *rig) {
		for range 4 {
			r.keepBusy(Long, stepTime)
		}
		r.wantHolders(t, time.Minute, 4)
		r.node.Pool(memory.Keys).Add(512 << 20)
		r.wantHolders(t, time.Second, 1)
		r.node.Pool(memory.Keys).Release(512 << 20)
		r.wantHolders(t, time.Second, 4)
	})
}

func TestStuckHolders(t *testing.T) {
	simulate(t, func(t *testing.T, r *rig) {
		for range 4 {
			r.keepBusy(Long, time.Hour)
		}
		steps := r.keepBusy(Long, stepTime)
		time.Sleep(2 * overdueTime)
		if steps.Load() == 0 {
			t.Error("stuck holders block the others")
		}
		for range 20 {
			r.keepBusy(Long, time.Hour)
		}
		r.wantHolders(t, time.Minute, 4+maxOverdue)
	})
}

func TestMemoryBetweenTurnsIsBounded(t *testing.T) {
	simulate(t, func(t *testing.T, r *rig) {
		var kept, suspended int
		for range 100 {
			l := r.NewLease()
			defer l.Close()
			if l.Keep(1 << 20) {
				kept++
			} else if l.CanSuspend(1 << 20) {
				l.Suspend(1 << 20)
				suspended++
			}
		}
		if kept != 16 || suspended != 16 || r.pool.Used() != 32<<20 {
			t.Errorf("%d leases keep buffers and %d are suspended, with %d bytes", kept, suspended, r.pool.Used())
		}
	})
}
