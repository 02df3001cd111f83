package gate

import (
	"testing"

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
