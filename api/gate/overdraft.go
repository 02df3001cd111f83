package gate

import (
	"errors"
	"io"
	"net"
	"time"
)

const (
	// While others wait for an overdraft, its client may fall maxLag behind minRate bytes a second.
	maxLag  = 2 * time.Second
	minRate = 256 << 10
	// transferBytes is the most that an account with an overdraft transfers before it notes its progress.
	transferBytes = 64 << 10
	// maxIdleOverdraft is how many times the limit an account may hold through overdrawIdle. The limit of responses is
	// an eighth of the node's budget, and less if other uses need the memory.
	maxIdleOverdraft = 6
)

// ErrSlowClient is the error of a read or write that was interrupted because other requests need its memory.
var ErrSlowClient = errors.New("the client is too slow, and other requests wait for its memory")

// Client is the connection of an account.
type Client interface{ SetDeadline(time.Time) error }

// overdraft is the right of one account to exceed the limit of a budget. Budget.mu guards it.
type overdraft struct {
	account      *Account      // nil if the overdraft is free
	since        time.Time     // when it was granted, or the last transfer began or ended
	transferring bool          // the account waits for its client
	lag          time.Duration // of the client, before the current transfer
	interrupted  bool
}

// overdraw gives the free overdraft of a class to an account, in place of any other that it has.
func (q *queue) overdraw(a *Account, c class) {
	if old := q.overdraftOf(a); old != nil {
		*old = overdraft{}
	}
	q.overdrafts[c] = overdraft{account: a, since: time.Now()}
	a.overdrawn.Store(true)
}

// overdrawIdle reports whether an account may grow by bytes in the large overdraft. It gets a free one if others use at
// most half of the limit and nobody waits. The caller holds mu.
func (b *Budget) overdrawIdle(a *Account, bytes int64) bool {
	q, limit := &b.queue, b.limit()
	if a.Held()+bytes > maxIdleOverdraft*limit {
		return false
	}
	holder, others := q.overdrafts[large].account, b.used-counted(a.Held())
	if holder == nil && len(q.waiters) == 0 && others <= limit/2 {
		q.overdraw(a, large)
		return true
	}
	return holder == a && len(q.waiters) == 0
}

func (q *queue) overdraftOf(a *Account) *overdraft {
	for i := range q.overdrafts {
		if q.overdrafts[i].account == a {
			return &q.overdrafts[i]
		}
	}
	return nil
}

// settle frees an overdraft if its account is empty or fits within limit. The caller holds mu.
func (b *Budget) settle(o *overdraft, limit int64) {
	if o.account == nil {
		return
	}
	if bytes := counted(o.account.Held()); bytes == 0 || !o.interrupted && b.covered()+bytes <= limit {
		o.account.overdrawn.Store(false)
		*o = overdraft{}
	}
}

// reclaim acts on an overdraft that others wait for. It interrupts a slow client. A request that just takes long, such
// as a subscription, continues in the slack of the budget. The caller holds mu.
func (b *Budget) reclaim(o *overdraft) {
	switch elapsed := time.Since(o.since); {
	case o.transferring && o.lag+elapsed > maxLag:
		o.interrupted = true
		_ = o.account.Client.SetDeadline(time.Unix(1, 0)) // fails only if the connection is closed
	case !o.transferring && elapsed > maxLag:
		b.settle(o, b.ceiling(slackBytes))
	}
}

// transfer calls move, which waits for the client, with the beginning of p.
func (a *Account) transfer(move func([]byte) (int, error), p []byte) (int, error) {
	if a.Client != nil && a.metered.Load() && counted(a.Held()) > 0 {
		return a.watchedTransfer(move, p)
	}
	return a.pacedTransfer(move, p)
}

// pacedTransfer is transfer with the minimum rate of an overdraft, if the account has one.
func (a *Account) pacedTransfer(move func([]byte) (int, error), p []byte) (int, error) {
	if a.Client == nil || !a.overdrawn.Load() {
		return move(p)
	}
	b := a.Budget
	b.mu.Lock()
	if o := b.queue.overdraftOf(a); o != nil {
		o.since, o.transferring = time.Now(), true
	}
	b.mu.Unlock()
	n, err := move(p[:min(len(p), transferBytes)])
	b.mu.Lock()
	defer b.mu.Unlock()
	o := b.queue.overdraftOf(a)
	if o == nil {
		return n, err
	}
	o.lag = max(0, o.lag+time.Since(o.since)-time.Duration(n)*time.Second/minRate)
	o.since, o.transferring = time.Now(), false
	if o.interrupted {
		err = ErrSlowClient
	}
	return n, err
}

// Read calls r.Read, which waits for the client. The error may be ErrSlowClient.
func (a *Account) Read(r io.Reader, p []byte) (int, error) { return a.transfer(r.Read, p) }

// ReadFull calls Read until p is full.
func (a *Account) ReadFull(r io.Reader, p []byte) error {
	for len(p) > 0 {
		n, err := a.Read(r, p)
		if p = p[n:]; err != nil && (len(p) > 0 || err != io.EOF) {
			return err
		}
	}
	return nil
}

// Write writes p to w, which waits for the client. The error may be ErrSlowClient.
func (a *Account) Write(w io.Writer, p []byte) (n int, err error) {
	for n < len(p) && err == nil {
		var written int
		written, err = a.transfer(w.Write, p[n:])
		n += written
	}
	return n, err
}

// WriteBuffers is like Write, for several buffers.
func (a *Account) WriteBuffers(w io.Writer, buffers net.Buffers) error {
	if !a.overdrawn.Load() {
		_, err := buffers.WriteTo(w)
		return err
	}
	for _, p := range buffers {
		if _, err := a.Write(w, p); err != nil {
			return err
		}
	}
	return nil
}
