package transport

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// slotTime is the period of time in which arriving requests share a context.
const slotTime = 100 * time.Millisecond

// deadlines returns contexts with a timeout. All requests that arrive in the same slot share one context and its timer,
// so the timeout is up to slotTime longer. The zero value is ready for use. It is safe for concurrent use.
type deadlines struct {
	current atomic.Pointer[slot]
	mu      sync.Mutex
}

// slot is the context of the requests that arrive within one slotTime.
type slot struct {
	ctx  context.Context
	stop context.CancelFunc // not called: ctx ends with its timeout
}

// after returns a context that ends with base or after the timeout, at most slotTime later.
// The timeout has to be the same in every call.
func (d *deadlines) after(base context.Context, timeout time.Duration) context.Context {
	if s := d.current.Load(); s != nil {
		return s.ctx
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.current.Load()
	if s == nil {
		s = new(slot)
		s.ctx, s.stop = context.WithTimeout(base, timeout+slotTime)
		d.current.Store(s)
		time.AfterFunc(slotTime, func() { d.current.CompareAndSwap(s, nil) })
	}
	return s.ctx
}
