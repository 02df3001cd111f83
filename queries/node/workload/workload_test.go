package workload

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/fault"
	"leat/internal/memory"
	"leat/internal/testenv"
)

const mib = 1 << 20

// rig is a node of 512 MiB with two places, in virtual time. Its tasks have 256 MiB.
type rig struct {
	*Scheduler
	*testing.T
	budget  *memory.Budget
	ctx     context.Context
	clients sync.WaitGroup
}

func simulate(t *testing.T, test func(*rig)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		r := &rig{T: t, budget: memory.NewBudget(512 * mib), ctx: ctx}
		r.Scheduler = New(Config{Memory: r.budget.Pool(memory.Statements), Places: 2})
		test(r)
		cancel()
		r.clients.Wait()
		if used := r.config.Memory.Used(); used != 0 || r.placed != 0 || r.Load().Tasks != 0 || r.grower != nil {
			t.Errorf("%d bytes, %d places and %+v are left", used, r.placed, r.Load())
		}
	})
}

type work = func(context.Context) error

func (r *rig) start(w work) <-chan error {
	result := make(chan error, 1)
	r.clients.Go(func() { result <- r.Do(r.ctx, w) })
	return result
}

// compute returns work that grows by a MiB in each millisecond up to a size, and runs for some time in all.
func compute(bytes int64, d time.Duration) work {
	return func(ctx context.Context) error {
		account := NewAccount(ctx)
		for step := range d.Milliseconds() {
			if err := account.Set(min(bytes, (step+2)*mib)); err != nil {
				return err
			}
			time.Sleep(time.Millisecond)
		}
		return nil
	}
}

// stall returns work that takes some memory, and then waits for a client that does not read.
func stall(bytes int64) work {
	return func(ctx context.Context) error {
		if err := errors.Join(compute(bytes, 2*turnTime)(ctx), From(ctx).BeginOutput()); err != nil {
			return err
		}
		<-ctx.Done()
		return ctx.Err()
	}
}

// streaming returns work that cannot start over.
func streaming(w work) work {
	return func(ctx context.Context) error {
		_ = From(ctx).BeginOutput() // w gets the error too
		From(ctx).EndOutput()
		return w(ctx)
	}
}

// answering returns work that has its output at the end.
func answering(w work) work {
	return func(ctx context.Context) error { return errors.Join(w(ctx), From(ctx).BeginOutput()) }
}

func TestCheapTasksDoNotWaitForSlowOnes(t *testing.T) {
	for name, slow := range map[string]work{
		"computing":             compute(0, time.Hour),
		"computing with memory": compute(30*mib, time.Hour),
		"unread":                stall(0),
		"unread with memory":    stall(8 * mib),
		"blocked": func(ctx context.Context) error {
			err := compute(0, 3*turnTime/2)(ctx)
			<-ctx.Done()
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(r *rig) {
				for range 100 {
					r.start(slow)
				}
				time.Sleep(20 * time.Second)
				for _, c := range []struct {
					bytes      int64
					work, most time.Duration
				}{{mib / 2, turnTime / 2, turnTime / 2}, {6 * mib, 3 * turnTime, 10 * turnTime}} {
					began := time.Now()
					if err := <-r.start(answering(compute(c.bytes, c.work))); err != nil || time.Since(began) > c.most {
						r.Errorf("%+v: %v after %v", c, err, time.Since(began))
					}
				}
			})
		})
	}
}

func TestNewTaskGetsItsLoanFirst(t *testing.T) {
	for name, prepare := range map[string]func(*rig){
		"slow tasks wait for smaller loans": func(*rig) { time.Sleep(time.Second) },
		"the limit has fallen": func(r *rig) {
			time.Sleep(time.Minute)
			r.config.Memory.Add(maxLoanBytes)
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(r *rig) {
				r.start(streaming(compute(230*mib, time.Hour)))
				time.Sleep(time.Second)
				for range 100 {
					r.start(compute(2*mib, time.Hour))
				}
				prepare(r)
				began := time.Now()
				ctx, cancel := context.WithTimeout(r.ctx, 5*time.Second)
				defer cancel()
				if err := r.Do(ctx, compute(8*mib, 3*turnTime)); err != nil || time.Since(began) > 500*time.Millisecond {
					r.Errorf("%v after %v", err, time.Since(began))
				}
				synctest.Wait()
				r.config.Memory.Release(r.config.Memory.Used() - r.Load().Bytes)
			})
		})
	}
}

