package supervisor

import (
	"context"
	"log/slog"
	"time"

	"leat/internal/fault"
	"leat/log/bus"
)

// Leaders knows which shards this node leads.
type Leaders interface {
	Leads(shard uint64) bool
	// HasLeader reports whether this node knows a leader of the shard.
	HasLeader(shard uint64) bool
	// LeadersChanged returns a channel that is closed when the result of Leads may change.
	LeadersChanged() <-chan struct{}
}

// Node is what background work needs to know about the node that it runs on.
type Node struct {
	Leaders Leaders // nil if the node leads all shards
	Clock   bus.Clock
	Logger  *slog.Logger
}

// Leads reports whether this node leads a shard.
func (n Node) Leads(shard uint64) bool { return n.Leaders == nil || n.Leaders.Leads(shard) }

// HasLeader reports whether this node knows a leader of a shard.
func (n Node) HasLeader(shard uint64) bool { return n.Leaders == nil || n.Leaders.HasLeader(shard) }

// LeadersChanged returns a channel that is closed when the result of Leads may change.
func (n Node) LeadersChanged() <-chan struct{} {
	if n.Leaders == nil {
		return nil
	}
	return n.Leaders.LeadersChanged()
}

// Sleep waits for a duration. It returns false if ctx ends first.
func (n Node) Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-n.Clock.After(d):
		return true
	}
}

// Repeat calls round at once, and again at most an interval after each call, until ctx ends. It logs the error of a
// round with the message, unless the previous round has failed too, so that a lasting error does not flood the log.
func (n Node) Repeat(ctx context.Context, every time.Duration, level slog.Level, message string, round func() error) {
	for failing := false; ctx.Err() == nil; n.Sleep(ctx, sharedPause(n.Clock.Now(), every)) {
		err := round()
		if err != nil && !failing && ctx.Err() == nil {
			n.Logger.Log(ctx, level, message, "err", err)
		}
		failing = err != nil
	}
}

// sharedPause shortens a pause by at most an eighth, so that it ends together with others of the same length. Waking an
// idle process costs more than most rounds do, and there may be a loop for each of a thousand queries.
func sharedPause(now time.Time, pause time.Duration) time.Duration {
	return now.Add(pause).Truncate(pause / 8).Sub(now)
}

// Recover has to be deferred. It stops a panic, logs it with its stack, and sets *err to an Internal fault. name
// describes the work in both, for example `query "totals"`.
func (n Node) Recover(name string, err *error) {
	if cause := recover(); fault.LogPanic(n.Logger, name, cause) {
		*err = fault.New(fault.Internal, "internal", "%s: %v", name, cause)
	}
}
