package kafka

import (
	"crypto/tls"
	"encoding/binary"
	"maps"
	"net"
	"runtime"
	"time"

	"leat/internal/tick"
)

// librdkafka sends a request for each partition. With many partitions, that is a steady stream of tiny requests, and
// most of their cost is system calls and raft entries. So such a connection is served in bursts: it is read at
// intervals, and responses that are ready together are written together. That does not delay a client that waits for
// each response, or one that sends all its partitions in each request.

const (
	// burstInterval is the time between two reads. An idempotent producer has only five requests in progress, so a
	// longer interval would make its batches larger and cheaper, but also later.
	burstInterval = 2 * time.Millisecond
	// maxUnsentBytes limits the responses that wait for a later one.
	maxUnsentBytes = 8 << 10
)

// burst has the requests that a connection has read ahead.
type burst struct {
	buffer   *chunk // nil between bursts
	unread   []byte // in buffer
	requests int    // that begin in buffer
	last     time.Time
	full     bool // the last burst filled the buffer, so more is waiting
}

// Read implements io.Reader. It first returns the rest of the last burst.
func (c *conn) Read(p []byte) (int, error) {
	if len(c.burst.unread) == 0 {
		return c.Conn.Read(p)
	}
	n := copy(p, c.burst.unread)
	c.burst.unread = c.burst.unread[n:]
	return n, nil
}

// readBurst is called before a request is read. If many requests are in progress, it waits for the next burst.
func (c *conn) readBurst() {
	b := &c.burst
	if len(b.unread) > 0 {
		return
	}
	c.releaseBurst()
	if len(c.overlapping) < maxOverlapping || !c.isScattered() || !c.seesNext() {
		return
	}
	if !b.full && tick.Sleep(c.polls, time.Until(b.last.Add(burstInterval))) != nil {
		return
	}
	b.last, b.full = time.Now(), false
	if !c.hasNext() { // an idle connection must not hold a buffer
		return
	}
	b.buffer = c.server.chunks.Get().(*chunk)
	n, _ := c.Conn.Read(b.buffer[:]) // the next read returns the error again
	b.unread, b.full = b.buffer[:n], n == len(b.buffer)
	for at := int64(0); at+sizeBytes <= int64(n); b.requests++ {
		at += sizeBytes + int64(binary.BigEndian.Uint32(b.unread[at:]))
	}
}

func (c *conn) releaseBurst() {
	if b := &c.burst; b.buffer != nil {
		c.server.chunks.Put(b.buffer)
		b.buffer, b.unread, b.requests = nil, nil, 0
	}
}

// isScattered reports whether the last two requests in progress are small, and are for two different partitions.
func (c *conn) isScattered() bool {
	before, last := c.overlapping[len(c.overlapping)-2], c.overlapping[len(c.overlapping)-1]
	if !before.isSmall || !last.isSmall || len(before.batches) != 1 || len(last.batches) != 1 {
		return false
	}
	return !maps.EqualFunc(before.batches, last.batches, func(_, _ *progress) bool { return true })
}

// seesNext reports whether the socket shows what has arrived. TLS reads ahead, so then it does not.
func (c *conn) seesNext() bool {
	_, encrypted := c.Conn.(*tls.Conn)
	return !encrypted && c.arrivals.SeesNext()
}

// hasNext reports whether bytes of another request have arrived. Without seesNext it may miss them.
func (c *conn) hasNext() bool { return len(c.burst.unread) > 0 || c.arrivals.HasNext() }

// takeTurn waits until the earlier requests have been answered, and returns what has to be written. That is nothing if
// the next response is ready, which then includes this one.
func (o *overlapped) takeTurn(response net.Buffers) net.Buffers {
	o.ready.Store(true)
	if o.turn != nil {
		<-o.turn
	}
	next := o.next.Load()
	if next != nil && !next.ready.Load() {
		runtime.Gosched() // the same raft entry has probably ended its wait
	}
	size := len(o.unsent)
	for _, part := range response {
		size += len(part)
	}
	unsent := o.unsent
	o.unsent = nil
	switch {
	case next != nil && next.ready.Load() && size <= maxUnsentBytes:
		for _, part := range response {
			unsent = append(unsent, part...)
		}
		next.unsent = unsent
		return nil
	case unsent != nil:
		return append(net.Buffers{unsent}, response...)
	}
	return response
}
