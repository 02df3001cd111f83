package statecopy

import (
	"context"
	"sync/atomic"

	"leat/dataflow/keyed"
	"leat/internal/fault"
	"leat/log"
	"leat/queries/node/localstore"
)

// hold is a copy as one job sees it. It implements engine.Copy.
type hold struct {
	copy *stateCopy
	// store is the one that Open or Advance has found. If the copy is built again, that happens in another store, so the
	// job never reads a copy that lacks what it has evicted.
	store atomic.Pointer[localstore.Store]
}

func (h *hold) Open(ctx context.Context) (next log.Offset, err error) {
	c := h.copy
	err = c.locked(ctx, func() error {
		if _, err := c.check(ctx, 0); err != nil || !c.position.hasEpoch() {
			return err
		}
		next = c.position.next
		h.use()
		return nil
	})
	return next, err
}

func (h *hold) use() {
	h.store.Store(new(h.copy.store))
	h.copy.used.Store(true)
}

func (h *hold) Advance(ctx context.Context, next log.Offset) error {
	c := h.copy
	c.used.Store(true)
	return c.locked(ctx, func() error {
		err := c.advance(ctx, next)
		if c.store != nil && c.store.Err() != nil { // a new store may work
			err = c.advance(ctx, next)
		}
		if err == nil {
			h.use()
		}
		return err
	})
}

func (h *hold) NewCursor() (keyed.Cursor, error) {
	store := h.store.Load()
	if store == nil || *store == nil {
		return nil, fault.New(fault.Unavailable, "not_ready", "there is no copy of the state on this node")
	}
	cursor, err := (*store).NewCursor(nil, nil)
	if err != nil {
		return nil, err
	}
	return cursor, nil
}

func (h *hold) Release() {
	cs := h.copy.all
	cs.mu.Lock()
	defer cs.mu.Unlock()
	h.copy.holds--
}
