package split

import (
	"context"
	"time"

	"leat/internal/tick"
)

const (
	// pieceBytes is how much is read and proposed at a time. Writes of clients to the new shard wait for one piece.
	pieceBytes = 128 << 10
	// statePieceBytes is the same while partitions are fenced, when few round trips matter more.
	statePieceBytes = 1 << 20
	// maxFencedBytes is how much may remain to be copied at the fence.
	maxFencedBytes = 256 << 10
	// maxFastRounds is how often a copy tries to catch up at full speed. After that, clients wait at the fence.
	maxFastRounds = 8
)

// pace limits the rate of a copy. nil is no limit.
type pace struct {
	rate int64 // bytes per second
	last time.Time
}

// wait waits until the time for so many bytes has passed since the last call.
func (p *pace) wait(ctx context.Context, bytes int64) error {
	if p == nil {
		return context.Cause(ctx)
	}
	pause := time.Until(p.last.Add(time.Duration(bytes) * time.Second / time.Duration(p.rate)))
	_ = tick.Sleep(ctx, pause)
	p.last = time.Now()
	return context.Cause(ctx)
}

// follow repeats a round of copying until little remains for the next one. The rate is limited while each round takes
// at most half of what the last one did.
func (f *fill) follow(ctx context.Context, round func(context.Context, *pace) (copied int64, err error)) error {
	limit, last, fast := &pace{rate: f.CopyRate, last: time.Now()}, int64(0), 0
	for fast < maxFastRounds {
		copied, err := round(ctx, limit)
		if err != nil {
			return err
		}
		if copied <= maxFencedBytes {
			break
		}
		if limit == nil || last > 0 && copied > last/2 {
			limit, fast = nil, fast+1
		}
		last = copied
	}
	f.settle(ctx) // so that the other nodes have little left to apply at the fence
	return nil
}
