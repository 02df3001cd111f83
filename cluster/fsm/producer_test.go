package fsm

import (
	"testing"

	"leat/cluster/internal/wire"
	"leat/cluster/proposal"
	"leat/cluster/state"
	"leat/log"
)

// TestProducer stores each batch of an idempotent producer once and in order, whatever it repeats or skips.
func TestProducer(t *testing.T) {
	t.Parallel()
	id := state.PartitionID{Topic: 1}
	s := state.New()
	state.Open{ID: id}.Apply(s)
	a := &applier{store: &Store{state: s}}
	next := log.Offset(0)
	for i, c := range []struct {
		producer proposal.Producer
		count    int
		want     proposal.Code
		first    log.Offset // of the first copy, -1 = it is new
	}{
		{proposal.Producer{ID: 7, Sequence: 3}, 1, proposal.UnknownProducer, -1},
		{proposal.Producer{ID: 7}, 3, proposal.OK, -1},
		{proposal.Producer{ID: 7}, 3, proposal.OK, 0},
		{proposal.Producer{ID: 7, Sequence: 5}, 1, proposal.OutOfOrder, -1},
		{proposal.Producer{ID: 7, Sequence: 3}, 2, proposal.OK, -1},
		{proposal.Producer{ID: 8}, 1, proposal.OK, -1},
		{proposal.Producer{ID: 7, Sequence: 5}, 1, proposal.OK, -1},
		{proposal.Producer{ID: 7, Sequence: 3}, 2, proposal.OK, 3},
		{proposal.Producer{ID: 7, Epoch: 1, Sequence: 6}, 1, proposal.OutOfOrder, -1},
		{proposal.Producer{ID: 7, Epoch: 1}, 1, proposal.OK, -1},
		{proposal.Producer{ID: 7, Sequence: 6}, 1, proposal.FencedProducer, -1},
		{proposal.Producer{ID: 7, Epoch: 1, Sequence: 9, Resumes: true}, 1, proposal.OutOfOrder, -1},
		{proposal.Producer{ID: 9, Sequence: 9, Resumes: true}, 1, proposal.OK, -1},
		{proposal.Producer{ID: 9, Sequence: 9, Resumes: true}, 1, proposal.OK, 8},
		{proposal.Producer{ID: 9, Sequence: 10}, 1, proposal.OK, -1},
	} {
		command := &proposal.Append{Partition: id, Producer: &c.producer, Block: log.Block{Count: c.count}}
		code, body, appends := a.checkProducer(command)
		first := log.Offset(-1)
		if code == proposal.OK && !appends {
			first = log.Offset((&wire.Reader{Rest: body}).Uint())
		}
		if code != c.want || first != c.first {
			t.Errorf("batch %d: code %d, first copy %d; want %d, %d", i, code, first, c.want, c.first)
		}
		if appends {
			a.rememberBatch(command, next)
			next += log.Offset(c.count)
		}
	}
}

// TestForgottenProducers bounds the producers of a partition, and keeps those that may still repeat a batch.
func TestForgottenProducers(t *testing.T) {
	t.Parallel()
	const later = state.ProducerRetriesMs + 1
	type burst struct{ producers, atMs int }
	for name, c := range map[string]struct {
		legacy bool
		bursts []burst
		want   int // the last so many are remembered
	}{
		"the old command":     {true, []burst{{state.Producers + 10, 0}}, state.Producers},
		"active producers":    {false, []burst{{state.Producers + 10, 0}}, state.Producers + 10},
		"too many active":     {false, []burst{{state.ActiveProducers + 10, 0}}, state.ActiveProducers},
		"quiet producers":     {false, []burst{{state.Producers, 0}, {10, later}}, state.Producers},
		"after a burst":       {false, []burst{{state.Producers + 100, 0}, {30, later}}, state.Producers + 70},
		"long after a burst":  {false, []burst{{state.Producers + 100, 0}, {300, later}}, state.Producers},
		"silent for ten days": {false, []burst{{20, 0}, {3, 10 * 24 * 3600 * 1000}}, 3},
	} {
		id, s, count := state.PartitionID{Topic: 1}, state.New(), 0
		state.Open{ID: id}.Apply(s)
		a := &applier{store: &Store{state: s}}
		producerID := func(i int) int64 { return int64(i) * 7919 % 100_003 } // distinct, and not in the order of time
		for _, b := range c.bursts {
			state.Clock{TimeMs: int64(b.atMs)}.Apply(s)
			for range b.producers {
				p := &proposal.Producer{ID: producerID(count), Legacy: c.legacy}
				a.rememberBatch(&proposal.Append{Partition: id, Producer: p, Block: log.Block{Count: 1}}, log.Offset(count))
				count++
			}
		}
		for i := range count {
			if _, known := s.Producers.Find(id, producerID(i)); known != (i >= count-c.want) {
				t.Errorf("%s: producer %d of %d is remembered: %t", name, i, count, known)
				break
			}
		}
	}
}
