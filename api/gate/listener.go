package gate

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"time"
)

const (
	// refusedEvery is the minimum time between two log lines about refused connections.
	refusedEvery = 10 * time.Second
	// acceptPause is how long Admit waits after an error of the system.
	acceptPause = 50 * time.Millisecond
)

// Listener accepts connections up to a limit, and tracks those that are open. C is the connection of a protocol. Only
// one goroutine may call Admit; the other methods are safe for concurrent use.
type Listener[C comparable] struct {
	net.Listener
	// Farewell returns the last message for an anonymous connection whose slot goes to a new one, or nil if there is
	// none. It is written to the socket, below TLS. Any goroutine may call it. It is set before Admit, or is nil.
	Farewell func(C) []byte

	slots  *Connections
	logger *slog.Logger
	closed chan struct{}
	once   sync.Once

	refused int       // connections since the last log line about them
	logged  time.Time // of that line

	mu    sync.Mutex
	open  map[C]*Slot
	empty *sync.Cond
}

// Listen returns a Listener that takes a slot for each open connection.
func Listen[C comparable](inner net.Listener, slots *Connections, logger *slog.Logger) *Listener[C] {
	l := &Listener[C]{
		Listener: inner, slots: slots, logger: logger, closed: make(chan struct{}), open: make(map[C]*Slot),
	}
	l.empty = sync.NewCond(&l.mu)
	return l
}

// Admit waits for a connection, wraps it, and tracks it until Remove is called. The protocol has to report the
// client's login to the slot. Admit passes connections that get no slot to refuse, which closes them. It fails only
// when the listener is closed.
func (l *Listener[C]) Admit(wrap func(net.Conn, *Slot) C, refuse func(C)) (none C, err error) {
	for {
		inner, err := l.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return none, err
		case err != nil:
			// Out of file descriptors or memory: closing connections may free some, so wait and try again.
			l.logRefusal(err)
			select {
			case <-time.After(acceptPause):
				continue
			case <-l.closed:
				return none, net.ErrClosed
			}
		}
		slot := &Slot{all: l.slots, socket: inner}
		c := wrap(inner, slot)
		slot.farewell = func() []byte {
			if l.Farewell == nil {
				return nil
			}
			return l.Farewell(c)
		}
		if l.slots.take(slot) {
			l.mu.Lock()
			l.open[c] = slot
			l.mu.Unlock()
			return c, nil
		}
		l.logRefusal(nil)
		refuse(c)
	}
}

func (l *Listener[C]) logRefusal(err error) {
	l.refused++
	if now := time.Now(); now.Sub(l.logged) >= refusedEvery {
		l.logger.Warn("client connections were refused", "count", l.refused, "limit", l.slots.limit, "error", err)
		l.refused, l.logged = 0, now
	}
}

// Close ends Admit. The connections stay open.
func (l *Listener[C]) Close() error {
	l.once.Do(func() { close(l.closed) })
	return l.Listener.Close()
}

// Remove forgets a connection that has been closed.
func (l *Listener[C]) Remove(c C) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if slot, open := l.open[c]; open {
		delete(l.open, c)
		slot.release()
	}
	if len(l.open) == 0 {
		l.empty.Broadcast()
	}
}

// All returns the open connections.
func (l *Listener[C]) All() []C {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Collect(maps.Keys(l.open))
}

// Wait waits until every connection has been removed, or ctx ends.
func (l *Listener[C]) Wait(ctx context.Context) error {
	defer context.AfterFunc(ctx, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.empty.Broadcast()
	})()
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.open) > 0 {
		if err := ctx.Err(); err != nil {
			return err
		}
		l.empty.Wait()
	}
	return nil
}
