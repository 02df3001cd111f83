package transport

import (
	"cmp"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"leat/api/gate"
)

// writePart is the number of bytes of a response that are written within one write timeout.
const writePart = 64 << 10

// The states of a connection.
const (
	stateIdle      int32 = iota // waiting for a request
	stateReceiving              // a request has begun to arrive
	stateHandling               // its handler runs
	stateAnswering              // its answer is being written
)

// conn is a client connection with the state of its current request.
type conn struct {
	net.Conn
	listener *listener
	login    login
	state    atomic.Int32
	answer   gate.Account              // for the response, until the client has read it
	recycle  func()                    // returns the buffer of the response to its pool; may be nil
	bulk     bool                      // the connection has had a large response
	linger   atomic.Bool               // part of the request is unread: drain it before closing
	stream   atomic.Bool               // the answer is a Stream
	download atomic.Bool               // the answer is a Download
	reset    atomic.Bool               // see resetOnClose
	usesDisk atomic.Bool               // the current request may wait for the disk
	patience time.Duration             // time allowed to write a part of a download; 0 = the write timeout
	permit   atomic.Pointer[grounds]   // what authorizes the stream; nil if there is no stream
	revoked  atomic.Pointer[time.Time] // when a revoked stream ends, even if the client has not read all of it
	arrivals gate.Arrivals
	arrived  time.Time // of the current request
	once     sync.Once
	closeErr error
}

// release returns the memory of the last response, which has been written.
func (c *conn) release() {
	c.answer.Set(0)
	if c.recycle != nil {
		c.recycle()
		c.recycle = nil
	}
}

// abort closes the connection at once, even during a request. Any goroutine may call it.
func (c *conn) abort() {
	c.linger.Store(false)
	_ = c.disconnect()
}

// disconnect closes the socket. Before a reset, TLS must not announce an orderly end.
func (c *conn) disconnect() error {
	if c.reset.Load() {
		return c.socket().Close()
	}
	return c.Conn.Close()
}

// socket returns the connection below TLS.
func (c *conn) socket() net.Conn {
	if s, ok := c.Conn.(*secured); ok {
		return s.plain
	}
	return c.Conn
}

func (c *conn) Read(p []byte) (int, error) {
	c.release()
	// A read after a response waits for the next request.
	if c.state.CompareAndSwap(stateAnswering, stateIdle) {
		c.usesDisk.Store(false)
		if c.listener.draining.Load() {
			_ = c.SetReadDeadline(time.Time{})
		}
	}
	if c.state.Load() != stateIdle {
		defer c.arrivals.Client.ExcludeRead(time.Now())
	}
	n, err := c.Conn.Read(p)
	if n == 0 && c.state.Load() == stateIdle && errors.Is(err, os.ErrDeadlineExceeded) {
		n, err = c.readArrived(p)
	}
	if !c.login.done && !c.login.scan(p[:n]) {
		n, err = 0, io.EOF
	}
	if n > 0 {
		if c.state.CompareAndSwap(stateIdle, stateReceiving) {
			c.arrived = c.arrivals.Next()
		}
		return n, err
	}
	switch state := c.state.Load(); {
	case state == stateIdle && errors.Is(err, os.ErrDeadlineExceeded):
		return 0, io.EOF // there is no request to answer
	case state == stateHandling && errors.Is(err, io.EOF):
		return 0, io.ErrUnexpectedEOF // fasthttp takes io.EOF for the end of the body, even if a part is missing
	}
	return n, err
}

// readArrived reads a request that arrived before the read deadline. A read after the deadline fails even if there is
// one, and on a busy machine the deadline may pass before the connection is read.
func (c *conn) readArrived(p []byte) (int, error) {
	if err := c.Conn.SetReadDeadline(time.Now().Add(arrivedGrace)); err != nil {
		return 0, err
	}
	return c.Conn.Read(p)
}

// Write writes p. Each part of a large answer or a stream has a write timeout of its own: so a slow client is served,
// and one that has stopped reading is disconnected.
func (c *conn) Write(p []byte) (n int, err error) {
	if len(p) <= writePart && !c.stream.Load() {
		return c.answer.Write(c.Conn, p)
	}
	for err == nil && len(p) > 0 {
		if err := c.SetWriteDeadline(time.Now().Add(cmp.Or(c.patience, c.listener.timeout))); err != nil {
			return n, err
		}
		var written int
		written, err = c.answer.Write(c.Conn, p[:min(len(p), writePart)])
		n, p = n+written, p[written:]
	}
	return n, err
}

// SetReadDeadline sets the read deadline. While the server drains, it sets an earlier one if t is too late.
func (c *conn) SetReadDeadline(t time.Time) error {
	if c.listener.draining.Load() {
		grace := readGrace
		if c.state.Load() == stateIdle {
			grace = idleGrace
		}
		if end := time.Now().Add(grace); t.IsZero() || t.After(end) {
			t = end
		}
	}
	return ignoreClosed(c.Conn.SetReadDeadline(t))
}

// SetWriteDeadline sets the write deadline. If the connection has a revoked stream that ends earlier, it sets that time
// instead.
func (c *conn) SetWriteDeadline(t time.Time) error {
	for {
		end := c.revoked.Load()
		if end != nil && (t.IsZero() || t.After(*end)) {
			t = *end
		}
		if err := ignoreClosed(c.Conn.SetWriteDeadline(t)); err != nil || c.revoked.Load() == end {
			return err
		}
		// The stream was revoked concurrently, and this call may have overwritten its deadline: try again.
	}
}

// SetDeadline sets both deadlines.
func (c *conn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

// ignoreClosed returns nil for the error of a closed connection, which the next read or write reports anyway. If a
// deadline cannot be set, fasthttp does not call the function of a hijacked connection, and that has to release memory.
func ignoreClosed(err error) error {
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

// Close closes the connection. If part of a request is unread, Close first discards it for up to lingerTime: closing at
// once would send a reset, and the client's system may then drop the response.
func (c *conn) Close() error {
	c.answer.Set(0) // the buffer is not recycled, because another goroutine may be writing it
	c.once.Do(func() {
		half, ok := c.Conn.(interface{ CloseWrite() error })
		if ok && c.linger.Load() && !c.reset.Load() && half.CloseWrite() == nil {
			_ = c.Conn.SetReadDeadline(time.Now().Add(lingerTime))
			_, _ = io.CopyN(io.Discard, c.Conn, lingerBytes)
		}
		c.closeErr = c.disconnect()
		c.listener.Remove(c)
	})
	return c.closeErr
}
