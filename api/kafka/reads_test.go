package kafka

import (
	"context"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"leat/internal/fault"
)

// TestReadCode gives consumers only codes that they handle. Java's client throws an exception for NOT_ENOUGH_REPLICAS
// and REQUEST_TIMED_OUT in the answer to Fetch.
func TestReadCode(t *testing.T) {
	t.Parallel()
	for err, want := range map[error]error{
		nil:          nil,
		errNoLeader:  kerr.NotLeaderForPartition,
		errNotLeader: kerr.NotLeaderForPartition,
		fault.New(fault.Unavailable, "partition_closed", "moved"): kerr.NotLeaderForPartition,
		fault.New(fault.Timeout, "unknown_outcome", "late"):       kerr.NotLeaderForPartition,
		fault.New(fault.Exhausted, "busy", "no memory"):           kerr.NotLeaderForPartition,
		fmt.Errorf("confirm: %w", context.DeadlineExceeded):       kerr.NotLeaderForPartition,
		fault.New(fault.OutOfRange, "offset_out_of_range", "old"): kerr.OffsetOutOfRange,
		fault.New(fault.NotFound, "unknown_topic", "gone"):        kerr.UnknownTopicOrPartition,
		fault.New(fault.Corrupt, "corrupt_record", "damaged"):     kerr.KafkaStorageError,
	} {
		if got := kerr.ErrorForCode(readCode(err)); got != want {
			t.Errorf("%v: %v, want %v", err, got, want)
		}
	}
}
