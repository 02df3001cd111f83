package batch

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"leat/cluster/proposal"
	"leat/internal/arrival"
)

// slowProposer takes a while for a proposal, and notes how many commands each had.
type slowProposer struct {
	takes time.Duration
	mu    sync.Mutex
	sizes []int
}

func (s *slowProposer) Propose(_ context.Context, _ uint64, p []byte, ordered func()) (uint64, []byte, error) {
	n, answers, err := answerEach(p)
	s.mu.Lock()
	s.sizes = append(s.sizes, n)
	s.mu.Unlock()
	ordered()
	time.Sleep(s.takes)
	return 1, answers, err
}

// runClients has clients call, each a number of times and with a pause after an answer. It returns how many commands
// the batches had, and how long the slowest call took.
func runClients(t *testing.T, takes time.Duration, pause func(client int) time.Duration, calls ...int) (sizes []int, longest time.Duration) {
	t.Helper()
	p := &slowProposer{takes: takes}
	c := NewCoalescer(p, func() int64 { return 42 })
	ctx, cancel := context.WithCancel(t.Context())
	var running, clients sync.WaitGroup
	running.Go(func() { c.Run(ctx, 2) })
	synctest.Wait()
	var mu sync.Mutex
	for client, n := range calls {
		clients.Go(func() {
			for range n {
				began := time.Now()
				_, err := c.Call(ctx, 1, 64, func(dst []byte) []byte { return proposal.EncodeDeleteTopic(dst, "t") })
				if err != nil {
					t.Error(err)
				}
				mu.Lock()
				longest = max(longest, time.Since(began))
				mu.Unlock()
				time.Sleep(pause(client))
			}
		})
	}
	clients.Wait()
	cancel()
	running.Wait()
	return p.sizes, longest
}

func always(d time.Duration) func(int) time.Duration { return func(int) time.Duration { return d } }

// TestManyClients: a batch waits long enough for hundreds of clients, which come one after the other.
func TestManyClients(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const clients, calls = 300, 20
		oneByOne := func(client int) time.Duration { return time.Duration(client) * perClient / 2 }
		sizes, _ := runClients(t, time.Millisecond, oneByOne, slices.Repeat([]int{calls}, clients)...)
		full := 0
		for _, n := range sizes {
			if n == clients {
				full++
			}
		}
		if full < calls/2 { // the last ones are smaller, because clients leave one after the other
			t.Errorf("%d clients with %d calls each made batches of %v", clients, calls, sizes)
		}
	})
}

// TestExpectedClients: clients that were answered together send their next commands together. One batch takes all of
// them, and not one half of them in turn.
func TestExpectedClients(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		sizes, longest := runClients(t, time.Millisecond, always(300*time.Microsecond), slices.Repeat([]int{20}, 16)...)
		if len(sizes) > 22 || !slices.Contains(sizes, 16) {
			t.Errorf("16 clients with 20 calls each made batches of %v", sizes)
		}
		if longest > (waitFactor+2)*time.Millisecond {
			t.Errorf("a call took %v", longest)
		}
	})
}

// TestClientsThatLeave: a batch waits for clients that do not come only once, for waitFactor times as long as a
// batch takes.
func TestClientsThatLeave(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		calls := append(slices.Repeat([]int{3}, 15), 200)
		sizes, longest := runClients(t, time.Millisecond, always(0), calls...)
		if len(sizes) > 205 {
			t.Errorf("batches of %v", sizes)
		}
		// A client may also wait for its place in the next batch.
		if longest > (waitFactor+2)*time.Millisecond {
			t.Errorf("a call took %v", longest)
		}
	})
}

// TestClientsThatDoNotWait: where commands come whether others are answered or not, they are proposed as soon as the
// last batch has ended.
func TestClientsThatDoNotWait(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const takes, every, calls = time.Millisecond, 90 * time.Microsecond, 5000
		c := NewCoalescer(&slowProposer{takes: takes}, func() int64 { return 42 })
		ctx, cancel := context.WithCancel(t.Context())
		var running, clients sync.WaitGroup
		running.Go(func() { c.Run(ctx, 2) })
		synctest.Wait()
		var total atomic.Int64
		for range calls {
			clients.Go(func() {
				began := time.Now()
				_, err := c.Call(ctx, 1, 64, func(dst []byte) []byte { return proposal.EncodeDeleteTopic(dst, "t") })
				if err != nil {
					t.Error(err)
				}
				total.Add(int64(time.Since(began)))
			})
			time.Sleep(every)
		}
		clients.Wait()
		cancel()
		running.Wait()
		// A command comes on average in the middle of a batch, and is in the next one.
		if mean := time.Duration(total.Load() / calls); mean > takes*8/5 {
			t.Errorf("a call took %v on average", mean)
		}
	})
}

// TestWaitIsBounded: however long a batch has taken, the next does not wait longer than maxWait.
func TestWaitIsBounded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, longest := runClients(t, time.Second, always(time.Hour), 2, 2)
		if longest > 2*time.Second+maxWait {
			t.Errorf("a call took %v", longest)
		}
	})
}

// TestSingleClient: the command of a single client is proposed at once, every time.
func TestSingleClient(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		if _, longest := runClients(t, time.Millisecond, always(time.Microsecond), 50); longest != time.Millisecond {
			t.Errorf("a call took %v", longest)
		}
	})
}

func TestBurstSharesAnEntry(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		announced int
		took      time.Duration
	}{{5, 40 * time.Microsecond}, {9, burstWait}} { // the other four are for another shard
		synctest.Test(t, func(t *testing.T) {
			p := &slowProposer{}
			coalescer := NewCoalescer(p, func() int64 { return 42 })
			ctx, cancel := context.WithCancel(arrival.NewContext(t.Context(), &arrival.Stamp{Burst: c.announced}))
			var running, clients sync.WaitGroup
			running.Go(func() { coalescer.Run(ctx, 2) })
			synctest.Wait()
			began := time.Now()
			for i := range time.Duration(5) {
				clients.Go(func() {
					time.Sleep(i * 10 * time.Microsecond)
					if _, err := coalescer.Call(ctx, 1, 64, proposal.EncodeTick); err != nil {
						t.Error(err)
					}
				})
			}
			clients.Wait()
			if !slices.Equal(p.sizes, []int{5}) || time.Since(began) != c.took {
				t.Errorf("a burst of %d: the batches have %v commands after %v", c.announced, p.sizes, time.Since(began))
			}
			cancel()
			running.Wait()
			if coalescer.patience != (patience{}) {
				t.Errorf("a burst of %d has changed the patience with other clients to %+v", c.announced, coalescer.patience)
			}
		})
	}
}
