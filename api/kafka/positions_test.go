package kafka

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestPositionWithoutEpoch(t *testing.T) {
	t.Parallel()
	t.Run("by name", func(t *testing.T) { testPositionWithoutEpoch(t, 11) })
	t.Run("by ID", func(t *testing.T) { testPositionWithoutEpoch(t, fetchTopicIDs) })
}

func testPositionWithoutEpoch(t *testing.T, version int16) {
	g := newRig(t, nil)
	from := func(offset int64) *kmsg.FetchRequest {
		q := fetchOf(version, g.dial(t, "boss").topicID("payroll"), noEpoch)
		q.Topics[0].Partitions[0].FetchOffset = offset
		return q
	}
	g.recreate(t, "payroll")
	repeats, continues, seeks, resets := g.dial(t, "boss"), g.dial(t, "boss"), g.dial(t, "boss"), g.dial(t, "boss")
	for _, c := range []wire{repeats, repeats, continues, seeks, resets} {
		c.wants("the first topic", from(4))
	}
	g.recreate(t, "payroll")
	repeats.wants("the same offset", from(4), kerr.OffsetOutOfRange.Code)
	repeats.wants("a client that insists", from(4))
	continues.wants("the old end", from(8), kerr.OffsetOutOfRange.Code)
	seeks.wants("another offset", from(5))
	resets.wants("a lookup", example(kmsg.ListOffsets, 4, "payroll", ""))
	resets.wants("the new end", from(8))
}
