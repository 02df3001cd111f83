package statecopy

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"leat/dataflow/keyed"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/node/localstore"
	"leat/queries/output"
	"leat/queries/stored/keyedlog"
)

// storePrefix is followed by the ID in the name of a store.
const storePrefix = "state-"

// stateCopy is the copy of one version of a query. It may have no files.
type stateCopy struct {
	all       *Copies
	id, topic string
	shard     atomic.Uint64 // of the query, for the follower
	holds     int           // jobs that hold it; guarded by all.mu
	used      atomic.Bool   // a job has needed it since this node became the leader

	diskBytes, lag, rebuilds atomic.Int64 // see Figures

	lock     *semaphore.Weighted // guards the rest
	store    localstore.Store    // nil if it is not open; otherwise it has been checked against the log
	position position
}

func newCopy(all *Copies, id string) *stateCopy {
	return &stateCopy{all: all, id: id, topic: output.Keyed.Topic(id), lock: semaphore.NewWeighted(1)}
}

func (c *stateCopy) name() string { return storePrefix + c.id }

// locked calls f with the lock. All other methods need it.
func (c *stateCopy) locked(ctx context.Context, f func() error) error {
	if c.lock.Acquire(ctx, 1) != nil {
		return context.Cause(ctx)
	}
	defer c.lock.Release(1)
	err := f()
	if kind := fault.KindOf(err); kind == fault.OutOfRange || kind == fault.NotFound {
		// The log has been trimmed or deleted meanwhile. In a job these kinds would be taken to be about a source.
		return fault.New(fault.Unavailable, "not_ready", "%v", err)
	}
	return err
}

// partition returns the status of the log. If it ends before an offset, it first waits for what has been committed.
func (c *stateCopy) partition(ctx context.Context, atLeast log.Offset) (bus.Partition, error) {
	topics := c.all.config.Topics
	p, err := topics.Partition(c.topic, 0)
	if err == nil && p.Next < atLeast {
		if err = topics.Barrier(ctx, p.Shard, c.topic); err == nil {
			p, err = topics.Partition(c.topic, 0)
		}
	}
	if err != nil {
		return p, fmt.Errorf("look at the log of the keyed state: %w", err)
	}
	return p, nil
}

// check opens the store if there is one, and discards it if it cannot follow the log. It returns the status of the log
// as partition does.
func (c *stateCopy) check(ctx context.Context, atLeast log.Offset) (bus.Partition, error) {
	exists := c.all.config.Stores.Has(c.name())
	if c.store == nil && exists {
		if err := c.reopen(ctx); err != nil {
			return bus.Partition{}, err
		}
	}
	p, err := c.partition(ctx, atLeast)
	switch {
	case err != nil || c.store == nil:
	case c.store.Err() != nil:
		err = c.discard(c.store.Err())
	case !exists:
		err = c.discard(errors.New("its files have been deleted"))
	case c.position.next < p.First:
		err = c.discard(errors.New("it needs records that have been trimmed"))
	}
	return p, err
}

func (c *stateCopy) open() (localstore.Store, error) {
	return c.all.config.Stores.Open(c.name(), storeOptions())
}

// storeOptions describes the store of a copy. Package keyed has its own filter for absent keys.
func storeOptions() localstore.Options {
	return localstore.Options{Format: "state.1", PrefixLen: keyed.PrefixLen, FewBatches: true, FewAbsent: true}
}

// reopen opens a store that an earlier process has left, or discards it if the log does not have its last epoch.
func (c *stateCopy) reopen(ctx context.Context) error {
	store, err := c.open()
	if err != nil {
		return err
	}
	at, matches := decodePosition(store.Position()), false
	p, err := c.partition(ctx, at.next)
	// If the epoch ends at the first offset, it cannot be checked. Then the copy has to read the whole log anyway.
	if err == nil && p.First < at.next && at.next <= p.Next {
		matches, err = at.isIn(ctx, c.all.config.Topics, c.id)
	}
	if matches {
		c.store, c.position = store, at
		c.measure(p)
		return nil
	}
	store.Close()
	if err != nil {
		return err
	}
	return c.discard(errors.New("it is incomplete, or the log does not have its last epoch"))
}

// discard deletes a copy that has to be built again.
func (c *stateCopy) discard(reason error) error {
	c.rebuilds.Add(1)
	c.all.config.Logger.Info("queries: the local copy of a state is built again", "id", c.id, "reason", reason)
	return c.delete()
}

// delete deletes the files. The cursors of a job fail from then on.
func (c *stateCopy) delete() error {
	c.close()
	c.diskBytes.Store(0)
	c.lag.Store(0)
	return c.all.config.Stores.Delete(c.name())
}

func (c *stateCopy) close() {
	if c.store != nil {
		c.store.Close()
	}
	c.store, c.position = nil, position{}
}

// measure updates the figures.
func (c *stateCopy) measure(p bus.Partition) {
	c.diskBytes.Store(c.all.config.Stores.DiskBytes(c.name()))
	c.lag.Store(int64(max(0, p.Next-max(c.position.next, p.First))))
}

// advance applies epochs until the copy has the one that ends at an offset.
func (c *stateCopy) advance(ctx context.Context, next log.Offset) error {
	for {
		p, err := c.check(ctx, next)
		if err != nil || c.store != nil && c.position.next >= next {
			return err
		}
		if p.Next < next {
			return fault.New(fault.Unavailable, "not_ready", "the log of the keyed state has not reached offset %d", next)
		}
		applied, err := c.step(ctx, p, next)
		if err != nil {
			return err
		}
		if !applied && c.position.next < next {
			return fault.New(fault.Unavailable, "not_ready", "no epoch of the keyed state ends at offset %d", next)
		}
	}
}

// step applies as many of the epochs before an offset as fill about one run, and reports whether there were any. It
// creates the store if necessary. p is the result of check.
func (c *stateCopy) step(ctx context.Context, p bus.Partition, to log.Offset) (applied bool, err error) {
	cs := c.all
	if c.store == nil {
		if c.store, err = c.open(); err != nil {
			return false, err
		}
		c.position = position{next: p.First}
	}
	if cs.writers.Acquire(ctx, 1) != nil {
		return false, context.Cause(ctx)
	}
	defer cs.writers.Release(1)
	limit := cs.runLimit()
	cs.config.Memory.Add(int64(limit))
	defer cs.config.Memory.Release(int64(limit))
	r := cs.runs.Get().(*run)
	if cap(r.text) > 2*limit {
		r.text = nil
	}
	defer cs.runs.Put(r)
	defer r.reset()
	defer c.measure(p)

	// Half a run is left for the index and for the rest of the last epoch. If that is not enough, the entries so far are
	// written with the old position. They are then applied again after a crash, which does no harm.
	reader := keyedlog.Reader{Topics: cs.config.Topics, ID: c.id}
	last, err := reader.Replay(ctx, c.position.next, to, int64(limit/2), func(key, value []byte, gone bool) error {
		if !r.reserve(len(key)+len(value), limit) {
			if err := r.write(ctx, c.store, c.position); err != nil {
				return err
			}
			r.reset()
		}
		r.add(key, value, gone)
		if r.bytes() < limit {
			return nil
		}
		defer r.reset()
		return r.write(ctx, c.store, c.position)
	})
	if err != nil || last.Next == 0 {
		return false, err
	}
	at := positionAfter(last)
	if err := r.write(ctx, c.store, at); err != nil {
		return false, err
	}
	c.position = at
	return true, nil
}
