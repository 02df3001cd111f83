package batch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"leat/cluster/internal/raftfault"
	"leat/cluster/proposal"
	"leat/internal/fault"
)

const ms = time.Millisecond

// stagger makes calls at a fixed interval, and returns their latencies.
func stagger(t *testing.T, calls int, interval time.Duration, call func(context.Context) error) []time.Duration {
	took := make([]time.Duration, calls)
	var clients sync.WaitGroup
	for i := range took {
		clients.Go(func() {
			began := time.Now()
			if err := call(t.Context()); err != nil {
				t.Error(err)
			}
			took[i] = time.Since(began)
		})
		time.Sleep(interval)
	}
	clients.Wait()
	return took
}

// batchers start a Coalescer or a ReadGate whose raft requests go to p, and return the call of a client.
var batchers = map[string]func(t *testing.T, p *slowProposer, roundTrip time.Duration) func(context.Context) error{
	"writes": func(t *testing.T, p *slowProposer, roundTrip time.Duration) func(context.Context) error {
		c := runDistant(t, p, roundTrip)
		return func(ctx context.Context) error {
			_, err := c.Call(ctx, 1, 64, proposal.EncodeTick)
			return err
		}
	},
	"reads": func(t *testing.T, p *slowProposer, roundTrip time.Duration) func(context.Context) error {
		g := NewReadGate(func(ctx context.Context) error {
			_, _, err := p.Propose(ctx, 1, proposal.Begin(nil), func() {})
			return err
		})
		g.SetRoundTrip(roundTrip)
		go g.Run(t.Context())
		return g.Wait
	},
}

func runDistant(t *testing.T, p Proposer, roundTrip time.Duration) *Coalescer {
	c := NewCoalescer(p, func() int64 { return 42 })
	c.SetRoundTrip(roundTrip)
	go c.Run(t.Context(), 2)
	synctest.Wait()
	return c
}

// TestOverlap checks that raft requests start one interval apart under load. A shorter interval would make the batches
// smaller, and a longer one would delay the clients.
func TestOverlap(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name                         string
		roundTrip, service, interval time.Duration
	}{
		{"regions", 32 * ms, ms, 2 * ms},
		{"regions with slow disks", 32 * ms, 8 * ms, 8 * ms},
		{"zones", 2 * ms, ms / 2, ms / 2},
		{"zones with slow disks", 2 * ms, 8 * ms, 10 * ms},
		{"one rack", ms / 2, ms / 2, ms},
	} {
		for name, start := range batchers {
			t.Run(c.name+"/"+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					const intervals, callsEach = 60, 7
					p := &slowProposer{takes: c.roundTrip + c.service}
					call := start(t, p, c.roundTrip)
					stagger(t, 5, time.Second, call)
					p.sizes = nil
					took := stagger(t, intervals*callsEach, c.interval/callsEach, call)
					if len(p.sizes) > intervals+2 {
						t.Errorf("%d raft requests in %d intervals", len(p.sizes), intervals)
					}
					if fastest := slices.Min(took); fastest < p.takes {
						t.Errorf("a call took only %v, so it used a request that began before it", fastest)
					}
					if slowest := slices.Max(took); c.interval < p.takes && slowest > p.takes+c.interval {
						t.Errorf("a call took %v, want at most %v", slowest, p.takes+c.interval)
					}
				})
			})
		}
	}
}

// TestOverlapLimits counts the proposals of a shard that commits nothing.
func TestOverlapLimits(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		bytes    int
		interval time.Duration
		want     int
	}{
		"number": {1, 2 * ms, maxInFlight},
		"bytes":  {maxBytes / 5, 2 * ms, 2 + 4},
		"stall":  {1, 40 * ms, 3},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := newGate()
			coalescer := runDistant(t, g, 30*ms)
			for range 2 * maxInFlight {
				submit(t, coalescer, string(make([]byte, c.bytes)))
				time.Sleep(c.interval)
			}
			if len(g.arrived) != c.want {
				t.Errorf("%s: %d proposals are in flight, want %d", name, len(g.arrived), c.want)
			}
		})
	}
}

// TestOverlapDrains checks that a leader with plenty of memory pauses for its followers.
func TestOverlapDrains(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := runDistant(t, &slowProposer{takes: 30 * ms}, 30*ms)
		name := string(make([]byte, maxBytes/4))
		var last ticket
		for range overlapDrainBytes/len(name) + 8 {
			last = submit(t, c, name)
			time.Sleep(7 * ms)
		}
		if _, err := last.wait(t.Context()); err != nil || c.drain.bytes > overlapDrainBytes {
			t.Errorf("%d bytes were proposed without a drain: %v", c.drain.bytes, err)
		}
	})
}

// dropping is a Proposer that drops every third proposal, sooner than it commits the others.
type dropping struct{ proposals uint64 }

func (d *dropping) Propose(_ context.Context, _ uint64, p []byte, ordered func()) (uint64, []byte, error) {
	_, answers, err := answerEach(p)
	d.proposals++
	index := d.proposals
	ordered()
	if index%3 == 0 {
		time.Sleep(10 * ms)
		return 0, nil, raftfault.NoQuorum(errors.New("dropped"))
	}
	time.Sleep(30 * ms)
	return index, answers, err
}

// TestDroppedOverlap checks that a dropped proposal fails only its own commands, and that Hold waits for all others.
func TestDroppedOverlap(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := runDistant(t, new(dropping), 30*ms)
		var tickets []ticket
		for i := range 30 {
			tickets = append(tickets, submit(t, c, fmt.Sprint(i)))
			time.Sleep(4 * ms)
		}
		if err := c.Hold(t.Context(), time.Second); err != nil || c.overlap.bytes != 0 {
			t.Fatalf("after Hold, %d bytes are in flight: %v", c.overlap.bytes, err)
		}
		for i, tk := range tickets {
			got, err := tk.wait(t.Context())
			if index := uint64(i + 1); index%3 == 0 {
				kind(t, err, fault.Unavailable, "no_quorum")
			} else if err != nil || got.Outcome.Index != index {
				t.Errorf("command %d has the index %d: %v", index, got.Outcome.Index, err)
			}
		}
	})
}
