// Package eventtime advances a job's event time while its input partitions are idle, and computes the value of now().
//
// The watermark of a job is the minimum over its partitions, so a partition without records would hold it back. A
// Tracker gives such a partition an idle marker, which raises its watermark, in three cases:
//
//   - The partition has reached its "idle_timeout" (idle.go).
//   - The upstream query that writes the topic guarantees that no older rows will come (upstream.go).
//   - The event time is the append time, and the log time has advanced (logtime.go).
//
// A NowKeeper computes now(), the time up to which the job has read all changes of its sources.
package eventtime

import (
	"context"
	"time"

	"leat/log"
	"leat/log/bus"
)

// Topics is the subset of engine.Topics that this package needs to read records and log times.
type Topics interface {
	Topic(name string) (bus.Topic, bool)
	Partition(topic string, p int32) (bus.Partition, error)
	Read(topic string, p int32, from log.Offset, maxBytes int, buf []byte) (log.Frames, error)
	Quiet(ctx context.Context, topic string, p int32, spanMs int64) (leftMs int64, end log.Offset, err error)
	LogTimes(ctx context.Context, topic string, wantMs int64) ([]bus.PartitionTime, error)
}

// Clock is the node's clock. It schedules checks.
type Clock interface {
	Now() time.Time
	After(d time.Duration) <-chan time.Time
}
