package oracle

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"

	"leat/dataflow/keyed"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/output"
	"leat/queries/querytest/fakebus"
	"leat/queries/stored/checkpoint"
	"leat/queries/stored/keyedlog"
)

// keyedSchedule is the part of a schedule that decides where keyed state is kept.
type keyedSchedule struct {
	copies    bool    // jobs have a local copy of the keyed log
	following float64 // chance that the copy catches up with the log before a job opens a cursor
	losing    float64 // chance that it is discarded at that moment
}

// maxLosses is how often the copy of a running job is discarded at most. Each time costs a job.
const maxLosses = 5

func (s *schedule) chooseKeyed(seed uint64) {
	g := newGenerator(seed, 44, leaves{})
	if s.keyed.copies = g.chance(0.7); s.keyed.copies {
		s.keyed.following, s.keyed.losing = pick(g, 0, 0.1, 1), pick(g, 0, 0, 0.05)
		s.options.KeyedMemory = pick[int64](g, 1, 1, 500, 3000, 0)
	}
}

func (s *schedule) String() string { return fmt.Sprintf("%+v %+v", s.options, s.keyed) }

// keyedRun has the local copies of a run. Two nodes take turns in running the query, and a third one runs its rival.
type keyedRun struct {
	copies [3]*fakebus.Copy
	losses atomic.Int64
	// spilled says that a dataflow.Spiller has had state in the keyed store.
	spilled atomic.Bool
}

// spilledMark is the key of the record in the state log that says so.
const spilledMark = "\xfe\x02"

// noteSpilled looks for spilledMark in a transaction. The log itself may be trimmed before the job ends.
func (k *keyedRun) noteSpilled(t bus.Txn) {
	for _, a := range t.Appends {
		if a.Topic != output.State.Topic(queryID) {
			continue
		}
		cursor := a.Block.Records(0, 0)
		for r, ok := cursor.Next(); ok; r, ok = cursor.Next() {
			if string(r.Key) == spilledMark {
				k.spilled.Store(true)
			}
		}
	}
}

// configureKeyed sets what job number n does with keyed state. Rivals have negative numbers.
func (e *caseRun) configureKeyed(c *engine.Config, n int) {
	s, k := e.s.keyed, &e.keyed
	if !s.copies {
		return
	}
	random := rand.New(rand.NewPCG(e.c.Seed, uint64(n)+44))
	node := random.IntN(2)
	if n < 0 {
		node = 2
	}
	if k.copies[node] == nil {
		k.copies[node] = &fakebus.Copy{Bus: e.Bus, ID: queryID}
	}
	local := &unsteadyCopy{Copy: k.copies[node], schedule: s, losses: &k.losses, random: random}
	switch random.IntN(4) { // what has become of the copy since its node last ran the query
	case 0:
		local.Discard()
	case 1:
		local.follow(random.Float64())
	case 2:
		local.follow(1)
	}
	c.HoldCopy = func() engine.Copy { return local }
}

// unsteadyCopy is a local copy that follows the log by itself, and is sometimes lost. If a rival has taken the query
// over, the copy gets ahead of its job.
type unsteadyCopy struct {
	*fakebus.Copy
	schedule keyedSchedule
	losses   *atomic.Int64

	mu     sync.Mutex
	random *rand.Rand
}

// follow advances the copy to the last epoch in the given part of the log. Like a follower, it leaves the copy as it is
// if the log does not exist or is trimmed meanwhile.
func (c *unsteadyCopy) follow(part float64) {
	p, err := c.Bus.Partition(output.Keyed.Topic(c.ID), 0)
	if err != nil {
		return
	}
	ctx, reader := context.Background(), keyedlog.Reader{Topics: c.Bus, ID: c.ID}
	from, _ := c.Open(ctx)
	last, err := reader.Last(ctx, max(from, p.First), p.First+log.Offset(part*float64(p.Next-p.First)))
	if err == nil && last.Next > 0 {
		_ = c.Advance(ctx, last.Next)
	}
}

// NewCursor implements keyed.Disk.
func (c *unsteadyCopy) NewCursor() (keyed.Cursor, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.random.Float64() < c.schedule.losing && c.losses.Add(1) <= maxLosses:
		c.Discard()
	case c.random.Float64() < c.schedule.following:
		c.follow(1)
	}
	return c.Copy.NewCursor()
}

// keyedEvents says what has happened to the keyed state of a run.
type keyedEvents struct{ missed, trimmed, lost, spilled bool }

func (e *caseRun) keyedEvents() (keyedEvents, error) {
	saved, _, err := checkpoint.Load(e.Bus, fakebus.DataShard, queryID)
	if err != nil || saved.Keyed == nil {
		return keyedEvents{}, err
	}
	return keyedEvents{
		missed: saved.Keyed.Misses > 0, trimmed: saved.Keyed.From > 0, lost: e.keyed.losses.Load() > 0,
		spilled: e.keyed.spilled.Load(),
	}, nil
}

// keyedTally counts the runs in which each of the keyedEvents has happened. It is safe for concurrent use.
type keyedTally struct{ missed, trimmed, lost, spilled atomic.Uint64 }

func (k *keyedTally) add(got keyedEvents) {
	for count, happened := range map[*atomic.Uint64]bool{
		&k.missed: got.missed, &k.trimmed: got.trimmed, &k.lost: got.lost, &k.spilled: got.spilled,
	} {
		if happened {
			count.Add(1)
		}
	}
}

// check fails if all is set and one of the events has never happened.
func (k *keyedTally) check(t *testing.T, all bool) {
	t.Helper()
	missed, trimmed, lost := k.missed.Load(), k.trimmed.Load(), k.lost.Load()
	t.Logf("keyed state was read from disk in %d cases, trimmed in %d, and its copy was lost in %d",
		missed, trimmed, lost)
	if all && min(missed, trimmed, lost) == 0 {
		t.Error("that is too few")
	}
}

// checkSpilled fails if all is set and no operator has spilled. It is for tests of queries over streams.
func (k *keyedTally) checkSpilled(t *testing.T, all bool) {
	t.Helper()
	t.Logf("an operator has spilled in %d cases", k.spilled.Load())
	if all && k.spilled.Load() == 0 {
		t.Error("that is too few")
	}
}
