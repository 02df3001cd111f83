package supervisor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// world is the clock, the leaders and the log of a node in a bubble of synctest. It also records events.
type world struct {
	mu     sync.Mutex
	led    []uint64
	moved  chan struct{}
	events []string
	log    strings.Builder
}

func newWorld(led ...uint64) (*world, Node) {
	w := &world{led: led, moved: make(chan struct{})}
	return w, Node{Leaders: w, Clock: w, Logger: slog.New(slog.NewTextHandler(&w.log, nil))}
}

func (*world) Now() time.Time                         { return time.Now() }
func (*world) After(d time.Duration) <-chan time.Time { return time.After(d) }
func (*world) HasLeader(uint64) bool                  { return true }

func (w *world) Leads(shard uint64) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Contains(w.led, shard)
}

func (w *world) LeadersChanged() <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.moved
}

func (w *world) lead(shards ...uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	close(w.moved)
	w.led, w.moved = shards, make(chan struct{})
}

func (w *world) note(event string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.events = append(w.events, event)
}

// want checks the events since the last call.
func (w *world) want(t *testing.T, want string) {
	t.Helper()
	synctest.Wait()
	w.mu.Lock()
	defer w.mu.Unlock()
	if got := strings.Join(w.events, ", "); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	w.events = nil
}

// task returns a task whose goroutine takes a second to end.
func (w *world) task(id string, shard, revision uint64) Task[*Group] {
	return Task[*Group]{
		ID: id, Shard: shard, Revision: revision,
		Start: func(g *Group) *Group {
			w.note("start " + id)
			g.Go(func(ctx context.Context) {
				<-ctx.Done()
				time.Sleep(time.Second)
				w.note("end " + id)
			})
			return g
		},
		Update:  func(*Group) { w.note("update " + id) },
		Stopped: func(*Group) { w.note("stopped " + id) },
	}
}

func TestApply(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w, node := newWorld(1, 2)
		s := New[*Group](node)
		type tasks = []Task[*Group]
		for _, step := range []struct {
			tasks tasks
			want  string
			runs  int
		}{
			{tasks{w.task("a", 1, 0), w.task("elsewhere", 3, 0)}, "start a", 1},
			{tasks{w.task("a", 1, 0)}, "update a", 1},
			{tasks{w.task("a", 1, 1)}, "end a, stopped a, start a", 1},
			{tasks{w.task("a", 2, 1)}, "end a, stopped a, start a", 1},
			{tasks{w.task("b", 1, 0)}, "start b, end a, stopped a", 1},
			{tasks{w.task("b", 3, 0)}, "end b, stopped b", 0},
		} {
			s.Apply(t.Context(), step.tasks)
			w.want(t, step.want)
			if s.Len() != step.runs {
				t.Errorf("after %q there are %d runs", step.want, s.Len())
			}
		}
	})
}

// TestStop checks that runs are stopped side by side, and stay visible until they have ended.
func TestStop(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w, node := newWorld(1)
		s := New[*Group](node)
		s.Apply(t.Context(), []Task[*Group]{w.task("a", 1, 0), w.task("b", 1, 0)})
		a, b, began := s.Find("a"), s.Find("b"), time.Now()
		go s.Apply(t.Context(), nil)
		synctest.Wait()
		if s.Find("a") != a || a.Go(func(context.Context) {}) {
			t.Error("a run that is ending is not found, or accepts a goroutine")
		}
		<-a.Gone()
		<-b.Gone()
		if took := time.Since(began); took != time.Second || s.Find("a") != nil {
			t.Errorf("stopping took %v, and %d runs are left", took, s.Len())
		}
	})
}

