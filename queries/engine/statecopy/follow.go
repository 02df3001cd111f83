package statecopy

import (
	"context"
	"log/slog"
	"time"

	"leat/log"
	"leat/log/bus"
	"leat/queries/node/localstore"
	"leat/queries/node/supervisor"
	"leat/queries/stored/checkpoint"
)

// Each write of a copy leads to compactions whose cost hardly depends on its size, while a job reads a few megabytes of
// the log at its start in no time. So a follower waits until there is enough to write.
const (
	// followEvery is how often a follower looks at its log.
	followEvery = 250 * time.Millisecond
	// quietBytes is the lag that is worth a write when the log has not grown for quietTime.
	quietBytes = 4 << 20
	quietTime  = time.Second
	// maxDelay is the time after which any lag is.
	maxDelay = 30 * time.Second
	// A copy is shrunk if its files take shrinkFactor times as much as its entries would in memory, and shrinkBytes more.
	shrinkFactor = 4
	shrinkBytes  = 1 << 20
	// shrinkEvery is the least time between two attempts.
	shrinkEvery = 10 * time.Second
)

// follower advances a copy in the background.
type follower struct {
	*stateCopy
	seen     log.Offset // the end of the log at the last look
	grown    time.Time  // when it was last seen to have changed
	from     log.Offset // where the copy was at the last look
	goal     log.Offset // it is written until it is there, however little that is
	written  time.Time  // when the copy was last written, or seen without lag
	measured time.Time  // when the figures were last updated
	shrunk   log.Offset // checkpoint.KeyedProgress.Begin when the copy was last shrunk
	shrunkAt time.Time
}

func (f *follower) run(ctx context.Context) {
	node := f.all.config.Node
	node.Logger = node.Logger.With("id", f.id)
	node.Repeat(ctx, followEvery, slog.LevelDebug, "queries: a local copy of state could not be advanced", func() error {
		err := f.catchUp(ctx)
		if err == nil {
			err = f.shrink(ctx)
		}
		if err != nil {
			node.Sleep(ctx, supervisor.MaxBackoff)
		}
		return err
	})
}

// catchUp writes as long as that is due. A job can use the copy between the steps.
func (f *follower) catchUp(ctx context.Context) (err error) {
	defer f.all.config.Recover("the local copy of a state", &err)
	for applied := true; applied && err == nil; {
		err = f.locked(ctx, func() error {
			applied = false
			p, err := f.check(ctx, 0)
			if err != nil {
				return err
			}
			if due, err := f.isDue(p); err != nil || !due {
				return err
			}
			applied, err = f.step(ctx, p, p.Next)
			return err
		})
	}
	return err
}

// shrink frees the disk space of a copy whose state has become far smaller, as when a large window has closed.
func (f *follower) shrink(ctx context.Context) (err error) {
	defer f.all.config.Recover("the local copy of a state", &err)
	size, now := f.diskBytes.Load(), f.all.config.Clock.Now()
	if size < shrinkBytes || now.Sub(f.shrunkAt) < shrinkEvery {
		return nil
	}
	saved, _, err := checkpoint.Load(f.all.config.Docs, f.shard.Load(), f.id)
	if err != nil || saved.Keyed == nil || saved.Keyed.Begin == f.shrunk ||
		size < shrinkFactor*saved.Keyed.Bytes+shrinkBytes {
		return err
	}
	f.shrunkAt = now
	var store localstore.Store
	err = f.locked(ctx, func() error {
		p, err := f.check(ctx, 0)
		for applied := true; err == nil && applied && f.store != nil && f.position.next < p.Next; {
			applied, err = f.step(ctx, p, p.Next)
		}
		store = f.store
		return err
	})
	if err != nil || store == nil {
		return err
	}
	if err := store.Shrink(ctx); err != nil { // without the lock, so that a job can go on
		return err
	}
	f.shrunk = saved.Keyed.Begin
	return nil
}

// isDue reports whether the copy should be written now.
func (f *follower) isDue(p bus.Partition) (bool, error) {
	now := f.all.config.Clock.Now()
	if p.Next != f.seen {
		f.seen, f.grown = p.Next, now
	}
	from, quiet := max(f.position.next, p.First), now.Sub(f.grown)
	if now.Sub(f.measured) >= reviewEvery {
		f.measure(p)
		f.measured = now
	}
	if from != f.from || from >= p.Next {
		f.from, f.written = from, now
	}
	if from >= p.Next {
		return false, nil
	}
	saved, _, err := checkpoint.Load(f.all.config.Docs, f.shard.Load(), f.id)
	state := saved.Keyed
	if err != nil || state == nil || state.Begin < from { // the records belong to no epoch, or not yet
		return false, err
	}
	if state.Backlog && quiet < 5*quietTime { // the flag stays set if the query is paused
		return false, nil
	}
	lag := int64(float64(state.LogBytes) * float64(p.Next-from) / float64(p.Next-p.First))
	if lag >= quietBytes && quiet >= quietTime || now.Sub(f.written) >= maxDelay {
		f.goal = state.Begin + 1
	}
	return from < f.goal || lag >= int64(f.all.runBytes/2), nil
}
