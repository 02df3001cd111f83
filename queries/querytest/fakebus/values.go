package fakebus

import (
	"context"
	"sync"

	"leat/internal/fault"
)

// Values implements engine.Values in memory. It is safe for concurrent use. The zero value is
// empty and ready to use.
type Values struct {
	mu      sync.Mutex
	held    map[[2]string]versioned
	version uint64
	asked   int
	read    int
	down    bool
	before  func(call int)
}

type versioned struct {
	value   []byte
	version uint64
}

// Put sets the value of a key.
func (v *Values) Put(namespace, key, value string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.held == nil {
		v.held = map[[2]string]versioned{}
	}
	v.version++
	v.held[[2]string{namespace, key}] = versioned{[]byte(value), v.version}
}

// Delete deletes a key.
func (v *Values) Delete(namespace, key string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.version++
	delete(v.held, [2]string{namespace, key})
}

// Lead sets whether the namespaces have a leader.
func (v *Values) Lead(leads bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.down = !leads
}

// Interfere sets a function that is called at the beginning of each Fresh, numbered from 0.
func (v *Values) Interfere(before func(call int)) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.before = before
}

// Calls returns how often Fresh and Value were called.
func (v *Values) Calls() (fresh, value int) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.asked, v.read
}

// Fresh implements engine.Values.
func (v *Values) Fresh(ctx context.Context, _ string) error {
	v.mu.Lock()
	call, before := v.asked, v.before
	v.asked++
	v.mu.Unlock()
	if before != nil {
		before(call)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.down {
		return fault.New(fault.Unavailable, "no_quorum", "the namespace has no leader")
	}
	return ctx.Err()
}

// Value implements engine.Values.
func (v *Values) Value(namespace, key string) (value []byte, version uint64, err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.read++
	held := v.held[[2]string{namespace, key}]
	return held.value, held.version, nil
}

// ValueContext implements engine.Namespaces.
func (v *Values) ValueContext(_ context.Context, namespace, key string) (value []byte, version uint64, err error) {
	return v.Value(namespace, key)
}

// Revision implements engine.Values.
func (v *Values) Revision(string) any {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.version
}
