package gate

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
)

// FreeBytes is how much memory a request or a response may take without counting against a budget. Small requests are
// therefore served even when a budget is used up. The limit on connections bounds their total.
const FreeBytes = 64 << 10

// ErrOverBudget is the error for a request that alone needs more memory than the whole budget.
var ErrOverBudget = errors.New("the request needs more memory than all requests together may take")

// Budget bounds what many requests hold together, usually bytes of memory. It is safe for concurrent use.
type Budget struct {
	limit   int64
	used    atomic.Int64
	waiting atomic.Int32 // calls of Account.Wait that are blocked

	mu       sync.Mutex
	freed    chan struct{}      // closed when memory is released; nil if nobody has waited since
	overdraw *Account           // the account that may exceed the limit, see Account.Wait
	shortage context.Context    // see Shortage; nil if nobody has asked since the last one
	announce context.CancelFunc // ends shortage
}

// NewBudget returns a budget of limit bytes.
func NewBudget(limit int64) *Budget { return &Budget{limit: limit} }

// Take reserves bytes. It returns false and reserves nothing if that would exceed the limit.
func (b *Budget) Take(bytes int64) bool { return b.TakeWithin(bytes, 1) }

// TakeWithin is like Take, but with a lower limit: 1/share of the budget.
func (b *Budget) TakeWithin(bytes, share int64) bool { return b.takeBelow(bytes, b.limit/share) }

// accountsLimit is the part of the budget that accounts fill before they wait. Waiting requests would take all memory
// as soon as it is free, so the rest is kept for requests that are refused instead of waiting, as HTTP's are.
func (b *Budget) accountsLimit() int64 { return b.limit - b.limit/4 }

func (b *Budget) takeBelow(bytes, limit int64) bool {
	for {
		used := b.used.Load()
		if used+bytes > limit {
			return false
		}
		if b.used.CompareAndSwap(used, used+bytes) {
			return true
		}
	}
}

// Give releases reserved bytes.
func (b *Budget) Give(bytes int64) {
	if bytes == 0 {
		return
	}
	b.used.Add(-bytes)
	if b.waiting.Load() > 0 {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.wake()
	}
}

// wake lets all blocked calls of Account.Wait try again. The caller holds mu.
func (b *Budget) wake() {
	if b.freed != nil {
		close(b.freed)
		b.freed = nil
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
	if b.overdraw != nil {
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

// Used returns the number of reserved bytes.
func (b *Budget) Used() int64 { return b.used.Load() }

// Account is the memory that one request holds in a budget. Its first FreeBytes do not count. An Account is safe for
// concurrent use, and must not be copied once it has been used.
type Account struct {
	Budget *Budget

	mu        sync.Mutex
	held      int64 // including the free bytes
	overdrawn bool  // it is Budget.overdraw
}

// counted returns how many of the bytes that an account holds count against its budget.
func counted(held int64) int64 { return max(held-FreeBytes, 0) }

// Take charges bytes to the account. It returns false and charges nothing if the budget does not have them.
func (a *Account) Take(bytes int64) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.take(bytes) {
		return true
	}
	a.Budget.mu.Lock()
	defer a.Budget.mu.Unlock()
	a.Budget.announceShortage()
	return false
}

func (a *Account) take(bytes int64) bool {
	if more := counted(a.held+bytes) - counted(a.held); more > 0 && !a.Budget.takeBelow(more, a.Budget.accountsLimit()) {
		return false
	}
	a.held += bytes
	return true
}

// Wait is like Take, but waits for the memory until ctx ends. The error is ErrOverBudget if waiting cannot help.
//
// Requests hold memory while they wait for more, so they could all wait for each other. To prevent that, one account at
// a time may exceed the budget, until it has released its memory.
func (a *Account) Wait(ctx context.Context, bytes int64) error {
	if a.Take(bytes) {
		return nil
	}
	a.Budget.waiting.Add(1)
	defer a.Budget.waiting.Add(-1)
	for {
		freed, err := a.takeOrOverdraw(bytes)
		if freed == nil {
			return err
		}
		select {
		case <-freed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// takeOrOverdraw charges bytes, or returns a channel that is closed when it is worth trying again.
func (a *Account) takeOrOverdraw(bytes int64) (freed <-chan struct{}, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	b := a.Budget
	if counted(a.held+bytes) > b.limit {
		return nil, ErrOverBudget
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if a.take(bytes) {
		return nil, nil
	}
	switch {
	case b.overdraw == nil || a.overdrawn:
		b.overdraw, a.overdrawn = a, true
		b.used.Add(counted(a.held+bytes) - counted(a.held))
		a.held += bytes
		return nil, nil
	case b.freed == nil:
		b.freed = make(chan struct{})
	}
	return b.freed, nil
}

// Give releases bytes that were charged to the account.
func (a *Account) Give(bytes int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.set(a.held - bytes)
}

// Set changes what the account holds, even if that exceeds the budget. It replaces an estimate by the size of memory
// that is already allocated. Set(0) releases everything.
func (a *Account) Set(bytes int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.set(bytes)
}

func (a *Account) set(bytes int64) {
	b := a.Budget
	b.Give(counted(a.held) - counted(bytes))
	a.held = bytes
	if a.overdrawn && counted(bytes) == 0 {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.overdraw, a.overdrawn = nil, false
		b.wake()
	}
}

// Held returns the bytes that are charged to the account.
func (a *Account) Held() int64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.held
}
