// Package input reads the source partitions of a job in batches, and chooses which partition to read next.
//
// It also decides where a new query starts, notices topics that have grown or been replaced, and records the read
// positions in checkpoints.
//
// The partitions of all topics of a plan are numbered consecutively, in the order of Sources.Readers. The methods of
// Sources and Scheduler identify a partition by that number, in a parameter called source. By contrast, Reader.Input
// identifies a whole input, by its index in Plan.Sources.
package input

import (
	"leat/log"
	"leat/log/bus"
)

// Topics is the part of the replicated log that partition readers need. See engine.Topics.
type Topics interface {
	Topic(name string) (bus.Topic, bool)
	Partition(topic string, p int32) (bus.Partition, error)
	Read(topic string, p int32, from log.Offset, maxBytes int, buf []byte) (log.Frames, error)
	OffsetAtTime(topic string, p int32, ms int64) (log.Offset, error)
}
