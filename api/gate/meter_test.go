package gate

import (
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/memory"
)

func TestMeter(t *testing.T) {
	t.Parallel()
	const mib = 1 << 20
	for name, c := range map[string]struct {
		others  int64 // of the 16 MiB of the pool
		reserve func(*Meter) bool
		ok      bool
	}{
		"needed":                   {8 * mib, func(m *Meter) bool { return m.TryReserve(mib) }, true},
		"needed, exhausted":        {16 * mib, func(m *Meter) bool { return m.TryReserve(mib) }, false},
		"needed, in its turn":      {16 * mib, func(m *Meter) bool { return m.Reserve(mib) == nil }, true},
		"small, exhausted":         {64 * mib, func(m *Meter) bool { return m.TryReserve(1000) && m.ReserveSpare(9000) }, true},
		"spare":                    {0, func(m *Meter) bool { return m.ReserveSpare(2 * mib) }, true},
		"spare, for others":        {8 * mib, func(m *Meter) bool { return m.ReserveSpare(2 * mib) }, false},
		"spare, above the maximum": {0, func(m *Meter) bool { return m.ReserveSpare(2*mib + 1) }, false},
		"spare, in the slack":      {16 * mib, func(m *Meter) bool { return m.ReserveSpare(mib) }, true},
		"spare, without slack":     {64 * mib, func(m *Meter) bool { return m.ReserveSpare(mib) }, false},
	} {
		pool := memory.NewBudget(128 * mib).Pool(memory.Responses)
		budget := NewPoolBudget(pool, 0)
		(&Account{Budget: budget}).Set(FreeBytes + c.others)
		m := &Meter{Account: &Account{Budget: budget}, Copies: 2, MinSpare: mib, MaxSpare: 2 * mib, Context: t.Context()}
		if ok := c.reserve(m); ok != c.ok {
			t.Errorf("%s: %t, want %t", name, ok, c.ok)
		}
		m.Release()
		if pool.Used() != c.others {
			t.Errorf("%s: %d bytes are left", name, pool.Used()-c.others)
		}
	}
}

func TestPagesAreWholeUnlessMemoryIsShort(t *testing.T) {
	t.Parallel()
	const mib, page = 1 << 20, 17 << 20
	// read returns the meter of a page, and how much of the page it has got.
	read := func(budget *Budget) (m *Meter, bytes int) {
		m = &Meter{Account: &Account{Budget: budget}, Copies: 4, MinSpare: mib, Whole: true}
		for bytes < page && m.ReserveSpare(bytes+mib/4) {
			bytes += mib / 4
		}
		return m, bytes
	}
	for name, c := range map[string]struct {
		total, responses, keys int64
		whole                  bool
	}{
		"idle and small":           {96 * mib, 0, 0, true},
		"idle":                     {400 * mib, 0, 0, true},
		"some responses":           {128 * mib, 4 * mib, 0, true},
		"large and busy":           {8000 * mib, 550 * mib, 0, true},
		"many responses":           {128 * mib, 12 * mib, 0, false},
		"other uses take the rest": {128 * mib, 0, 85 * mib, false},
	} {
		node := memory.NewBudget(c.total)
		node.Pool(memory.Keys).Add(c.keys)
		budget := NewPoolBudget(node.Pool(memory.Responses), 0)
		(&Account{Budget: budget}).Set(c.responses)
		for range 2 { // the first page leaves nothing behind
			m, bytes := read(budget)
			if bytes < mib || bytes == page != c.whole {
				t.Errorf("%s: the page has %d bytes", name, bytes)
			}
			second, bytes := read(budget)
			if bytes > mib && c.total < 1000*mib {
				t.Errorf("%s: a page beside the first has %d bytes", name, bytes)
			}
			second.Release()
			m.Release()
		}
	}
}

func TestStalledReadersGiveWay(t *testing.T) {
	t.Parallel()
	for _, othersWait := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			const mib = 1 << 20
			budget := NewPoolBudget(memory.NewBudget(128*mib).Pool(memory.Responses), 0)
			newMeter := func(client Client) *Meter {
				return &Meter{Account: &Account{Budget: budget, Client: client}, Copies: 1, Context: t.Context(), Timeout: time.Hour}
			}
			var readers sync.WaitGroup
			var interrupted atomic.Int32
			stall := func() {
				conn, client := net.Pipe()
				defer client.Close()
				_ = conn.SetDeadline(time.Now().Add(time.Minute))
				m := newMeter(conn)
				defer m.Release()
				if err := m.Reserve(mib); err != nil {
					t.Error(err)
				}
				if _, err := m.Account.Write(conn, []byte("row")); errors.Is(err, ErrSlowClient) {
					interrupted.Add(1)
				}
			}
			for range map[bool]int{false: 10, true: 50}[othersWait] { // the pool has room for 17
				readers.Go(stall)
			}
			synctest.Wait()
			began, last := time.Now(), newMeter(nil)
			if err := last.Reserve(mib); err != nil || time.Since(began) > 3*maxStall {
				t.Errorf("the last reader has waited for %v: %v", time.Since(began), err)
			}
			last.Release()
			readers.Wait()
			if n := interrupted.Load(); n > 0 != othersWait {
				t.Errorf("others wait: %t; %d clients were interrupted", othersWait, n)
			}
		})
	}
}
