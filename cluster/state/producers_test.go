package state

import (
	"cmp"
	"slices"
	"testing"

	"leat/internal/testenv"
	"leat/log"
)

// TestEvictionOrder compares the index by age with sorting all producers. Replicas of different releases have to evict
// the same ones.
func TestEvictionOrder(t *testing.T) {
	t.Parallel()
	rng, s, id := testenv.Rand(t), New(), PartitionID{Topic: 1}
	Open{id}.Apply(s)
	for round := range 100 {
		for count := Producers - 1 + rng.IntN(4); s.Producers.all.Len() < count; {
			var txn TxnRef
			txn.Producer = rng.Int64N(2 * Producers)
			Produced{id, txn.Producer, 0, rng.Int64N(300), ProducedBatch{Count: 1, Base: log.Offset(rng.IntN(2))}}.Apply(s)
			if rng.IntN(10) == 0 {
				FenceProducer{id, txn.Producer, 1, rng.Int64N(300), 1}.Apply(s)
				BeginTxn{id, txn}.Apply(s)
			}
		}
		all, count, keepActive := slices.Collect(s.Producers.all.Scan), s.Producers.all.Len(), round%2 == 0
		all = slices.DeleteFunc(all, func(p Producer) bool { _, _, open := s.Partition(id).OpenTxn(p.ID); return open })
		byAge := slices.SortedStableFunc(slices.Values(all), func(a, b Producer) int {
			return cmp.Or(cmp.Compare(a.TimeMs, b.TimeMs), cmp.Compare(a.Batches[0].Base, b.Batches[0].Base))
		})
		s.logTimeMs = byAge[0].TimeMs + rng.Int64N(3) + []int64{ProducerRetriesMs, producerExpiresMs}[rng.IntN(2)]
		idle := func(i int) bool { return byAge[i].TimeMs < s.logTimeMs-ProducerRetriesMs }
		want := slices.DeleteFunc(all, func(p Producer) bool { return p.TimeMs >= s.logTimeMs-producerExpiresMs })
		switch {
		case len(want) > 0 || count < Producers:
		case keepActive && idle(1) && count > Producers:
			want = byAge[:2]
		case !keepActive || idle(0):
			want = byAge[:1]
		}
		got := s.ProducersToEvict(id, keepActive)
		if !slices.EqualFunc(got, want, func(f ForgetProducer, p Producer) bool { return f.ID == p.ID }) {
			t.Fatalf("round %d: of %d producers, %v are evicted; want %v", round, count, got, want)
		}
		for _, op := range got {
			op.Apply(s)
		}
	}
	(Drop{id.Topic}).Apply(s)
	if len(s.Producers.byAge) > 0 {
		t.Error("the index outlives its partition")
	}
}
