package turns

import (
	"slices"
	"testing"
	"time"
)

// simulate lets queries that always have a new record end their epochs for a minute. An epoch takes a millisecond. It
// returns the number of epochs of each query, and the longest wait.
func simulate(tickets []*Ticket) (epochs []int, longest time.Duration) {
	began := time.Unix(1_800_000_000, 0)
	next, epochs := slices.Repeat([]time.Time{began}, len(tickets)), make([]int, len(tickets))
	for {
		now := slices.MinFunc(next, time.Time.Compare)
		if now.Sub(began) >= time.Minute {
			return epochs, longest
		}
		i := slices.Index(next, now)
		due := tickets[i].Reserve(now)
		epochs[i], longest, next[i] = epochs[i]+1, max(longest, due.Sub(now)), due.Add(time.Millisecond)
	}
}

func newTickets(a *Allowance, n int) (tickets []*Ticket) {
	for range n {
		tickets = append(tickets, a.NewTicket())
	}
	return tickets
}

func TestQueriesShareTheAllowance(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		queries, rate int
		least, most   int // epochs of each query
		wait          time.Duration
	}{
		{queries: 1, rate: 100, least: 60_000, most: 60_000},
		{queries: fewQueries, rate: 100, least: 60_000, most: 60_000},
		{queries: 9, rate: 0, least: 60_000, most: 60_000},
		{queries: 50, rate: 100, least: 115, most: 125, wait: 550 * time.Millisecond},
		{queries: 400, rate: 100, least: 25, most: 28, wait: MaxWait}, // the allowance is exceeded
	} {
		epochs, wait := simulate(newTickets(NewAllowance(c.rate), c.queries))
		if slices.Min(epochs) < c.least || slices.Max(epochs) > c.most || wait > c.wait {
			t.Errorf("%+v: from %d to %d epochs, and a wait of %v", c, slices.Min(epochs), slices.Max(epochs), wait)
		}
	}
}

func TestWatchedQueriesWaitOnlyForEachOther(t *testing.T) {
	t.Parallel()
	tickets := newTickets(NewAllowance(100), 400)
	for _, ticket := range tickets[:2] {
		ticket.Watch(time.Unix(1_800_000_000, 0), time.Hour)
	}
	if epochs, _ := simulate(tickets); min(epochs[0], epochs[1]) < 2500 || slices.Max(epochs[2:]) > 30 {
		t.Errorf("the watched queries have %v epochs, and another one has %d", epochs[:2], slices.Max(epochs[2:]))
	}
}

// TestWatchWakesOnlyAtItsBeginning: otherwise a subscriber would take its query out of the allowance.
func TestWatchWakesOnlyAtItsBeginning(t *testing.T) {
	t.Parallel()
	ticket, now := NewAllowance(100).NewTicket(), time.Unix(1_800_000_000, 0)
	for _, c := range []struct {
		after time.Duration
		wakes bool
	}{{0, true}, {time.Second, false}, {10 * time.Second, false}, {time.Minute, true}} {
		ticket.Watch(now.Add(c.after), 10*time.Second)
		woken := false
		select {
		case <-ticket.Woken():
			woken = true
		default:
		}
		if woken != c.wakes {
			t.Errorf("after %v, the query is woken: %t", c.after, woken)
		}
	}
}
