package simnet

import (
	"bytes"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"
)

const (
	// bufferBytes is how far a writer can be ahead of its reader. It is Linux's default limit of a send buffer.
	bufferBytes = 4 << 20
	// packetBytes is the most that arrives at once.
	packetBytes = 64 << 10

	errReset = syscall.ECONNRESET
)

// packet has either bytes or, as the last one of its sender, the error for the reader.
type packet struct {
	due   time.Time
	bytes []byte
	end   error
}

// conn is one end of a connection.
type conn struct {
	host    *Host
	address *net.TCPAddr
	peer    *conn
	dialed  bool       // this end has opened the connection
	changed *sync.Cond // wakes readers and writers
	err     error      // why this end is closed; nil while it is open

	inFlight      []packet
	unread        int         // bytes that have been written, and that the peer has not read
	busyUntil     time.Time   // when the link will have sent the last packet, see Link.BytesPerSecond
	timer         *time.Timer // calls deliver
	writing       bool        // a Write is in progress
	userTimeout   time.Duration
	writeDeadline time.Time
	tap           func([]byte) // see Host.Tap; it does not change

	received     bytes.Buffer
	receivedAt   time.Time
	receivedEnd  error // of the peer's last packet
	readDeadline time.Time
	capture      *bytes.Buffer // all that was received; nil unless the host captures
}

func newConn(h *Host, address *net.TCPAddr) *conn {
	c := &conn{host: h, address: address, changed: sync.NewCond(&h.net.mu), receivedAt: time.Now()}
	c.timer = time.AfterFunc(time.Hour, func() {
		h.net.mu.Lock()
		defer h.net.mu.Unlock()
		c.deliver()
	})
	c.timer.Stop()
	return c
}

// send queues a packet.
func (c *conn) send(p packet) {
	n, from, to := c.host.net, c.host.ip, c.peer.host.ip
	if now := time.Now(); now.After(c.busyUntil) {
		c.busyUntil = now
	}
	if rate := n.link(from, to).BytesPerSecond; rate > 0 {
		c.busyUntil = c.busyUntil.Add(time.Duration(len(p.bytes)) * time.Second / time.Duration(rate))
	}
	p.due = c.busyUntil.Add(n.delay(from, to))
	c.inFlight = append(c.inFlight, p)
	c.unread += len(p.bytes)
	c.deliver()
}

// pathIsUp reports whether packets get to the peer.
func (c *conn) pathIsUp() bool {
	client, n := c, c.host.net
	if !c.dialed {
		client = c.peer
	}
	return n.carries(c.host.ip, c.peer.host.ip) && !n.link(client.host.ip, client.peer.host.ip).Firewall
}

// deliver hands the packets that are due to the peer, and sets the timer for the next one.
func (c *conn) deliver() {
	for len(c.inFlight) > 0 && !c.host.frozen {
		p := c.inFlight[0]
		wait := time.Until(p.due)
		switch {
		case wait > 0:
			c.timer.Reset(wait)
		case c.pathIsUp():
			c.inFlight = c.inFlight[1:]
			c.peer.receive(p)
			continue
		case c.userTimeout == 0 || p.end != nil:
		case wait+c.userTimeout > 0:
			c.timer.Reset(wait + c.userTimeout)
		default:
			c.abort(syscall.ETIMEDOUT)
		}
		return
	}
}

func (c *conn) receive(p packet) {
	switch {
	case p.end != nil:
		c.receivedEnd = p.end
		c.host.net.conns = slices.DeleteFunc(c.host.net.conns, func(other *conn) bool { return other == c.peer })
	case c.err == nil:
		c.received.Write(p.bytes)
		c.receivedAt = time.Now()
		if c.capture != nil {
			c.capture.Write(p.bytes)
		}
	}
	c.changed.Broadcast()
}

// close closes this end. The peer reads what has been written, and then io.EOF.
func (c *conn) close() {
	if c.err == nil {
		c.err = net.ErrClosed
		c.send(packet{end: io.EOF})
		c.changed.Broadcast()
	}
}

