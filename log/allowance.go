package log

import "sync"

// allowance bounds the bytes that concurrent calls hold together. Nobody overtakes a caller that waits for bytes, so
// small callers do not starve a large one. It is safe for concurrent use.
type allowance struct {
	limit func() int

	first sync.Mutex // held by the caller that is served next
	mu    sync.Mutex
	freed sync.Cond
	used  int
}

func newAllowance(limit func() int) *allowance {
	a := &allowance{limit: limit}
	a.freed.L = &a.mu
	return a
}

// reserve waits until bytes are free. More than the limit are reserved once nobody else holds any.
func (a *allowance) reserve(bytes int) (release func()) {
	a.first.Lock()
	defer a.first.Unlock()
	a.mu.Lock()
	defer a.mu.Unlock()
	for a.used > 0 && a.used+bytes > a.limit() {
		a.freed.Wait()
	}
	a.used += bytes
	return func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.used -= bytes
		a.freed.Signal()
	}
}

// reserved returns the bytes that callers hold.
func (a *allowance) reserved() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.used
}
