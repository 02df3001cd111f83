package raftlog

import (
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
)

// groupCommit lets goroutines that wait for a sync share one: the first that finds none running syncs everything
// written so far, the others wait for a sync that covers their bytes.
type groupCommit struct {
	mu      sync.Mutex
	done    sync.Cond
	running bool
	waiting int // goroutines in syncTo
	last    int // goroutines in syncTo when the last sync ended
	err     error
	durable atomic.Uint64 // LSN up to which the log is synced; never falls
}

func (c *groupCommit) init() { c.done.L = &c.mu }

// advance records that the log is synced up to lsn.
func (c *groupCommit) advance(lsn uint64) {
	c.mu.Lock()
	if lsn > c.durable.Load() {
		c.durable.Store(lsn)
	}
	c.done.Broadcast()
	c.mu.Unlock()
}

// fail ends every present and later wait for unsynced bytes with err.
func (c *groupCommit) fail(err error) {
	c.mu.Lock()
	if c.err == nil {
		c.err = err
	}
	c.done.Broadcast()
	c.mu.Unlock()
}

// syncTo returns once everything below lsn is synced, or with the error that prevents it. sync syncs what has been
// written and returns the LSN up to which the log is synced then.
func (c *groupCommit) syncTo(lsn uint64, sync func() (uint64, error)) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.waiting++
	defer func() { c.waiting-- }()
	for c.durable.Load() < lsn {
		if c.err != nil {
			return c.err
		}
		if c.running {
			c.done.Wait()
			continue
		}
		c.running = true
		several := c.last > 1
		c.mu.Unlock()
		if several {
			// The goroutines that shared the last sync are about to write again. Without this pause every second sync
			// would cover one batch only.
			runtime.Gosched()
		}
		end, err := sync()
		c.mu.Lock()
		c.running, c.last = false, c.waiting
		if err == nil && end > c.durable.Load() {
			c.durable.Store(end)
		}
		if err != nil && c.err == nil {
			c.err = err
		}
		c.done.Broadcast()
	}
	return nil
}

// syncTo returns once everything below lsn is synced, or with the error that prevents it.
func (j *journal) syncTo(lsn uint64) error { return j.commit.syncTo(lsn, j.syncActive) }

// syncActive syncs the active segment. Earlier segments were synced before it was created.
func (j *journal) syncActive() (uint64, error) {
	j.mu.Lock()
	if j.failed != nil {
		defer j.mu.Unlock()
		return 0, j.failed
	}
	seg, end, pieces := j.active(), j.end().lsn(), j.pieces
	uncache := j.uncached && j.large
	seg.acquire()
	j.mu.Unlock()

	err := syncWith(seg, pieces)
	if err == nil && len(pieces) > 0 {
		j.mu.Lock()
		j.pieces = j.pieces[len(pieces):] // only one call runs at a time, and nothing else removes any
		j.mu.Unlock()
	}
	if err == nil && uncache {
		seg.uncache(int64(end - seg.base))
	}
	if cerr := seg.release(); err == nil && cerr != nil {
		err = fmt.Errorf("close raft log %s: %w", seg.name, cerr)
	}
	if err != nil {
		j.mu.Lock()
		defer j.mu.Unlock()
		err = j.fail(err)
	}
	return end, err
}

// syncWith syncs a segment, and waits for the pieces that its batches refer to.
func syncWith(seg *segment, pieces []*payloadSync) error {
	err := seg.sync()
	for i := 0; i < len(pieces) && err == nil; i++ {
		err = pieces[i].wait()
	}
	return err
}
