package workload

import "leat/internal/memory"

// meterStep is the unit in which a meter reserves. Less than that does not count.
const meterStep = 128 << 10

// NewMeter returns a meter for data of which the task holds so many copies. Its memory is released when the task ends,
// if not earlier. It is safe for concurrent use.
func (t *Task) NewMeter(copies int) memory.Meter {
	if t == nil {
		return memory.Unmetered
	}
	return &meter{account: t.NewAccount(), copies: copies}
}

type meter struct {
	account *Account
	copies  int
}

func (m *meter) need(bytes int) int64 { return int64(m.copies*bytes) / meterStep * meterStep }

func (m *meter) Reserve(bytes int) error {
	if m.need(bytes) <= m.account.bytes.Load() {
		return nil
	}
	return m.account.Estimate(m.need(bytes))
}

// TryReserve succeeds within the common share, for which no task has to wait.
func (m *meter) TryReserve(bytes int) bool {
	more := m.need(bytes) - m.account.bytes.Load()
	if more <= 0 {
		return true
	}
	load := m.account.task.scheduler.Load()
	return load.Waiting == 0 && load.Bytes+more <= load.Limit/4 && m.Reserve(bytes) == nil
}

func (m *meter) ReserveSpare(bytes int) bool { return m.TryReserve(bytes) }

func (m *meter) Release() { m.account.Release() }

func (*meter) BeginRead() (end func()) { return func() {} }
