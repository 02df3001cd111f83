package gate

import (
	"container/list"
	"net"
	"sync"
	"time"
)

const (
	// loginTimeout is the default of Limits.LoginTimeout. The manual promises ten seconds, also on a busy machine.
	loginTimeout = 9 * time.Second
	// farewellTimeout is for the last message to a connection that loses its slot.
	farewellTimeout = 5 * time.Millisecond
)

// Connections limits the connections of all listeners, which share the file descriptors of the process. It is safe for
// concurrent use.
//
// A connection is anonymous until its client has logged in. Anonymous connections cannot keep other clients out: each
// is closed after the login timeout, and at the limit a new connection takes the slot of the oldest.
type Connections struct {
	*Budget // has 1 for each slot
	timeout time.Duration

	mu        sync.Mutex
	anonymous list.List // of *Slot, the oldest first
}

// NewConnections returns a limit of connections whose clients have the timeout to log in.
func NewConnections(limit int, timeout time.Duration) *Connections {
	return &Connections{Budget: NewBudget(int64(limit)), timeout: timeout}
}

// Slot is the share of one connection in Connections. It is safe for concurrent use.
type Slot struct {
	all      *Connections
	socket   net.Conn      // below TLS
	farewell func() []byte // see Listener.Farewell
	untimed  bool          // see WaiveTimeout

	// These are guarded by all.mu.
	held    bool          // it counts in the budget
	waiting *list.Element // in all.anonymous; nil after the login
	timer   *time.Timer
}

// take gives a slot to an anonymous connection. It returns false if clients that have logged in have all slots.
func (c *Connections) take(s *Slot) bool {
	c.mu.Lock()
	var evicted *Slot
	if !c.Take(1) {
		if c.anonymous.Len() == 0 {
			c.mu.Unlock()
			return false
		}
		evicted = c.anonymous.Front().Value.(*Slot)
		evicted.stopWaiting()
		evicted.held = false
	}
	s.held, s.waiting = true, c.anonymous.PushBack(s)
	if !s.untimed {
		s.timer = time.AfterFunc(c.timeout, s.expire)
	}
	c.mu.Unlock()
	if evicted != nil {
		evicted.evict()
	}
	return true
}

// evict closes the socket of a connection that has lost its slot.
func (s *Slot) evict() {
	if last := s.farewell(); last != nil {
		// A deadline would not do, because the connection's own goroutine may move it.
		blocked := time.AfterFunc(farewellTimeout, func() { _ = s.socket.Close() })
		defer blocked.Stop()
		_, _ = s.socket.Write(last)
	}
	_ = s.socket.Close()
}

// expire closes the socket unless the client has logged in.
func (s *Slot) expire() {
	s.all.mu.Lock()
	defer s.all.mu.Unlock()
	if s.waiting != nil {
		_ = s.socket.Close()
		s.releaseLocked()
	}
}

// stopWaiting removes the slot from the anonymous ones. The caller holds all.mu.
func (s *Slot) stopWaiting() {
	if s.waiting != nil {
		s.all.anonymous.Remove(s.waiting)
		s.waiting = nil
	}
	if s.timer != nil {
		s.timer.Stop()
	}
}

// LogIn records that the client has logged in, so that the connection keeps its slot. It returns false if the slot is
// already lost. The socket is then being closed, and no request may be carried out.
func (s *Slot) LogIn() bool {
	s.all.mu.Lock()
	defer s.all.mu.Unlock()
	s.stopWaiting()
	return s.held
}

// WaiveTimeout lets the connection stay anonymous for as long as no other needs its slot. Only the function that wraps
// the connection may call it, see Listener.Admit.
func (s *Slot) WaiveTimeout() { s.untimed = true }

func (s *Slot) release() {
	s.all.mu.Lock()
	defer s.all.mu.Unlock()
	s.releaseLocked()
}

func (s *Slot) releaseLocked() {
	s.stopWaiting()
	if s.held {
		s.held = false
		s.all.Give(1)
	}
}
