// Package state saves and restores the state of a job's operators, and keeps it within its limits.
//
// State is saved in two logs: keyed state in the keyed log, and all other state in the state log. Each epoch appends
// the entries that have changed. When memory is short, keyed entries are evicted, and read from a local copy of the
// keyed log on disk.
package state

import (
	"context"

	"leat/dataflow/keyed"
	"leat/log"
	"leat/log/bus"
)

// Topics is the subset of engine.Topics that is needed to read the state log and the keyed log.
type Topics interface {
	Partition(topic string, p int32) (bus.Partition, error)
	Read(topic string, p int32, from log.Offset, maxBytes int, buf []byte) (log.Frames, error)
}

// Copy is the local copy of the keyed log. engine.Copy explains its methods.
type Copy interface {
	keyed.Disk
	Open(ctx context.Context) (log.Offset, error)
	Advance(ctx context.Context, next log.Offset) error
	Release()
}
