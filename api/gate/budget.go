package gate

import (
	"context"
	"sync"
	"time"

	"leat/internal/fault"
	"leat/internal/memory"
)

const (
	// maxAccountBytes is the most that one request may hold, and the size of a budget that has no pool.
	maxAccountBytes = 256 << 20
	// maxBudgetBytes caps the budget of a large node, where more requests in flight would only queue for the disk.
	maxBudgetBytes = 1 << 30
	// slackBytes is how far callers that cannot wait may exceed the limit of a pool. It fits the largest response.
	slackBytes = 32 << 20

	// readBytes is the most that a read of the log buffers for a caller that has asked for less.
	readBytes = 2 << 20
	// scarceReads is the number of concurrent reads of the log for which a budget has no room.
	scarceReads = 4
	// maxReadWait bounds the wait for such reads, which may themselves wait for a node that does not answer.
	maxReadWait = 500 * time.Millisecond
)

// Budget bounds what many requests hold together, usually bytes of memory. It is safe for concurrent use.
type Budget struct {
	size  int64         // constant upper bound of the limit
	pool  *memory.Pool  // counts used, and lowers the limit; may be nil
	reads chan struct{} // has an element for each read that BeginRead could not reserve

	mu        sync.Mutex
	used      int64
	queue     queue
	transfers map[*Account]time.Time // when each watchedTransfer began
	shortage  context.Context        // see Shortage; nil if nobody has asked since the last one
	announce  context.CancelFunc     // ends shortage
}

// NewBudget returns a budget of limit bytes.
func NewBudget(limit int64) *Budget {
	return &Budget{size: limit, reads: make(chan struct{}, scarceReads)}
}

// NewPoolBudget returns a budget that counts in pool and follows its limit, up to maxBytes. 0 means the default.
func NewPoolBudget(pool *memory.Pool, maxBytes int64) *Budget {
	switch {
	case maxBytes != 0:
	case pool == nil:
		maxBytes = maxAccountBytes
	default:
		maxBytes = maxBudgetBytes
	}
	b := NewBudget(maxBytes)
	b.pool = pool
	return b
}

func (b *Budget) limit() int64 { return min(b.size, b.pool.Limit()) }

// ceiling returns the limit for callers that cannot wait.
func (b *Budget) ceiling(slack int64) int64 { return min(b.size, b.pool.Limit()+slack) }

// Take reserves bytes for a caller that cannot wait, so it may exceed the limit of the pool by slackBytes. It returns
// false and reserves nothing if they do not fit.
func (b *Budget) Take(bytes int64) bool { return b.takeBelow(bytes, b.ceiling(slackBytes)) }

// TakeWithin is like Take, but with a lower limit: 1/share of the budget.
func (b *Budget) TakeWithin(bytes, share int64) bool { return b.takeBelow(bytes, b.limit()/share) }

func (b *Budget) takeBelow(bytes, limit int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.used+bytes > limit {
		return false
	}
	b.add(bytes)
	return true
}

// add counts bytes, which may be negative. The caller holds mu.
func (b *Budget) add(bytes int64) {
	b.used += bytes
	b.pool.Add(bytes)
}

// Give releases reserved bytes.
func (b *Budget) Give(bytes int64) {
	if bytes == 0 {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.add(-bytes)
	b.admit()
}

// Used returns the number of reserved bytes.
func (b *Budget) Used() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.used
}

// Refuse counts a refusal in the pool, and returns the error for it. work names what is refused.
func (b *Budget) Refuse(work string) *fault.Error { return b.pool.Refuse(work) }

// Read is a read of the log in progress.
type Read struct {
	budget   *Budget
	reserved bool // it holds readBytes
	scarce   bool // it holds an element of Budget.reads
}

// BeginRead admits a read of the log, whose size is known only afterwards. If memory is short, it waits for other
// reads. Until End, the caller must wait neither for memory nor for its client.
func (b *Budget) BeginRead() Read {
	if b.TakeWithin(readBytes, 2) {
		return Read{budget: b, reserved: true}
	}
	select {
	case b.reads <- struct{}{}:
		return Read{budget: b, scarce: true}
	case <-time.After(maxReadWait):
		return Read{}
	}
}

// End ends the read. The caller then has to charge or drop its buffer.
func (r Read) End() {
	if r.reserved {
		r.budget.Give(readBytes)
	} else if r.scarce {
		<-r.budget.reads
	}
}

// Shortage returns a context that ends when an account finds too little memory. A long poll that holds memory ends with
// it, so that it does not keep other requests waiting.
func (b *Budget) Shortage() context.Context {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.shortage == nil {
		b.shortage, b.announce = context.WithCancel(context.Background())
	}
	shortage := b.shortage
	if len(b.queue.waiters) > 0 {
		b.announceShortage()
	}
	return shortage
}

// announceShortage ends the context that Shortage has returned. The caller holds mu.
func (b *Budget) announceShortage() {
	if b.shortage != nil {
		b.announce()
		b.shortage = nil
	}
}
