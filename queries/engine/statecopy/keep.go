package statecopy

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"leat/internal/taskgroup"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/stored/checkpoint"
)

const (
	// reviewEvery is how often a node decides which copies it keeps.
	reviewEvery = 2 * time.Second
	// barrierTimeout limits the wait for a shard without a leader, and closeTimeout that for the disk at a shutdown.
	barrierTimeout = 5 * time.Second
	closeTimeout   = time.Second
	// A state gets a copy if its keys and values have largeBytes, or if it takes four times as much memory. It loses it
	// at a quarter of that. A job reads the log of a smaller state in a fraction of a second.
	largeBytes = 8 << 20
)

// keeper decides which copies a node keeps, and runs a follower for each. It is not safe for concurrent use.
type keeper struct {
	*Copies
	followers map[string]*taskgroup.Group // by ID
}

// Run keeps copies of the large states that this node has replicas of, and deletes other copies, until ctx ends. Then
// it closes all copies, so the jobs must have ended by then. It may be called once.
func (cs *Copies) Run(ctx context.Context) error {
	k := keeper{Copies: cs, followers: map[string]*taskgroup.Group{}}
	cs.config.Sleep(ctx, reviewEvery)
	cs.config.Repeat(ctx, reviewEvery, slog.LevelDebug, "queries: the local copies of state could not be reviewed",
		func() error { return k.review(ctx) })
	for _, follower := range k.followers {
		follower.Close()
	}
	cs.close(context.WithoutCancel(ctx))
	return nil
}

func (cs *Copies) close(ctx context.Context) {
	cs.mu.Lock()
	all := slices.Collect(maps.Values(cs.copies))
	cs.mu.Unlock()
	flushing, stop := context.WithTimeout(ctx, closeTimeout)
	defer stop()
	for _, c := range all {
		_ = c.locked(ctx, func() error { // ctx never ends
			if c.store != nil {
				_ = c.store.Flush(flushing) // otherwise the next start reads a little more of the log
			}
			c.close()
			return nil
		})
	}
}

// review starts and stops followers, and deletes copies.
func (k *keeper) review(ctx context.Context) error {
	jobs, unreadable := k.config.Jobs()
	names, err := k.config.Stores.Names()
	stored := map[string]bool{}
	for _, name := range names {
		if id, ok := strings.CutPrefix(name, storePrefix); ok {
			stored[id] = true
		}
	}
	ids := slices.Concat(slices.Collect(maps.Keys(jobs)), slices.Collect(maps.Keys(stored)), k.ids())
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		shard, listed := jobs[id]
		exists := stored[id] || k.followers[id] != nil
		wanted, failed := k.wants(id, shard, listed, exists)
		switch {
		case failed != nil:
		case wanted:
			k.follow(ctx, id, shard)
		case unreadable != nil && !listed:
		case exists:
			failed = k.deleteUnwanted(ctx, id, shard)
		case !listed:
			k.forget(id)
		}
		err = errors.Join(err, failed)
	}
	return errors.Join(err, unreadable)
}

func (cs *Copies) ids() []string {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return slices.Collect(maps.Keys(cs.copies))
}

// find returns a copy, or nil, and whether a job holds it.
func (cs *Copies) find(id string) (c *stateCopy, held bool) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	c = cs.copies[id]
	return c, c != nil && c.holds > 0
}

// forget drops the figures of a copy that has no files, unless a job holds it.
func (cs *Copies) forget(id string) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if c := cs.copies[id]; c != nil && c.holds == 0 && c.lock.TryAcquire(1) {
		c.close()
		delete(cs.copies, id)
	}
}

// wants reports whether this node should have a copy. listed says whether Config.Jobs has it, and exists whether it has
// one now.
func (k *keeper) wants(id string, shard uint64, listed, exists bool) (bool, error) {
	c, held := k.find(id)
	leads := listed && k.config.Leads(shard)
	if c != nil && !leads && !held {
		c.used.Store(false)
	}
	used := c != nil && c.used.Load()
	if used && held {
		return true, nil
	}
	topic := output.Keyed.Topic(id)
	if !listed || k.config.Keeps != nil && !k.config.Keeps(topic) {
		return false, nil
	}
	if p, err := k.config.Topics.Partition(topic, 0); !exists && (err != nil || p.Bytes < largeBytes/8) {
		return false, nil // most queries end here
	}
	saved, _, err := checkpoint.Load(k.config.Docs, shard, id)
	if err != nil || saved.Keyed == nil || saved.Completed {
		return false, err
	}
	state, least, spare := saved.Keyed, int64(largeBytes), int64(math.MaxInt64)
	if k.config.Spare != nil {
		spare = k.config.Spare()
	}
	if exists {
		least /= 4
	} else {
		spare -= 2 * state.EncodedBytes // compactions need space too
	}
	// A job that waits for space releases its copy between its attempts.
	needed := leads && (used || state.Partial)
	return (state.Partial || state.EncodedBytes > least || state.Bytes > 4*least || used) && (needed || spare > 0), nil
}

func (k *keeper) follow(ctx context.Context, id string, shard uint64) {
	k.mu.Lock()
	c := k.copyOf(id)
	k.mu.Unlock()
	c.shard.Store(shard)
	if k.followers[id] == nil {
		k.followers[id] = taskgroup.New(ctx)
		k.followers[id].Go((&follower{stateCopy: c}).run)
	}
}

// deleteUnwanted deletes a copy if it is still unwanted once this node knows all that has been committed. After a
// start it may not even know the query. shard is 0 if the query is not listed.
func (k *keeper) deleteUnwanted(ctx context.Context, id string, shard uint64) error {
	waiting, stop := context.WithTimeout(ctx, barrierTimeout)
	defer stop()
	if err := k.config.Topics.Barrier(waiting, cmp.Or(shard, bus.MetaShard)); err != nil {
		return err
	}
	jobs, err := k.config.Jobs()
	now, listed := jobs[id]
	if now != shard || err != nil && !listed {
		return err
	}
	if wanted, err := k.wants(id, shard, listed, true); wanted || err != nil {
		return err
	}
	if follower := k.followers[id]; follower != nil {
		follower.Close()
		delete(k.followers, id)
	}
	k.mu.Lock()
	c := k.copyOf(id)
	k.mu.Unlock()
	return c.locked(waiting, func() error {
		if _, held := k.find(id); held && c.used.Load() { // a job has begun to use it meanwhile
			return nil
		}
		return c.delete()
	})
}
