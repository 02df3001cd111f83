package gate

import (
	"context"
	"time"
)

// Meter is the memory.Meter of a reader whose memory counts in an account.
type Meter struct {
	Account *Account
	Base    int64 // bytes that the account holds for other purposes
	Copies  int   // of the reader's data that are in memory at a time
	// ReserveSpare may use the slack of the budget for up to MinSpare bytes of data. It fails for more than MaxSpare,
	// unless that is 0.
	MinSpare, MaxSpare int
	// Whole lets ReserveSpare exceed the limit of an idle budget, for data whose reader expects all of it.
	Whole bool

	// Reserve waits until Context ends, and at most for Timeout.
	Context context.Context
	Timeout time.Duration
	Work    string // names what is refused then
}

// missing returns what the account lacks for bytes of data. It rounds up, so that few calls lock the budget.
func (m *Meter) missing(bytes int) int64 {
	need, held := m.Base+int64(m.Copies)*int64(bytes), m.Account.Held()
	if need > FreeBytes && !m.Account.metered.Load() {
		m.Account.metered.Store(true)
	}
	if need <= held {
		return 0
	}
	return (need+FreeBytes-1)/FreeBytes*FreeBytes - held
}

// Reserve implements memory.Meter.
func (m *Meter) Reserve(bytes int) error {
	if m.TryReserve(bytes) {
		return nil
	}
	ctx, cancel := context.WithTimeout(m.Context, m.Timeout)
	defer cancel()
	if m.Account.Wait(ctx, m.missing(bytes)) != nil {
		return m.Account.Budget.Refuse(m.Work)
	}
	return nil
}

// TryReserve implements memory.Meter.
func (m *Meter) TryReserve(bytes int) bool { return m.Account.Take(m.missing(bytes)) }

// ReserveSpare implements memory.Meter.
func (m *Meter) ReserveSpare(bytes int) bool {
	if m.MaxSpare > 0 && bytes > m.MaxSpare {
		return false
	}
	missing := m.missing(bytes)
	if missing > 0 && bytes <= m.MinSpare {
		return m.Account.TrySet(m.Account.Held() + missing)
	}
	if m.Whole {
		return m.Account.takeUnlessShort(missing)
	}
	return m.Account.TakeSpare(missing) == missing
}

// Release implements memory.Meter.
func (m *Meter) Release() { m.Account.Set(m.Base) }

// BeginRead implements memory.Meter.
func (m *Meter) BeginRead() (end func()) { return m.Account.Budget.BeginRead().End }
