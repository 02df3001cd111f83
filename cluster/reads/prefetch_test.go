package reads

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"leat/cluster/internal/raftfault"
	"leat/internal/tick"
)

// distantShard is a leader with the documents a and b, and a Reader that has been reading both.
type distantShard struct {
	*shard
	reader *Reader
	calls  int
	last   *Request
}

const trip = 100 * time.Millisecond

func newDistantShard(t *testing.T, roundTrip time.Duration) *distantShard {
	d := &distantShard{shard: newShard(t)}
	d.reader = absent(t, func(ctx context.Context, r *Request) (Result, error) {
		d.calls++
		d.last = r
		result, err := d.answer(ctx, r)
		if err := tick.Sleep(ctx, roundTrip); err != nil {
			return Result{}, raftfault.NoQuorum(err)
		}
		return result, err
	})
	d.put("a", "old")
	d.put("b", "old")
	for _, key := range []string{"a", "b", "a", "b"} {
		d.want(key, "old", 1)
	}
	return d
}

func (d *distantShard) want(key, value string, calls int) {
	d.t.Helper()
	d.calls = 0
	doc, err := Do(d.t.Context(), d.reader, Doc{Key: key})
	if err != nil || string(doc.Value) != value || d.calls != calls {
		d.t.Errorf("%s is %.9q after %d calls, want %.9q after %d: %v", key, doc.Value, d.calls, value, calls, err)
	}
}

func TestPrefetchedReadsNeverGoBack(t *testing.T) {
	for name, c := range map[string]struct {
		after func(d *distantShard)
		value string
		calls int
	}{
		"nothing":        {func(*distantShard) {}, "old", 0},
		"a confirmation": {func(d *distantShard) { _ = d.reader.Confirm(d.t.Context()) }, "new", 0},
		"another read":   {func(d *distantShard) { d.want("c", "", 1) }, "new", 0},
		"a long poll":    {func(d *distantShard) { <-d.reader.DocsChanged() }, "new", 0},
		"a write":        {func(d *distantShard) { d.reader.Promise(d.Store.Applied()) }, "new", 1},
		"a pause":        {func(*distantShard) { time.Sleep(4 * trip) }, "new", 1},
	} {
		t.Run("after "+name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newDistantShard(t, trip)
				d.put("a", "new")
				d.put("b", "new")
				c.after(d)
				d.want("a", c.value, c.calls)
				d.want("b", c.value, 0)
			})
		})
	}
}

// A statement starts the confirmations of all shards at once, and may read a shard just before its confirmation returns.
func TestReadUsesARequestInFlight(t *testing.T) {
	for name, c := range map[string]struct {
		write bool // through this node, after the leader has answered the confirmation
		value string
		took  time.Duration
	}{
		"that is recent enough": {false, "old", trip / 10},
		"that lacks a write":    {true, "new", trip},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newDistantShard(t, trip)
				time.Sleep(maxPrefetchAge)
				var confirmation sync.WaitGroup
				defer confirmation.Wait()
				confirmation.Go(func() { _ = d.reader.Confirm(t.Context()) })
				time.Sleep(trip * 9 / 10)
				synctest.Wait()
				if c.write {
					d.put("a", "new")
					d.reader.Promise(d.Store.Applied())
				}
				began := time.Now()
				d.want("a", c.value, 1)
				if took := time.Since(began); took != c.took {
					t.Errorf("the read took %v, want %v", took, c.took)
				}
			})
		})
	}
}

func TestAnswerArrivesBeforeTheReadIsPending(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDistantShard(t, trip)
		began := time.Now()
		doc, err := remoteOrPrefetched(t.Context(), d.reader, Doc{Key: "a"})
		if took := time.Since(began); err != nil || string(doc.Value) != "old" || took != 0 {
			t.Errorf("a is %q after %v, want old at once: %v", doc.Value, took, err)
		}
	})
}

func TestPrefetchLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		newDistantShard(t, prefetchDistance/2).want("a", "old", 1)

		d, large := newDistantShard(t, trip), strings.Repeat("x", maxPrefetchBytes+1)
		d.put("c", large)
		d.want("c", large, 1)
		d.want("c", large, 1)
		for i := range 2 * maxPrefetched {
			d.want(fmt.Sprint(i), "", 1)
		}
		if n := len(d.last.Prefetch); n != maxPrefetched {
			t.Errorf("%d reads are prefetched, want %d", n, maxPrefetched)
		}
		time.Sleep(prefetchTTL)
		d.want("a", "old", 1)
		if n := len(d.last.Prefetch); n != 1 {
			t.Errorf("%d reads are prefetched after a long pause, want 1", n)
		}
	})
}

func TestOvertakenResultsAreIgnored(t *testing.T) {
	var p prefetcher
	sent := time.Now().Add(-trip)
	for _, r := range []Result{{Index: 5, Serial: 8}, {Index: 5, Serial: 7}, {Index: 4, Serial: 9}} {
		r.Prefetched = map[int]any{0: r.Serial}
		p.keep(&Request{}, []any{"a"}, sent, &r)
		p.keep(&Request{}, nil, time.Now().Add(trip), &Result{}) // a later call fails
		if got := p.answers["a"]; got != uint64(8) {
			t.Errorf("after %+v, the answer is of result %v, want 8", r, got)
		}
	}
}

// writingQuestion applies an entry while it is answered.
type writingQuestion struct{ *shard }

func (q writingQuestion) Answer(*Replica) (any, error) {
	q.put("a", "new")
	return true, nil
}

func TestPrefetchedAnswersAreOfOneIndex(t *testing.T) {
	s := newShard(t)
	var result Result
	s.Complete(&Request{Prefetch: []Question{writingQuestion{s}}}, &result)
	if result.Prefetched != nil || result.Index != 1 {
		t.Errorf("the result is %+v, want the index 1 and no answers", result)
	}
}

// slowQuestion numbers its answers. Like a compaction, that changes them without a raft entry.
type slowQuestion struct {
	delay   time.Duration
	answers *atomic.Int64
}

func (q slowQuestion) Answer(*Replica) (any, error) {
	time.Sleep(q.delay)
	return q.answers.Add(1), nil
}

func TestSerialsOrderConcurrentPrefetches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, answers := newShard(t), new(atomic.Int64)
		var first, second Result
		var completing sync.WaitGroup
		completing.Go(func() { s.Complete(&Request{Prefetch: []Question{slowQuestion{trip, answers}}}, &first) })
		synctest.Wait()
		s.Complete(&Request{Prefetch: []Question{slowQuestion{0, answers}}}, &second)
		completing.Wait()
		if (first.Serial < second.Serial) != (first.Prefetched[0].(int64) < second.Prefetched[0].(int64)) {
			t.Errorf("the later serial has the older answer: %+v and %+v", first, second)
		}
	})
}
