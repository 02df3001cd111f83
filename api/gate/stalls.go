package gate

import "time"

// maxStall is how long one transfer of an account with a Meter may take while others wait for memory. It exceeds
// maxLag, because such an account is usually within the limit.
const maxStall = 5 * time.Second

// watchedTransfer is transfer for an account that has a Meter. Its reader holds memory for as long as the client takes,
// so a crowd of stalled clients would leave only the overdraft to all others.
func (a *Account) watchedTransfer(move func([]byte) (int, error), p []byte) (int, error) {
	b := a.Budget
	b.mu.Lock()
	if b.transfers == nil {
		b.transfers = map[*Account]time.Time{}
	}
	b.transfers[a] = time.Now()
	b.mu.Unlock()
	n, err := a.pacedTransfer(move, p[:min(len(p), transferBytes)])
	b.mu.Lock()
	defer b.mu.Unlock()
	if _, running := b.transfers[a]; !running {
		return n, ErrSlowClient
	}
	delete(b.transfers, a)
	return n, err
}

// interruptStalled interrupts the watched transfers that have taken maxStall. The caller holds mu.
func (b *Budget) interruptStalled() {
	for a, began := range b.transfers {
		if time.Since(began) > maxStall {
			delete(b.transfers, a)
			_ = a.Client.SetDeadline(time.Unix(1, 0)) // fails only if the connection is closed
		}
	}
}