// abort closes this end with err, drops its bytes in flight, and resets the peer.
func (c *conn) abort(err error) {
	if c.err == nil {
		c.err = err
	}
	c.inFlight, c.busyUntil = nil, time.Time{}
	c.send(packet{end: opError("read", errReset)})
	c.changed.Broadcast()
}

// await waits until ready returns true. It fails if this end is closed, or at a deadline, which may change meanwhile.
func (c *conn) await(deadline *time.Time, ready func() bool) error {
	for {
		switch {
		case c.err != nil:
			return c.err
		case !deadline.IsZero() && time.Until(*deadline) <= 0:
			return os.ErrDeadlineExceeded
		case ready():
			return nil
		case deadline.IsZero():
			c.changed.Wait()
		default:
			timer := time.AfterFunc(time.Until(*deadline), func() { c.update(func() {}) })
			c.changed.Wait()
			timer.Stop()
		}
	}
}

// update calls f with the mutex held, and wakes readers and writers.
func (c *conn) update(f func()) {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	f()
	c.changed.Broadcast()
}

func (c *conn) Read(p []byte) (int, error) {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	readable := func() bool { return !c.host.frozen && (c.received.Len() > 0 || c.receivedEnd != nil) }
	if err := c.await(&c.readDeadline, readable); err != nil {
		return 0, opError("read", err)
	}
	if c.received.Len() == 0 {
		return 0, c.receivedEnd
	}
	n, err := c.received.Read(p)
	c.peer.unread -= n
	if c.peer.writing {
		c.peer.changed.Broadcast()
	}
	return n, err
}

// Write does not interleave its bytes with those of a concurrent call.
func (c *conn) Write(p []byte) (n int, err error) {
	if c.tap != nil {
		c.tap(p)
	}
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	if err := c.await(&c.writeDeadline, func() bool { return !c.writing }); err != nil {
		return 0, opError("write", err)
	}
	if c.unread+len(p) > bufferBytes {
		c.writing = true
		defer c.changed.Broadcast()
		defer func() { c.writing = false }()
	}
	writable := func() bool { return c.unread < bufferBytes || c.peerIsGone() }
	for n < len(p) {
		if err := c.await(&c.writeDeadline, writable); err != nil {
			return n, opError("write", err)
		}
		if c.peerIsGone() {
			return n, opError("write", syscall.EPIPE)
		}
		size := min(len(p)-n, bufferBytes-c.unread, packetBytes)
		c.send(packet{bytes: slices.Clone(p[n : n+size])})
		n += size
	}
	return n, nil
}

// peerIsGone reports whether this end knows that the peer reads no more.
func (c *conn) peerIsGone() bool {
	return c.receivedEnd != nil && (c.receivedEnd != io.EOF || c.peer.err != nil)
}

// CloseWrite closes the sending side of a simulated connection, which must not be written afterwards.
func CloseWrite(simulated net.Conn) {
	c := simulated.(*conn)
	c.update(func() { c.send(packet{end: io.EOF}) })
}

func (c *conn) Close() error {
	c.update(c.close)
	return nil
}

func (c *conn) SetDeadline(t time.Time) error {
	c.update(func() { c.readDeadline, c.writeDeadline = t, t })
	return nil
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.update(func() { c.readDeadline = t })
	return nil
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.update(func() { c.writeDeadline = t })
	return nil
}

// SetUserTimeout is TCP_USER_TIMEOUT: the connection fails if written bytes cannot be delivered within limit.
func (c *conn) SetUserTimeout(limit time.Duration) {
	c.update(func() { c.userTimeout = limit })
}

// SocketState returns what a kernel knows without a read: when bytes last arrived, whether some are unread, and whether
// the peer has closed the connection.
func (c *conn) SocketState() (received time.Time, unread, hungUp bool) {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	return c.receivedAt, c.received.Len() > 0, c.receivedEnd != nil
}

func (c *conn) LocalAddr() net.Addr  { return c.address }
func (c *conn) RemoteAddr() net.Addr { return c.peer.address }
