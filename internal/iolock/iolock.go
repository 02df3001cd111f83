// Package iolock has a mutex that may be held while its holder waits for a disk, the network or a timer.
package iolock

import "sync"

// Mutex is like sync.Mutex, but its waiters are durably blocked in the sense of testing/synctest. With a sync.Mutex,
// virtual time would stand still, and the holder would never be woken. The zero value is unlocked.
type Mutex struct {
	mu       sync.Mutex
	released sync.Cond
	users    int // the holder and the waiters
}

// Lock locks m. Waiters get it in the order of their calls.
func (m *Mutex) Lock() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.released.L == nil {
		m.released.L = &m.mu
	}
	m.users++
	if m.users > 1 {
		m.released.Wait() // Unlock hands m over to the waiter that it wakes
	}
}

// TryLock locks m if it is free, and reports whether it did.
func (m *Mutex) TryLock() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.users > 0 {
		return false
	}
	m.users++
	return true
}

// Unlock unlocks m.
func (m *Mutex) Unlock() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.users == 0 {
		panic("iolock: unlock of an unlocked mutex")
	}
	m.users--
	m.released.Signal()
}
