package transport

import (
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"leat/api/gate"
	"leat/api/httperror"
	"leat/internal/tick"
)

// How long a connection stays open while the server drains, and after an error response to a request that was not read
// to its end.
const (
	idleGrace   = 100 * time.Millisecond // for a request that is on its way
	readGrace   = 2 * time.Second        // for the rest of a request that is being received
	lingerTime  = time.Second
	lingerBytes = 64 << 20

	arrivedGrace  = 5 * time.Millisecond // to read a request that has arrived
	drainPoll     = 5 * time.Millisecond
	handshakeTime = 5 * time.Second // for a client over the limit, including its answer
)

// listener accepts client connections for fasthttp. It answers connections over its limit with an error body.
type listener struct {
	*gate.Listener[*conn]
	gate     *gate.Gate
	tls      *tls.Config   // nil = connections are not encrypted
	timeout  time.Duration // for the client to read one part of a response
	draining atomic.Bool
	refusing chan struct{} // has an element for every refusal in progress that needs a TLS handshake
	refusals sync.WaitGroup
}

func newListener(inner net.Listener, config *tls.Config, g *gate.Gate, timeout time.Duration,
	logger *slog.Logger) *listener {
	l := &listener{
		Listener: gate.Listen[*conn](inner, g.Connections, logger), gate: g, tls: config, timeout: timeout,
		refusing: make(chan struct{}, 16),
	}
	l.Farewell = l.farewell
	return l
}

// farewell returns the answer for a connection that loses its slot, unless it is encrypted or has an answer already.
func (l *listener) farewell(c *conn) []byte {
	if l.tls != nil || c.state.Load() >= stateHandling {
		return nil
	}
	return tooManyConnections()
}

func tooManyConnections() []byte {
	return rawError(503, httperror.Overloaded("The node has reached its limit of connections: try again later"))
}

// Accept waits for a connection. It fails only when the listener is closed.
func (l *listener) Accept() (net.Conn, error) {
	c, err := l.Admit(l.wrap, func(c *conn) { l.refuse(c.Conn) })
	if err != nil {
		return nil, io.EOF
	}
	return c, nil
}

func (l *listener) wrap(inner net.Conn, slot *gate.Slot) *conn {
	arrivals := gate.NewArrivals(l.gate.Freezes, inner)
	if l.tls != nil {
		inner = secure(inner, l.tls)
	}
	return &conn{
		Conn: inner, listener: l, login: login{gate: l.gate, slot: slot}, arrivals: arrivals,
		answer: gate.Account{Budget: l.gate.Responses, Client: inner},
	}
}

// drain ends idle connections, and gives clients that are sending a request a short time to complete it.
func (l *listener) drain() {
	l.draining.Store(true)
	for _, c := range l.All() {
		_ = c.SetReadDeadline(time.Time{})
	}
}

// awaitRequests waits until the drain has closed all connections, or ctx ends. It does not wait for downloads, which
// may take any time.
func (l *listener) awaitRequests(ctx context.Context) error {
	for slices.ContainsFunc(l.All(), func(c *conn) bool { return !c.download.Load() }) {
		if err := tick.Sleep(ctx, drainPoll); err != nil {
			return err
		}
	}
	return nil
}

// revoke ends the streams that the given tokens do not permit. Their clients have the grace time to read the rest.
func (l *listener) revoke(c *gate.Credentials, grace time.Duration) {
	end := time.Now().Add(grace)
	for _, open := range l.All() {
		if p := open.permit.Load(); p != nil && p.check(c) != nil && open.revoked.CompareAndSwap(nil, &end) {
			_ = open.SetWriteDeadline(end)
		}
	}
}

// closeAll closes every connection at once, even during a request.
func (l *listener) closeAll() {
	for _, c := range l.All() {
		c.abort()
	}
}

// refuse answers a connection over the limit with an error. With TLS this takes a handshake, so only a few such
// connections are answered at a time and the others are closed without a response.
func (l *listener) refuse(c net.Conn) {
	answer := func(grace time.Duration) {
		_ = c.SetDeadline(time.Now().Add(grace))
		_, _ = c.Write(tooManyConnections())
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
