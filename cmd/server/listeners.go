package server

import (
	"errors"
	"net"
	"sync"
)

// joinedListener accepts the connections of two listeners as one. Its address is that of the
// first.
type joinedListener struct {
	first, second net.Listener
	accepted      chan accepted
	closing       chan struct{}
	close         sync.Once
	forwarding    sync.WaitGroup
}

// accepted is the result of Accept of one of the listeners.
type accepted struct {
	conn net.Conn
	err  error
}

// joinListeners joins two listeners and owns them: Close closes both.
func joinListeners(first, second net.Listener) *joinedListener {
	l := &joinedListener{first: first, second: second, accepted: make(chan accepted), closing: make(chan struct{})}
	l.forwarding.Go(func() { l.forward(first) })
	l.forwarding.Go(func() { l.forward(second) })
	return l
}

// forward passes the connections of one listener to Accept, until the listener is closed.
func (l *joinedListener) forward(from net.Listener) {
	for {
		conn, err := from.Accept()
		select {
		case l.accepted <- accepted{conn, err}:
		case <-l.closing:
			if conn != nil {
				_ = conn.Close() // no Accept will return it
			}
			return
		}
	}
}

// Accept implements net.Listener.
func (l *joinedListener) Accept() (net.Conn, error) {
	select {
	case a := <-l.accepted:
		return a.conn, a.err
	case <-l.closing:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l *joinedListener) Close() (err error) {
	l.close.Do(func() {
		close(l.closing)
		err = errors.Join(l.first.Close(), l.second.Close())
		l.forwarding.Wait()
	})
	return err
}

// Addr implements net.Listener.
func (l *joinedListener) Addr() net.Addr { return l.first.Addr() }