func TestPlacesLimitSlowTasksAndFavorTheOldest(t *testing.T) {
	simulate(t, func(r *rig) {
		began, oldest := time.Now(), r.start(compute(0, time.Second))
		synctest.Wait()
		for range 19 {
			r.start(compute(0, time.Second))
		}
		if err := <-oldest; err != nil || time.Since(began) > 3*time.Second {
			r.Errorf("the oldest task: %v after %v", err, time.Since(began))
		}
		r.clients.Wait()
		if took := time.Since(began); took < 9*time.Second || took > 11*time.Second {
			r.Errorf("20 seconds of work in two places took %v", took)
		}
	})
}

func TestTasksThatFitAloneAllComplete(t *testing.T) {
	random := testenv.Rand(t)
	simulate(t, func(r *rig) {
		var results []<-chan error
		for range 40 {
			w := compute(random.Int64N(230*mib), time.Duration(random.Int64N(int64(time.Second))))
			if random.IntN(4) == 0 { // it grows late, and so waits with its memory
				early, late := compute(20*mib, 2*youngTime), compute(200*mib, 200*time.Millisecond)
				w = func(ctx context.Context) error { return errors.Join(early(ctx), late(ctx)) }
			}
			results = append(results, r.start(w))
		}
		for synctest.Wait(); r.Load().Tasks > 0; time.Sleep(10 * time.Millisecond) {
			if load := r.Load(); load.Bytes > load.Limit {
				r.Errorf("%+v", load)
			}
		}
		r.wantSuccess(results)
	})
}

// TestTasksDoNotRestartEachOther: a repeated attempt does not grow until it has caught up, and so loses the role of the
// grower.
func TestTasksDoNotRestartEachOther(t *testing.T) {
	simulate(t, func(r *rig) {
		var attempts atomic.Int64
		for range 4 {
			r.start(func(ctx context.Context) (err error) {
				attempts.Add(1)
				for i := 0; i < 10 && err == nil; i++ {
					err = compute(20*mib, 3*growerTime/2)(ctx)
				}
				return err
			})
		}
		r.clients.Wait()
		if attempts.Load() > 20 { // each gives way about once to each other one
			r.Errorf("four tasks took %d attempts", attempts.Load())
		}
	})
}

func TestTaskThatCannotFitFails(t *testing.T) {
	simulate(t, func(r *rig) {
		idle := r.start(stall(8 * mib))
		if err := <-r.start(compute(300*mib, time.Second)); !errors.Is(err, ErrEvicted) || len(idle) > 0 {
			r.Errorf("%v, and %d smaller tasks have ended", err, len(idle))
		}
	})
}

func TestWaitForMemoryEndsAtTheDeadline(t *testing.T) {
	simulate(t, func(r *rig) {
		first := r.start(compute(200*mib, time.Hour))
		time.Sleep(time.Second)
		ctx, cancel := context.WithTimeout(r.ctx, 5*time.Second)
		defer cancel()
		if err := r.Do(ctx, compute(100*mib, time.Second)); fault.CodeOf(err) != "overloaded" || len(first) > 0 {
			r.Errorf("%v, and %d running tasks have ended", err, len(first))
		}
	})
}

func TestLargestTaskGivesWayUnderPressure(t *testing.T) {
	simulate(t, func(r *rig) {
		smaller, larger := r.start(streaming(compute(20*mib, 5*time.Second))), r.start(streaming(compute(150*mib, time.Hour)))
		time.Sleep(time.Second)
		r.budget.Pool(memory.Keys).Add(256 * mib)
		r.budget.Balance()
		if a, b := <-larger, <-smaller; !errors.Is(a, ErrEvicted) || b != nil {
			r.Errorf("the larger task: %v; the smaller one: %v", a, b)
		}
	})
}

func TestEvictionInterruptsBlockedOutput(t *testing.T) {
	simulate(t, func(r *rig) {
		ctx, cancel := context.WithCancel(r.ctx)
		defer cancel()
		var interrupted atomic.Bool
		task := r.Begin(ctx, cancel, func() { interrupted.Store(true) })
		if err := errors.Join(task.NewAccount().Set(200*mib), task.BeginOutput()); err != nil {
			r.Fatal(err)
		}
		next := r.start(compute(100*mib, time.Second))
		time.Sleep(2 * idleTime)
		if a, b := task.End(), <-next; !interrupted.Load() || !errors.Is(a, ErrEvicted) || b != nil {
			r.Errorf("interrupted: %v with %v; the next task: %v", interrupted.Load(), a, b)
		}
	})
}

