package kafka

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/log/bus"
)

// TestDeleteRecordsSparesReplays: while a query needs records to compute its state again, clients get an error that
// they retry, and nothing is deleted.
func TestDeleteRecordsSparesReplays(t *testing.T) {
	t.Parallel()
	var saved atomic.Bool
	g := newRigWithReplays(t, nil, func(context.Context, []string) map[bus.TopicPartition][]bus.OffsetRange {
		if saved.Load() {
			return nil
		}
		return map[bus.TopicPartition][]bus.OffsetRange{{Topic: "payroll"}: {{From: 1, To: 3}}}
	})
	c := g.dial(t, "boss")
	for range 3 {
		c.must(example(kmsg.Produce, 9, "payroll", ""))
	}
	deleteBefore := func(offset int64, timeoutMs int32, wantFirst int64, wantCodes ...int16) {
		t.Helper()
		q := example(kmsg.DeleteRecords, 2, "payroll", "").(*kmsg.DeleteRecordsRequest)
		q.Topics[0].Partitions[0].Offset, q.TimeoutMillis = offset, timeoutMs
		codes := errorCodes(c.must(q))
		p, err := g.config.Node.LatestPartition(t.Context(), "payroll", 0)
		if err != nil || int64(p.First) != wantFirst || !slices.Equal(codes, wantCodes) {
			t.Errorf("deleting before %d: codes %v, first offset %d, error %v", offset, codes, p.First, err)
		}
	}
	deleteBefore(-1, 1500, 0, kerr.NotEnoughReplicas.Code)
	deleteBefore(1, 30_000, 1)
	saved.Store(true)
	deleteBefore(-1, 30_000, 3)
}
