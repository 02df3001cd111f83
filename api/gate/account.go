package gate

import (
	"context"
	"errors"
	"sync/atomic"

	"leat/internal/headroom"
)

// FreeBytes is how much memory a request or a response may take without counting against a budget. Small requests are
// therefore served even when a budget is used up. The limit on connections bounds their total.
const FreeBytes = 64 << 10

// checkedBytes is the growth of an account after which it is checked against the real memory of the process.
const checkedBytes = 48 << 20

// ErrOverBudget is the error for a request that needs more memory than it could get even if it were the only one.
var ErrOverBudget = errors.New("the request needs more memory than the node can give to one request")

// Account is the memory that one request holds in a budget. Its first FreeBytes do not count. An Account is safe for
// concurrent use, and must not be copied once it has been used.
type Account struct {
	Budget *Budget
	Client Client // for which Read and Write wait; nil = they are never interrupted

	held      atomic.Int64  // including the free bytes; the counted part changes only under Budget.mu
	expected  atomic.Int64  // see Expect
	overdrawn atomic.Bool   // it has an overdraft; changes only under Budget.mu
	metered   atomic.Bool   // a Meter has charged it since it was last empty
	ticket    atomic.Uint64 // its place among the waiters, 0 = none
}

// counted returns how many of the bytes that an account holds count against its budget.
func counted(held int64) int64 { return max(held-FreeBytes, 0) }

// Held returns the bytes that are charged to the account.
func (a *Account) Held() int64 { return a.held.Load() }

// Expect announces the size that the account will reach, so that a large request does not begin in the memory that is
// kept for modest ones. It reserves nothing.
func (a *Account) Expect(bytes int64) { a.expected.Store(bytes) }

// addFree changes the account by bytes if it is within FreeBytes before and after, and reports whether it did.
func (a *Account) addFree(bytes int64) bool {
	for {
		held := a.Held()
		if max(held, held+bytes) > FreeBytes {
			return false
		}
		if a.held.CompareAndSwap(held, held+bytes) {
			a.noteHeld(held + bytes)
			return true
		}
	}
}

// noteHeld drops the ticket of an empty account, so that the next request of its connection joins the end of the queue.
func (a *Account) noteHeld(held int64) {
	if held == 0 {
		a.ticket.Store(0)
		a.metered.Store(false)
	}
}

// add changes the account by bytes. The caller holds Budget.mu.
func (a *Account) add(bytes int64) {
	held := a.held.Add(bytes)
	a.Budget.add(counted(held) - counted(held-bytes))
	a.noteHeld(held)
	if bytes < 0 {
		a.Budget.admit()
	}
}

// possible reports whether the account could get bytes more if it were the only one.
func (a *Account) possible(bytes int64) bool {
	held := a.Held()
	if counted(held+bytes) > min(a.Budget.size, maxAccountBytes) {
		return false
	}
	return held/checkedBytes == (held+bytes)/checkedBytes || headroom.Check(max(bytes, checkedBytes)) == nil
}

// Take charges bytes to the account. It returns false and charges nothing if the budget does not have them.
func (a *Account) Take(bytes int64) bool {
	if bytes == 0 || a.addFree(bytes) {
		return true
	}
	possible, b := a.possible(bytes), a.Budget
	b.mu.Lock()
	defer b.mu.Unlock()
	if possible && b.grant(a, bytes) {
		return true
	}
	b.announceShortage()
	return false
}

// TakeSpare charges up to bytes that the request can do without, and returns how many. The account never gets more than
// it leaves to others, so responses become smaller as the budget fills.
func (a *Account) TakeSpare(bytes int64) int64 {
	if bytes == 0 || a.addFree(bytes) {
		return bytes
	}
	b := a.Budget
	b.mu.Lock()
	defer b.mu.Unlock()
	if spare := b.spare(a); spare < bytes {
		bytes = spare
		b.announceShortage()
	}
	a.add(bytes)
	return bytes
}

// spare returns the most that TakeSpare may charge to an account. The caller holds mu.
func (b *Budget) spare(a *Account) int64 {
	if len(b.queue.waiters) > 0 {
		return 0
	}
	return max(0, large.share(b.limit())-b.used-a.Held()) / 2
}

// takeUnlessShort is like TakeSpare, but charges all bytes or none. It uses the overdraft of a budget that others leave
// mostly free, so that the size of the budget alone does not shorten a response.
func (a *Account) takeUnlessShort(bytes int64) bool {
	if bytes == 0 || a.addFree(bytes) {
		return true
	}
	possible, b := a.possible(bytes), a.Budget
	b.mu.Lock()
	defer b.mu.Unlock()
	if bytes > b.spare(a) && !(possible && b.overdrawIdle(a, bytes)) {
		b.announceShortage()
		return false
	}
	a.add(bytes)
	return true
}

// Wait is like Take, but waits for the memory until ctx ends. The error is ErrOverBudget if waiting cannot help. The
// account may hold memory meanwhile, but the request must have no other account in the same budget; see Part.
func (a *Account) Wait(ctx context.Context, bytes int64) error {
	if a.Take(bytes) {
		return nil
	}
	if !a.possible(bytes) {
		return ErrOverBudget
	}
	return a.Budget.wait(ctx, a, bytes)
}

// Give releases bytes that were charged to the account.
func (a *Account) Give(bytes int64) {
	if bytes == 0 || a.addFree(-bytes) {
		return
	}
	a.Budget.mu.Lock()
	defer a.Budget.mu.Unlock()
	a.add(-bytes)
}

// Set changes what the account holds, even if that exceeds the budget. It replaces an estimate by the size of memory
// that is already allocated. Set(0) releases everything.
func (a *Account) Set(bytes int64) {
	if held := a.Held(); max(held, bytes) <= FreeBytes && a.held.CompareAndSwap(held, bytes) {
		a.noteHeld(bytes)
		return
	}
	a.Budget.mu.Lock()
	defer a.Budget.mu.Unlock()
	a.add(bytes - a.Held())
}

// TrySet is like Set, but returns false where Budget.Take would. Modest accounts have more slack, so that large
// responses do not keep them out.
func (a *Account) TrySet(bytes int64) bool {
	if bytes <= max(a.Held(), FreeBytes) || a.overdrawn.Load() {
		a.Set(bytes)
		return true
	}
	b, slack := a.Budget, int64(slackBytes)
	b.mu.Lock()
	defer b.mu.Unlock()
	more := bytes - a.Held()
	if b.classOf(a, more) == modest {
		slack += slack / 2
	}
	if b.used+more > b.ceiling(slack) {
		return false
	}
	a.add(more)
	return true
}

// Part is memory in an account that is released separately. It is not safe for concurrent use.
type Part struct {
	Account *Account
	held    int64
}

// Take is like Account.Take.
func (p *Part) Take(bytes int64) bool {
	ok := p.Account.Take(bytes)
	if ok {
		p.held += bytes
	}
	return ok
}

// Wait is like Account.Wait.
func (p *Part) Wait(ctx context.Context, bytes int64) error {
	err := p.Account.Wait(ctx, bytes)
	if err == nil {
		p.held += bytes
	}
	return err
}

// Set is like Account.Set.
func (p *Part) Set(bytes int64) {
	p.Account.Give(p.held - bytes)
	p.held = bytes
}
