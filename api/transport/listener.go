package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"leat/api/gate"
	"leat/api/httperror"
)

// How long a connection stays open while the server drains, and after an error response to a request that was not read
// to its end.
const (
	idleGrace   = 100 * time.Millisecond // for a request that is on its way
	readGrace   = 2 * time.Second        // for the rest of a request that is being received
	lingerTime  = time.Second
	lingerBytes = 64 << 20

	arrivedGrace  = 5 * time.Millisecond   // to read a request that has arrived
	answerGrace   = 500 * time.Millisecond // for a response that is being written
	handshakeTime = 5 * time.Second        // for a client over the limit, including its answer
)

// listener accepts client connections and tracks them. It keeps accepting after a shortage of file descriptors, and
// answers connections over its limit with an error body.
type listener struct {
	net.Listener
	tls      *tls.Config // nil = connections are not encrypted
	limit    int
	timeout  time.Duration // for the client to read one part of a response
	answers  *gate.Budget  // budget of the responses that are being written
	logger   *slog.Logger
	refused  refusedLog
	draining atomic.Bool
	closed   chan struct{}
	once     sync.Once
	refusing chan struct{} // has an element for every refusal in progress that needs a TLS handshake
	refusals sync.WaitGroup

	mu    sync.Mutex
	conns map[*conn]struct{}
	empty *sync.Cond
}

func newListener(inner net.Listener, config *tls.Config, limit int, timeout time.Duration,
	logger *slog.Logger) *listener {
	l := &listener{
		answers: new(gate.Budget), Listener: inner, tls: config, limit: limit, timeout: timeout, logger: logger,
		closed: make(chan struct{}),
		conns:  make(map[*conn]struct{}), refusing: make(chan struct{}, 16),
	}
	l.empty = sync.NewCond(&l.mu)
	return l
}

// Accept waits for a connection. It fails only when the listener is closed.
func (l *listener) Accept() (net.Conn, error) {
	for {
		inner, err := l.Listener.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return nil, io.EOF
		case err != nil:
			// Out of file descriptors or memory: closing connections may free some, so wait and try again.
			l.refused.add(l, err)
			if !l.pause(50 * time.Millisecond) {
				return nil, io.EOF
			}
			continue
		}
		c := &conn{Conn: inner, listener: l}
		if l.tls != nil {
			c.Conn, c.exact = secure(inner, l.tls), true
		}
		if l.add(c) {
			return c, nil
		}
		l.refused.add(l, nil)
		l.refuse(c.Conn)
	}
}

// refusedLog counts the connections that were refused since the last log line about them.
// Only Accept uses it.
type refusedLog struct {
	count  int
	logged time.Time
}

// refusedEvery is the minimum time between two log lines about refused connections.
const refusedEvery = 10 * time.Second

func (r *refusedLog) add(l *listener, err error) {
	r.count++
	if now := time.Now(); now.Sub(r.logged) >= refusedEvery {
		l.logger.Warn("client connections were refused", "count", r.count, "limit", l.limit, "error", err)
		r.count, r.logged = 0, now
	}
}

// pause sleeps for d. It returns false at once if the listener is closed.
func (l *listener) pause(d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-l.closed:
		return false
	}
}

func (l *listener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return l.Listener.Close()
}

func (l *listener) add(c *conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.conns) >= l.limit {
		return false
	}
	l.conns[c] = struct{}{}
	return true
}

func (l *listener) remove(c *conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.conns, c)
	if len(l.conns) == 0 {
		l.empty.Broadcast()
	}
}

func (l *listener) all() []*conn {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := make([]*conn, 0, len(l.conns))
	for c := range l.conns {
		out = append(out, c)
	}
	return out
}

// drain ends idle connections, and gives clients that are sending a request a short time to complete it.
func (l *listener) drain() {
	l.draining.Store(true)
	for _, c := range l.all() {
		_ = c.SetReadDeadline(time.Time{})
	}
}

// awaitAnswers waits until the connections whose response is being written read again, or are closed. Such a response
// may not say that the connection closes, so the client may have sent its next request. Once fasthttp has begun to
// stop, it would not read that.
func (l *listener) awaitAnswers() {
	end := time.Now().Add(answerGrace)
	for _, c := range l.all() {
		for c.state.Load() == stateAnswering && !c.stream.Load() && !c.over.Load() && time.Now().Before(end) {
			time.Sleep(time.Millisecond)
		}
	}
}

// revoke ends the streams that the given tokens do not permit. Their clients have the grace time to read the rest.
func (l *listener) revoke(c *credentials, grace time.Duration) {
	end := time.Now().Add(grace)
	for _, open := range l.all() {
		if p := open.permit.Load(); p != nil && p.check(c) != nil && open.revoked.CompareAndSwap(nil, &end) {
			_ = open.SetWriteDeadline(end)
		}
	}
}

// closeAll closes every connection at once, even during a request.
func (l *listener) closeAll() {
	for _, c := range l.all() {
		c.linger.Store(false)
		c.over.Store(true)
		_ = c.Conn.Close()
	}
}

// wait waits at most d until every connection has been closed.
func (l *listener) wait(d time.Duration) error {
	expired := false
	timer := time.AfterFunc(d, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		expired = true
		l.empty.Broadcast()
	})
	defer timer.Stop()
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.conns) > 0 {
		if expired {
			return context.DeadlineExceeded
		}
		l.empty.Wait()
	}
	return nil
}

// refuse answers a connection over the limit with an error. With TLS this takes a handshake, so only a few such
// connections are answered at a time and the others are closed without a response.
func (l *listener) refuse(c net.Conn) {
	answer := func(grace time.Duration) {
		_ = c.SetDeadline(time.Now().Add(grace))
		_, _ = c.Write(rawError(503, httperror.Overloaded("The server has reached its limit of connections")))
		_ = c.Close()
	}
	if l.tls == nil {
		answer(idleGrace)
		return
	}
	select {
	case l.refusing <- struct{}{}:
		l.refusals.Go(func() {
			answer(handshakeTime)
			<-l.refusing
		})
	default:
		_ = c.Close()
	}
}