func TestCrowdRepeatsLittleWork(t *testing.T) {
	simulate(t, func(r *rig) {
		r.config.MaxBytes = 96 * mib
		for _, size := range []int64{8, 14, 24, 48} {
			var steps atomic.Int64
			var results []<-chan error
			for range 30 {
				results = append(results, r.start(func(ctx context.Context) error {
					for range size {
						if err := compute(mib, 2*time.Millisecond)(ctx); err != nil {
							return err
						}
						steps.Add(1)
					}
					return nil
				}))
			}
			r.wantSuccess(results)
			if steps.Load() > 30*size*5/4 {
				r.Errorf("30 tasks of %d steps took %d", size, steps.Load())
			}
		}
	})
}

func TestQuickTaskOvertakesGrowingCrowd(t *testing.T) {
	simulate(t, func(r *rig) {
		r.config.MaxBytes = 96 * mib
		for range 40 {
			r.start(streaming(func(ctx context.Context) (err error) {
				for i := 0; i < 20 && err == nil; i++ {
					err = compute(2*mib, 200*time.Millisecond)(ctx)
				}
				return err
			}))
		}
		for range 20 {
			time.Sleep(time.Second)
			began := time.Now()
			if err := <-r.start(answering(compute(6*mib, turnTime))); err != nil || time.Since(began) > 10*turnTime {
				r.Errorf("%v after %v", err, time.Since(began))
			}
		}
	})
}

// TestCrowdThatGrowsLateCompletes: these tasks cannot start over, so they must leave room for one of them to finish.
func TestCrowdThatGrowsLateCompletes(t *testing.T) {
	write := streaming(compute(40*mib, 100*time.Millisecond))
	for name, w := range map[string]work{
		"at once": write,
		"after a scan has borrowed its buffers": func(ctx context.Context) error {
			return errors.Join(compute(6*mib, 10*time.Millisecond)(ctx), write(ctx))
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(r *rig) {
				r.config.MaxBytes = 96 * mib
				var results []<-chan error
				for range 60 {
					results = append(results, r.start(w))
				}
				r.wantSuccess(results)
			})
		})
	}
}

// TestWritesSurviveSlowCommits: unlike a task that waits for its client, one that waits for the cluster will end soon.
func TestWritesSurviveSlowCommits(t *testing.T) {
	simulate(t, func(r *rig) {
		var results []<-chan error
		for range 8 {
			results = append(results, r.start(streaming(func(ctx context.Context) error {
				err := NewAccount(ctx).Set(60 * mib)
				time.Sleep(10 * time.Second)
				return err
			})))
		}
		r.wantSuccess(results)
	})
}

// TestBlockedTaskIsEvictedEventually: it may be waiting for a lock of the task that needs its memory.
func TestBlockedTaskIsEvictedEventually(t *testing.T) {
	simulate(t, func(r *rig) {
		blocked := r.start(streaming(func(ctx context.Context) error {
			err := NewAccount(ctx).Set(200 * mib)
			<-ctx.Done()
			return err
		}))
		synctest.Wait()
		if a, b := <-r.start(compute(100*mib, time.Second)), <-blocked; a != nil || !errors.Is(b, ErrEvicted) {
			r.Errorf("the waiting task: %v; the blocked one: %v", a, b)
		}
	})
}

func (r *rig) wantSuccess(results []<-chan error) {
	r.Helper()
	for _, result := range results {
		if err := <-result; err != nil {
			r.Error(err)
		}
	}
}

// TestCrowdOfDownloadsCompletes: these tasks borrow while they can start over, and grow a little after their first row.
func TestCrowdOfDownloadsCompletes(t *testing.T) {
	simulate(t, func(r *rig) {
		var results []<-chan error
		for range 60 {
			results = append(results, r.start(func(ctx context.Context) error {
				if err := compute(8*mib, 10*time.Millisecond)(ctx); err != nil {
					return err
				}
				return errors.Join(streaming(compute(0, 5*turnTime))(ctx), compute(2*mib, 5*turnTime)(ctx))
			}))
		}
		r.wantSuccess(results)
	})
}
