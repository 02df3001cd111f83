package iolock

// Once is like sync.Once, for a function that may wait for a disk, the network or a timer.
type Once struct {
	mu   Mutex
	done bool
}

// Do calls f unless Do has been called before. It returns when that first call of f has returned.
func (o *Once) Do(f func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.done {
		o.done = true
		f()
	}
}
