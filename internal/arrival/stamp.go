// Package arrival records when a request arrived, whether its client still waits, and when the process was frozen. With
// these, a node can refuse a write that its client may have given up, and that would overwrite newer data.
package arrival

import (
	"context"
	"math"
	"time"
)

// Stamp says when a request arrived, and on which raft term its writes depend.
type Stamp struct {
	At time.Time
	// Shard is the shard whose leader and term must not change after At. It is 0 if there is none, or EachShard.
	Shard uint64
	// Client is nil if the writes are carried out even after the client has left.
	Client Client
	// Burst is the number of requests that were read at once, including this one, or 0. Their writes should share a
	// raft entry.
	Burst int
}

// EachShard stands for the shard to which a write goes.
const EachShard = math.MaxUint64

type stampKey struct{}

// NewContext returns a context for the writes of a request. The stamp must not change once they have begun.
func NewContext(ctx context.Context, s *Stamp) context.Context {
	return context.WithValue(ctx, stampKey{}, s)
}

// WithoutStamp returns a context for writes that are carried out even if their request is stale.
func WithoutStamp(ctx context.Context) context.Context { return NewContext(ctx, nil) }

// FromContext returns the stamp of a request, or nil if the context does not belong to one.
func FromContext(ctx context.Context) *Stamp {
	s, _ := ctx.Value(stampKey{}).(*Stamp)
	return s
}
