package browse

import (
	"context"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/querytest"
)

// slowTopics delays the reading of each partition by a second, like a wait for memory.
type slowTopics struct{ bus.Topics }

func (s slowTopics) Partition(topic string, partition int32) (bus.Partition, error) {
	time.Sleep(time.Second)
	return s.Topics.Partition(topic, partition)
}

func TestBrowseReportsItsDeadline(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := &Browser{Topics: slowTopics{querytest.Bus(t, []string{`{"a":1}`}, []string{`{"a":2}`})}}
		for records, want := range []struct {
			code     string
			warnings int
		}{{"overloaded", 0}, {"", 1}, {"", 0}} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Duration(records)*time.Second+time.Second/2)
			got, err := m.Browse(ctx, Request{Topic: "in", Partition: -1, Since: math.MinInt64, Limit: 10})
			cancel()
			if fault.CodeOf(err) != want.code || len(got.Records) != records || len(got.Warnings) != want.warnings {
				t.Errorf("with time for %d records: %+v, %v", records, got, err)
			}
		}
	})
}