func TestRun(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w, node := newWorld()
		s := New[*Group](node)
		ctx, stop := context.WithCancel(t.Context())
		changed, failures := make(chan struct{}, 1), make(chan error, 1)
		var running sync.WaitGroup
		running.Go(func() {
			s.Run(ctx, func() <-chan struct{} { return changed }, "no catalogue", func(ctx context.Context) error {
				s.Apply(ctx, []Task[*Group]{w.task("a", 1, 0)})
				select {
				case err := <-failures:
					return err
				default:
					return nil
				}
			})
		})
		w.want(t, "")
		w.lead(1)
		w.want(t, "start a")
		failures <- errors.New("damaged")
		changed <- struct{}{}
		w.want(t, "update a")
		changed <- struct{}{} // after an error, only the backoff or a new leader ends the wait
		time.Sleep(MaxBackoff - time.Millisecond)
		w.want(t, "")
		time.Sleep(time.Millisecond)
		w.want(t, "update a, update a")
		w.lead()
		time.Sleep(time.Second)
		w.want(t, "end a, stopped a")
		w.lead(1)
		w.want(t, "start a")
		stop()
		running.Wait()
		w.want(t, "end a, stopped a")
		if !strings.Contains(w.log.String(), `msg="no catalogue" err=damaged`) {
			t.Errorf("the log is %q", w.log.String())
		}
	})
}

func TestRetry(t *testing.T) {
	t.Parallel()
	// Each letter is an attempt: it fails (f), fails after progress (p), fails and asks for a long wait (l), fails
	// permanently (x), panics (!), ends the context (c) or succeeds (s).
	for _, c := range []struct{ attempts, waits, err string }{
		{"s", "[]", "<nil>"},
		{"ffffffffs", "[100ms 200ms 400ms 800ms 1.6s 3.2s 5s 5s]", "<nil>"},
		{"ffpfx", "[100ms 200ms 100ms 200ms]", "x"},
		{"lfs", "[1m0s 5s]", "<nil>"},
		{"fc", "[100ms]", "c"},
		{"f!", "[100ms]", "work: broken"},
	} {
		synctest.Test(t, func(t *testing.T) {
			w, node := newWorld()
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			var waits []time.Duration
			n, last := 0, time.Now()
			err := node.Retry(ctx, Attempts{
				Name: "work",
				Try: func() (bool, error) {
					if n++; n > 1 {
						waits, last = append(waits, time.Since(last)), time.Now()
					}
					does := c.attempts[n-1 : n]
					switch does {
					case "s":
						return false, nil
					case "c":
						stop()
					case "!":
						panic("broken")
					}
					return does == "p", errors.New(does)
				},
				Permanent: func(err error) bool { return !strings.Contains("fplc", err.Error()) },
				Failed: func(err error, backoff time.Duration) time.Duration {
					if err.Error() == "l" {
						return time.Minute
					}
					return backoff
				},
			})
			if fmt.Sprint(waits) != c.waits || fmt.Sprint(err) != c.err {
				t.Errorf("%s: waits %v and error %v, want %s and %s", c.attempts, waits, err, c.waits, c.err)
			}
			if logged := strings.Contains(w.log.String(), "supervisor_test.go"); logged != strings.Contains(c.attempts, "!") {
				t.Errorf("%s: a panic, and only that, is logged with its stack, but the log is %q", c.attempts, w.log.String())
			}
		})
	}
}

func TestRepeatLogsTheFirstErrorOfEachSeries(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w, node := newWorld()
		ctx, stop := context.WithTimeout(t.Context(), 4500*time.Millisecond)
		defer stop()
		rounds := []error{errors.New("first"), errors.New("second"), nil, errors.New("third"), nil}
		node.Repeat(ctx, time.Second, slog.LevelWarn, "failed", func() (err error) {
			err, rounds = rounds[0], rounds[1:]
			return err
		})
		if log := w.log.String(); len(rounds) > 0 || strings.Count(log, "WARN") != 2 || strings.Contains(log, "second") {
			t.Errorf("%d rounds are left, and the log is %q", len(rounds), log)
		}
	})
}

func TestLoopsWakeTogether(t *testing.T) {
	t.Parallel()
	const every = 2 * time.Second
	ends := map[time.Time]bool{}
	for ms := range 2000 {
		now := time.UnixMilli(int64(ms))
		pause := sharedPause(now, every)
		if pause > every || pause < every-every/8 {
			t.Fatalf("the pause at %d ms is %v", ms, pause)
		}
		ends[now.Add(pause)] = true
	}
	if len(ends) != 8 {
		t.Errorf("the loops wake at %d times in an interval, want 8", len(ends))
	}
}
