package crew

import (
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
)

// TestEachRunsEveryTaskOnce also has several callers at the same time, and tasks that call Each.
func TestEachRunsEveryTaskOnce(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 2, 7} {
		c := New(Config{Size: size})
		var callers sync.WaitGroup
		for range 3 {
			callers.Go(func() {
				for tasks := range 40 {
					runs := make([]int, 2*tasks)
					_ = c.Each(tasks, 0, func(outer int) error {
						return c.Each(2, 0, func(inner int) error { runs[2*outer+inner]++; return nil })
					})
					for number, n := range runs {
						if n != 1 {
							t.Errorf("%d members: task %d of %d ran %d times", size, number, len(runs), n)
						}
					}
				}
			})
		}
		callers.Wait()
		c.Wait()
	}
}

// TestTasksRunAtTheSameTime would never end if one member ran both tasks.
func TestTasksRunAtTheSameTime(t *testing.T) {
	t.Parallel()
	c := New(Config{Size: 2, MinRows: 10})
	for range 100 { // the other member is sometimes about to leave
		var both sync.WaitGroup
		both.Add(2)
		_ = c.Each(2, 10, func(int) error { both.Done(); both.Wait(); return nil })
	}
	c.Wait()
}

// TestBackgroundAfterTasks: if no further task comes, a member stops waiting and continues with the background work.
func TestBackgroundAfterTasks(t *testing.T) {
	t.Parallel()
	var left atomic.Int64
	c := New(Config{
		Size: 2, FillLevel: func() float64 { return 1 }, Background: func() bool { return left.Add(-1) > 0 },
	})
	var both sync.WaitGroup
	both.Add(2)
	_ = c.Each(2, 0, func(int) error {
		left.Store(5)
		both.Done()
		both.Wait()
		return nil
	})
	c.Wait()
	if n := left.Load(); n > 0 {
		t.Errorf("%d pieces of work are left", n)
	}
}

func TestFirstErrorAndPanic(t *testing.T) {
	t.Parallel()
	c := New(Config{Size: 3, Logger: slog.New(slog.DiscardHandler)})
	errs := []error{nil, errors.New("first"), errors.New("second")}
	if err := c.Each(3, 0, func(number int) error { return errs[number] }); !errors.Is(err, errs[1]) {
		t.Errorf("got %v", err)
	}
	defer func() {
		if cause := recover(); cause != "broken" {
			t.Errorf("the caller got the panic %v", cause)
		}
	}()
	_ = c.Each(3, 0, func(number int) error {
		if number == 2 {
			panic("broken")
		}
		return errs[number]
	})
}

// TestBackgroundDoesNotHoldUpTasks: the caller runs the tasks itself while the other member is busy.
func TestBackgroundDoesNotHoldUpTasks(t *testing.T) {
	t.Parallel()
	var pieces atomic.Int64
	begun, release := make(chan struct{}), make(chan struct{})
	c := New(Config{Size: 2, Background: func() bool {
		n := pieces.Add(1)
		if n == 1 {
			close(begun)
			<-release
		}
		return n < 5
	}})
	c.Wake()
	<-begun
	ran := 0
	_ = c.Each(2, 0, func(int) error { ran++; return nil })
	close(release)
	c.Wait()
	if ran != 2 || pieces.Load() < 5 {
		t.Errorf("%d tasks and %d pieces of background work", ran, pieces.Load())
	}
}
