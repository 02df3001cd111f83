package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"leat/log/bus"
	"leat/queries/engine/internal/epochstore"
	"leat/queries/output"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
)

// heldCommits is a bus on which each transaction with records waits until the test lets it pass.
type heldCommits struct {
	*fakebus.Bus
	mu      sync.Mutex
	waiting []chan struct{} // in the order of their arrival
	entries atomic.Uint64   // writes of the shard
}

func (h *heldCommits) Transact(ctx context.Context, t bus.Txn) (bus.TxnResult, error) {
	if len(t.Appends) > 0 {
		pass := make(chan struct{})
		h.mu.Lock()
		h.waiting = append(h.waiting, pass)
		h.mu.Unlock()
		<-pass
	}
	result, err := h.Bus.Transact(ctx, t)
	result.Entry = h.entries.Add(1)
	return result, err
}

// inFlight returns the number of waiting transactions, once the job can do nothing else.
func (h *heldCommits) inFlight() int {
	synctest.Wait()
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.waiting)
}

func (h *heldCommits) pass(i int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	close(h.waiting[i])
	h.waiting = slices.Delete(h.waiting, i, i+1)
}

// startHeld starts a job that copies 20 records in as many epochs. It returns its rows, and a channel for its error.
func startHeld(t *testing.T, change func(*Config)) (h *heldCommits, rows []string, ended chan error) {
	for n := range 20 {
		rows = append(rows, fmt.Sprintf(`{"n":%d}`, n))
	}
	h, ended = &heldCommits{Bus: querytest.Bus(t, rows)}, make(chan error, 1)
	plan := querytest.Plan(t, h, `{"name":"q","source":{"topic":"in","until":"end"},"filter":"n >= 0"}`)
	config := trialConfig(h.Bus, plan, Options{EpochRows: 1, BatchRows: 1, Backlog: 1, Workers: 1, FixedEpochs: true})
	config.Docs = h
	change(&config)
	go func() { ended <- NewJob(config).Run(t.Context()) }()
	return h, rows, ended
}

// TestOverlappingCommits: several commits are in flight, and each row is written once and in its place, in whatever
// order the transactions arrive and whatever becomes of them.
func TestOverlappingCommits(t *testing.T) {
	t.Parallel()
	oldest, newest := func(int) int { return 0 }, func(n int) int { return n - 1 }
	for name, c := range map[string]struct {
		next    func(waiting int) int
		outcome fakebus.Outcome // of every third transaction
	}{
		"in order":        {next: oldest},
		"reversed":        {next: newest},
		"applied unknown": {next: oldest, outcome: fakebus.AppliedUnknown},
		"lost":            {next: oldest, outcome: fakebus.LostUnknown},
		"delayed":         {next: newest, outcome: fakebus.DelayedUnknown},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				h, rows, ended := startHeld(t, func(*Config) {})
				if got := h.inFlight(); got != epochstore.MaxInFlight {
					t.Errorf("%d commits are in flight, want %d", got, epochstore.MaxInFlight)
				}
				h.Interfere(func(call int, _ bus.Txn) fakebus.Outcome {
					if call%3 == 1 {
						return c.outcome
					}
					return fakebus.Pass
				})
				for n := h.inFlight(); n > 0; n = h.inFlight() {
					h.pass(c.next(n))
				}
				got, err := querytest.Collect(h, output.Results.Topic("q1"))
				if err := errors.Join(<-ended, err); err != nil {
					t.Fatal(err)
				}
				querytest.WantRows(t, "results", got, rows...)
			})
		})
	}
}

// TestOverlappingCommitsAreFenced: once another owner has claimed the query, none of the commits in flight is applied.
func TestOverlappingCommitsAreFenced(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h, rows, ended := startHeld(t, func(*Config) {})
		h.inFlight()
		h.pass(0)
		h.inFlight()
		if err := Retire(t.Context(), h, h.Bus, fakebus.DataShard, "q1"); err != nil {
			t.Fatal(err)
		}
		for h.inFlight() > 0 {
			h.pass(0)
		}
		if err := <-ended; !bus.IsFenced(err) {
			t.Errorf("the job has ended with %v", err)
		}
		got, _ := querytest.Collect(h, output.Results.Topic("q1"))
		querytest.WantRows(t, "results", got, rows[0])
	})
}

// TestCommitsYieldToOtherWriters: after another write of the shard, the job sends one commit at a time.
func TestCommitsYieldToOtherWriters(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h, _, ended := startHeld(t, func(*Config) {})
		var inFlight []int
		for n := h.inFlight(); n > 0; n = h.inFlight() {
			if inFlight = append(inFlight, n); len(inFlight) == 3 {
				h.entries.Add(1)
			}
			h.pass(0)
		}
		if err := <-ended; err != nil || slices.Min(inFlight[:3]) != epochstore.MaxInFlight || slices.Max(inFlight[8:]) != 1 {
			t.Errorf("commits in flight: %v, %v", inFlight, err)
		}
	})
}
