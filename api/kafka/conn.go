package kafka

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"runtime/debug"
	"sync/atomic"
	"time"

	"leat/api/gate"
	"leat/internal/arrival"
	"leat/internal/fault"
)

const (
	// smallRequest is the size of the largest request that is read into the connection's own buffer. It is also the
	// limit for a client that has not logged in.
	smallRequest = 16 << 10
	sizeBytes    = 4 // the size in front of every request and response
)

// chunk holds a part of a large request while it arrives.
type chunk [32 << 10]byte

// conn is a connection of a client. Its requests are answered in order, as Kafka does. Apart from busy, only the
// goroutine of serve changes it.
type conn struct {
	net.Conn
	server *Server
	calls  context.Context // ends when requests in progress have to end
	polls  context.Context // ends when the server begins to shut down, and with calls
	busy   atomic.Int32    // requests in progress

	endCalls, endPolls context.CancelFunc
	closeAt            time.Time // no request is read after it, unless it is zero

	overlapping []*overlapped // Produce requests that may be in progress, the oldest first
	burst       burst
	arrivals    gate.Arrivals
	login       login
	positions   positions
	slot        *gate.Slot // nil once the client has logged in
	buffer      []byte     // for small requests
	software    software
}

// errClose closes the connection without a log line of its own.
var errClose = errors.New("the request cannot be answered")

// serve answers requests until the connection ends.
func (c *conn) serve() {
	defer c.await(0)
	defer c.releaseBurst()
	for ; c.polls.Err() == nil; c.busy.Add(-1) {
		_ = c.SetReadDeadline(cmp.Or(c.closeAt, time.Now().Add(c.server.limits.IdleTimeout)))
		c.arrivals.Expect(len(c.burst.unread) > 0)
		c.readBurst()
		var head [sizeBytes]byte
		if _, err := io.ReadFull(c, head[:]); err != nil {
			return
		}
		c.busy.Add(1)
		if !c.request(int(int32(binary.BigEndian.Uint32(head[:])))) {
			return
		}
	}
}

// interrupt makes the requests in progress answer at once. serve then returns.
func (c *conn) interrupt() {
	c.endPolls()
	c.endCalls()
}

// discard closes the connection and releases its contexts.
func (c *conn) discard() {
	_ = c.Close()
	c.interrupt()
}

// request reads and answers one request. It returns false if the connection has to end.
func (c *conn) request(size int) bool {
	r := c.newCall()
	if !r.try(func() error { return r.read(size) }) {
		r.release()
		return false
	}
	if c.overlap(r, size) {
		c.buffer = nil // a small request still refers to it
		return true
	}
	c.await(0)
	return r.respond(nil) && !c.login.failed
}

func (c *conn) newCall() *call {
	g := c.server.config.Gate
	r := &call{conn: c, polls: c.polls, stamp: arrival.Stamp{At: c.arrivals.Next(), Burst: c.burst.requests}}
	r.ctx = arrival.NewContext(c.calls, &r.stamp)
	r.requestMemory.Budget, r.responseMemory.Budget = g.Requests, g.Responses
	r.requestMemory.Client, r.responseMemory.Client = c.Conn, c.Conn
	return r
}

// try runs a step of a request and reports whether it succeeded. A panic ends only this connection.
func (r *call) try(step func() error) (ok bool) {
	logger := r.server.config.Logger
	defer func() {
		if cause := recover(); cause != nil {
			logger.Error("a call failed", "call", r.name(), "panic", cause, "stack", string(debug.Stack()))
		}
	}()
	err := step()
	if f := fault.As(err); f != nil && f.Kind == fault.Unauthorized {
		r.auditRefusal(f)
	} else if err != nil && !errors.Is(err, errClose) && r.conn.polls.Err() == nil {
		r.server.config.Gate.Complain(time.Now(), logger, "a request of Kafka's protocol cannot be answered",
			"address", r.RemoteAddr(), "client", r.client, "call", r.name(), "error", err)
	}
	return err == nil
}

// receive reads a request of the size that the client has announced. The announcement itself holds no memory: the first
// half of a large request is read in chunks, and only then is a buffer for the whole of it allocated. If memory is
// short, the request waits for all of it at once, so that the budget is not spread over many incomplete requests.
func (r *call) receive(size int) ([]byte, error) {
	deadline := time.Now().Add(r.server.limits.ReadTimeout)
	fill := func(buffer []byte) error {
		defer r.arrivals.Client.ExcludeRead(time.Now())
		_ = r.SetReadDeadline(deadline)
		return transferError(&r.requestMemory, r.requestMemory.ReadFull(r.conn, buffer))
	}
	if size <= smallRequest {
		if cap(r.buffer) < size {
			r.buffer = make([]byte, size)
		}
		return r.buffer[:size], fill(r.buffer[:size])
	}
	r.requestMemory.Expect(int64(size))
	var chunks []*chunk
	defer func() {
		for _, c := range chunks {
			r.server.chunks.Put(c)
		}
		r.requestMemory.Give(int64(len(chunks) * len(chunk{})))
	}()
	for size > gate.FreeBytes && len(chunks)*len(chunk{}) < size/2 && r.requestMemory.Take(int64(len(chunk{}))) {
		chunks = append(chunks, r.server.chunks.Get().(*chunk))
		if err := fill(chunks[len(chunks)-1][:]); err != nil {
			return nil, err
		}
	}
	began := time.Now()
	if err := r.reserve(size - len(chunks)*len(chunk{})); err != nil {
		return nil, err
	}
	deadline = deadline.Add(time.Since(began)) // the wait does not count against the client
	request := make([]byte, 0, size)
	for _, c := range chunks {
		request = append(request, c[:]...)
		r.server.chunks.Put(c)
	}
	chunks = nil // their charge now stands for the copy
	return request[:size], fill(request[len(request):size])
}

// reserve charges memory for reading a request. If memory is short, it waits, and the client is not read meanwhile.
// Only the goroutine of serve calls it.
func (r *call) reserve(bytes int) error {
	if r.requestMemory.Take(int64(bytes)) {
		return nil
	}
	r.await(0) // this request will wait for the earlier ones, so it must not take the memory that they wait for
	if err := r.requestMemory.Wait(r.conn.polls, int64(bytes)); err != nil {
		return fmt.Errorf("%w: %w", r.requestMemory.Budget.Refuse("this request"), err)
	}
	return nil
}

// respond handles a request that has been read, and writes the response. o is nil unless the request overlaps with
// others. It returns false if the connection has to end.
func (r *call) respond(o *overlapped) bool {
	defer r.release()
	var out net.Buffers
	if !r.try(func() (err error) { out, err = r.answer(); return err }) {
		return false
	}
	r.request = nil
	r.requestMemory.Set(0) // a client that reads slowly holds only its response
	if out != nil && o != nil {
		out = o.takeTurn(out)
	}
	if out == nil {
		return true
	}
	_ = r.SetWriteDeadline(time.Now().Add(r.server.limits.WriteTimeout))
	return r.try(func() error { return transferError(&r.responseMemory, r.responseMemory.WriteBuffers(r.Conn, out)) })
}

// transferError returns the error that ends a connection after a read or write of an account has returned err.
func transferError(account *gate.Account, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, gate.ErrSlowClient):
		return account.Budget.Refuse("a client that is this slow")
	}
	return errClose
}

// release gives back all memory of the request.
func (r *call) release() {
	r.requestMemory.Set(0)
	r.responseMemory.Set(0)
	r.returnBuffers()
}
