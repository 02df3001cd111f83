package feeds

import (
	"context"
	"slices"
	"time"
)

// As many readers of a feed process records at the same time as there are slots: one for each processor. Without this
// limit, the readers would compete for processors with requests and commits. A reader that is ahead of the others waits
// longer for a slot: the closer readers are to each other, the longer they share chunks, and the sooner chunks can be
// removed.

// slotRequest is a reader that waits for a slot.
type slotRequest struct {
	order   int // the lowest one is granted first
	granted chan struct{}
	grants  int // feed.grants when the reader last looked
}

// maxOvertaken is how often each other reader may be served before one that is ahead.
const maxOvertaken = 16

// maxSlotTime is how long readers wait while no slot becomes free, so that slow queries do not hold up cheap ones.
const maxSlotTime = 100 * time.Millisecond

// AcquireSlot waits for a slot to process records of a chunk. It also returns when ctx ends. The caller always has
// to call ReleaseSlot.
func (r *Reader) AcquireSlot(ctx context.Context, c *Chunk) {
	request := r.requestSlot(c)
	if request == nil {
		return
	}
	for {
		var review <-chan time.Time
		if clock := r.cache.clock; clock != nil {
			review = clock.After(maxSlotTime)
		}
		select {
		case <-request.granted:
			return
		case <-ctx.Done():
		case <-review:
		}
		if r.stopWaiting(ctx, request) {
			return
		}
	}
}

// stopWaiting gives the reader an extra slot if ctx has ended or the queue stands still, and reports whether it did.
func (r *Reader) stopWaiting(ctx context.Context, request *slotRequest) bool {
	r.cache.mu.Lock()
	defer r.cache.mu.Unlock()
	f := r.feed
	at := slices.Index(f.waiting, request)
	if at < 0 || ctx.Err() == nil && f.grants != request.grants {
		request.grants = f.grants
		return false
	}
	f.waiting = slices.Delete(f.waiting, at, at+1)
	f.busySlots++
	return true
}

// requestSlot returns nil if there was a free slot, which the reader now has.
func (r *Reader) requestSlot(c *Chunk) *slotRequest {
	r.cache.mu.Lock()
	defer r.cache.mu.Unlock()
	f := r.feed
	f.requests++
	if f.busySlots < r.Slots {
		f.busySlots++
		return nil
	}
	lead := min(int(r.lead()/(c.next-c.from)), maxOvertaken)
	request := &slotRequest{order: f.requests + lead*len(f.readers), granted: make(chan struct{}), grants: f.grants}
	f.waiting = append(f.waiting, request)
	return request
}

// ReleaseSlot grants the slot of the reader to the next one.
func (r *Reader) ReleaseSlot() {
	r.cache.mu.Lock()
	defer r.cache.mu.Unlock()
	f := r.feed
	if f.busySlots--; f.busySlots >= r.Slots || len(f.waiting) == 0 {
		return
	}
	first := 0
	for i, request := range f.waiting {
		if request.order < f.waiting[first].order {
			first = i
		}
	}
	f.busySlots++
	f.grants++
	close(f.waiting[first].granted)
	f.waiting = slices.Delete(f.waiting, first, first+1)
}
