package tablewrite

import (
	"cmp"
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"leat/internal/fault"
	"leat/log/bus"
)

// Part is the write to one topic within a commit.
type Part struct {
	Topic     bus.Topic
	Statement Statement
}

// WriteAll is like Write for different topics. It stores the records of all parts or of none. Each part must have
// records.
func (w *Writer) WriteAll(ctx context.Context, parts []Part) error {
	if len(parts) == 1 {
		return w.Write(ctx, parts[0].Topic, parts[0].Statement)
	}
	g := make(group, len(parts))
	for i, p := range parts {
		g[i] = w.newWrite(p.Topic, p.Statement)
		g[i].alone, g[i].grouped = true, true
	}
	slices.SortFunc(g, func(a, b *write) int { return cmp.Compare(a.topic.ID, b.topic.ID) })
	return g.run(ctx, func(refusals int) error { return g.try(ctx, refusals < cheapAttempts) })
}

// try is like write.try. It takes the turns in the order of the group, so that two commits cannot wait for each other.
func (g group) try(ctx context.Context, optimistic bool) error {
	g.leaveTurns()
	for _, w := range g {
		if err := w.compute(ctx, nil); err != nil {
			return err
		}
		if _, err := w.takeTurn(ctx, nil); err != nil {
			return err
		}
	}
	if t, fits := g.asOneCommand(); fits && optimistic {
		if err := g[0].send(ctx, t); fault.KindOf(err) != fault.NotFound { // as in write.try
			return err
		}
	}
	return g.writeLocked(ctx)
}

// asOneCommand returns the command that stores all records. fits is false if they are too large, or in several shards.
func (g group) asOneCommand() (t bus.Txn, fits bool) {
	size := 0
	for i, w := range g {
		shard, shared := w.sharedShard(w.last.partitions())
		size += w.last.sizeBytes()
		if !shared || i > 0 && shard != t.Shard || size > appendBytes {
			return t, false
		}
		t.Shard = shard
		w.last.addTo(&t)
	}
	return t, true
}

// writeLocked is like write.writeLocked.
func (g group) writeLocked(ctx context.Context) error {
	topics, partitions := make([]bus.Topic, len(g)), make([][]int32, len(g))
	for i, w := range g {
		topics[i], partitions[i] = w.topic, w.last.partitions()
		if w.locksAll {
			partitions[i] = allPartitions(w.topic)
		}
	}
	locks, err := g[0].log.LockAll(ctx, topics, partitions)
	if err != nil {
		return err
	}
	defer locks[0].Abort()
	for i, w := range g {
		if !w.last.holdsAt(locks[i].Ends()) {
			if err := w.computeAt(ctx, locks[i].Ends()); err != nil {
				return err
			}
		}
	}
	appending, during := errgroup.WithContext(ctx)
	appending.SetLimit(parallelAppends)
	for i, w := range g {
		appending.Go(func() error { return w.appendAll(during, locks[i], w.last) })
	}
	if err := appending.Wait(); err != nil {
		return err
	}
	return locks[0].Commit(ctx)
}
