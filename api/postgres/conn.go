package postgres

import (
	"bufio"
	"context"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"leat/api/access"
	"leat/api/gate"
	"leat/api/postgres/session"
	"leat/internal/arrival"
	"leat/internal/fault"
	"leat/queries/adhoc/statements"
	"leat/queries/sql/settings"
	"leat/queries/sql/sqlstate"
)

const (
	// bufferBytes is the size of each buffer that an idle connection keeps.
	bufferBytes = 4 << 10
	// flushBytes is the size at which messages are written although more will follow.
	flushBytes = 32 << 10
	// unsentBytes is what may wait in the socket. A client that reads this much within Limits.Timeout stays connected.
	unsentBytes = 2 * gate.FreeBytes
	headBytes   = 5 // the kind and the size of a message
)

// errGone ends a connection without a last message.
var errGone = errors.New("the client has gone")

// conn is the connection of a client. Only its own goroutine uses it, except where a field says otherwise.
type conn struct {
	*Server
	socket net.Conn
	stream net.Conn // the socket, or TLS over it
	// certificate is the one that the client has got in the handshake of TLS, nil if it is not known.
	certificate *x509.Certificate
	// life ends with the connection. Any goroutine may call end; a cause with a SQLSTATE is the client's last message.
	life context.Context
	end  context.CancelCauseFunc

	// These do not change after the login, so that other goroutines may read them.
	key    cancelKey
	token  access.Digest
	grants access.Grants
	client []any // for the audit log

	mu     sync.Mutex
	cancel context.CancelFunc // ends ctx; guarded by mu
	ctx    context.Context    // of statements. It is replaced only after it has ended.
	// interrupted is set by a request to cancel that may concern a message that has not been read yet.
	interrupted atomic.Bool

	in         *bufio.Reader
	out        []byte
	writeUntil time.Time    // the deadline of the socket
	broken     bool         // a write has failed, perhaps within a message
	request    gate.Account // has the three parts below
	received   gate.Part    // for the current message
	copied     gate.Part    // for the data of a COPY
	trees      gate.Part    // for the statements that are being executed
	unread     gate.Account // for the messages that are being written, and the changes of a subscription
	hangup     *gate.Hangup
	arrivals   gate.Arrivals
	arrived    time.Time      // of the current message
	stamp      *arrival.Stamp // of the statements that are being executed

	session  *session.Session
	reported *settings.Values // as the client knows them
	script   string           // to which the position of an error refers
	result   result
	parsed   parseScope
	skipping bool // messages are ignored until Sync, because of an error
	synced   bool // the last message has been answered with ReadyForQuery
}

// serve answers a client until the connection ends, and closes it. keepSlot is gate.Slot.LogIn.
func (s *Server) serve(ctx context.Context, socket net.Conn, keepSlot func() bool) {
	c := &conn{Server: s, socket: socket, stream: socket, arrivals: gate.NewArrivals(s.config.Gate.Freezes, socket)}
	gate.LimitUnsent(socket, unsentBytes)
	c.request.Budget, c.request.Client = s.config.Gate.Requests, socket
	c.received.Account, c.copied.Account, c.trees.Account = &c.request, &c.request, &c.request
	c.unread.Budget, c.unread.Client = s.config.Gate.Responses, socket
	c.hangup = s.config.Gate.OnHangup(socket, func() { c.end(errGone) })
	c.life, c.end = context.WithCancelCause(ctx)
	c.ctx, c.cancel = context.WithCancel(c.life)
	context.AfterFunc(c.life, func() { _ = socket.SetReadDeadline(time.Unix(1, 0)) })
	defer func() {
		if fault.LogPanic(s.config.Logger, "a connection of Postgres's protocol", recover()) {
			c.out = nil
			c.end(sqlstate.Errorf(sqlstate.InternalError, "internal error; the log of the node says more"))
		}
		c.close()
	}()
	if err := c.start(keepSlot); err != nil {
		c.end(err)
		return
	}
	c.end(c.answerMessages())
}

func (c *conn) close() {
	if c.session != nil {
		c.sessions.Delete(c.key)
		c.session.Close()
	}
	c.release()
	if e := sqlstate.As(context.Cause(c.life)); e != nil {
		if e.Code == sqlstate.ProtocolViolation {
			c.config.Gate.Complain(time.Now(), c.config.Logger, "a message of Postgres's protocol cannot be read",
				"address", c.socket.RemoteAddr(), "error", e.Message)
		}
		c.send(errorMessage("FATAL", e))
		_ = c.Flush() // the client may have gone
	}
	_ = c.stream.Close()
}

// release gives back the memory of a message and of its statements.
func (c *conn) release() {
	c.received.Set(0)
	c.copied.Set(0)
	c.trees.Set(0)
}

// interrupt cancels the current statement. Any goroutine may call it.
func (c *conn) interrupt() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.interrupted.Store(true)
	c.cancel()
}

// forgetInterrupt keeps a request to cancel that came after its statement had ended from cancelling the next one.
func (c *conn) forgetInterrupt() {
	if c.ctx.Err() != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.ctx, c.cancel = context.WithCancel(c.life)
	}
}

// stamped returns the context for the statements of the current message. Their writes are refused once it is stale.
func (c *conn) stamped() context.Context {
	c.stamp = &arrival.Stamp{At: c.arrived, Client: c.arrivals.Client}
	return arrival.NewContext(c.ctx, c.stamp)
}

// readUntil sets the deadline for reading, without undoing the one by which the end of life interrupts a read.
func (c *conn) readUntil(deadline time.Time) {
	_ = c.socket.SetReadDeadline(deadline)
	if c.life.Err() != nil {
		_ = c.socket.SetReadDeadline(time.Unix(1, 0))
	}
}

func violation(format string, args ...any) *sqlstate.Error {
	return sqlstate.Errorf(sqlstate.ProtocolViolation, format, args...)
}

// receive reads a message, which is valid until the next call. An error ends the connection. pgproto3.Backend is not
// used for this, because it allocates the size that a message announces.
func (c *conn) receive(limit int) (kind byte, body []byte, _ error) {
	c.received.Set(0)
	head, err := c.awaitHead()
	if err != nil {
		return 0, nil, errGone
	}
	kind, size := head[0], int(int32(binary.BigEndian.Uint32(head[1:])))-4
	if size < 0 || size > limit {
		return 0, nil, violation("invalid message length %d; the limit is %d bytes", size, limit)
	}
	_, _ = c.in.Discard(headBytes)
	if size <= c.in.Buffered() {
		body, _ = c.in.Peek(size)
		_, _ = c.in.Discard(size)
		return kind, body, nil
	}
	defer c.readUntil(time.Time{})
	c.request.Expect(int64(size))
	defer c.request.Expect(0)
	for len(body) < size { // the buffer grows with what has arrived
		have, next := len(body), min(max(2*len(body), gate.FreeBytes), size)
		if err := c.reserve(&c.received, next-have); err != nil {
			return 0, nil, err
		}
		body = append(make([]byte, 0, next), body...)[:next]
		began := time.Now()
		c.readUntil(began.Add(c.config.Limits.Timeout))
		if err := c.request.ReadFull(c.in, body[have:]); err != nil {
			return 0, nil, errGone
		}
		c.arrivals.Client.ExcludeRead(began)
	}
	return kind, body, nil
}

// awaitHead waits for the head of the next message without consuming it, and notes when the message arrived.
func (c *conn) awaitHead() ([]byte, error) {
	if !c.synced { // otherwise ready has done it
		c.arrivals.Expect(c.in.Buffered() > 0)
	}
	head, err := c.in.Peek(headBytes)
	c.arrived = c.arrivals.Next()
	if c.interrupted.Swap(false) { // pgx sends Terminate as soon as its request to cancel has been answered
		c.arrived = c.arrivals.Cancelled()
	}
	return head, err
}

// reserve charges memory, and waits for it if it is short.
func (c *conn) reserve(part *gate.Part, bytes int) error {
	if part.Take(int64(bytes)) {
		return nil
	}
	ctx, cancel := context.WithTimeout(c.life, c.config.Limits.Timeout)
	defer cancel()
	if part.Wait(ctx, int64(bytes)) != nil {
		return sqlstate.Errorf(sqlstate.OutOfMemory, "%s", part.Account.Budget.Refuse("a message of this size").Message)
	}
	return nil
}

// changesMeter returns the meter for the changes of subscriptions.
func (c *conn) changesMeter() *gate.Meter {
	return &gate.Meter{
		Account: &c.unread, Copies: statements.ChangeCopies, Context: c.life, Timeout: statements.DefaultTimeout,
		Work: "this subscription",
	}
}

// send adds a message to those that Flush writes.
func (c *conn) send(message pgproto3.BackendMessage) {
	if out, err := message.Encode(c.out); err != nil {
		c.end(sqlstate.Errorf(sqlstate.ProgramLimitExceeded, "%v", err))
	} else {
		c.out = out
	}
}

func (c *conn) flushIfFull() error {
	if len(c.out) < flushBytes {
		return nil
	}
	return c.Flush()
}

// Flush writes the messages. An error ends the connection.
func (c *conn) Flush() error {
	out := c.out
	c.out = out[:0]
	if cap(out) > gate.FreeBytes {
		c.out = nil
		part := gate.Part{Account: &c.unread}
		defer part.Set(0)
		c.broken = c.broken || c.reserve(&part, len(out)) != nil
	}
	for timeout := c.config.Limits.Timeout; len(out) > 0 && !c.broken; {
		if time.Until(c.writeUntil) < timeout { // moving it for every answer would cost too much
			c.writeUntil = time.Now().Add(timeout + timeout/8)
			_ = c.socket.SetWriteDeadline(c.writeUntil)
		}
		n, err := c.unread.Write(c.stream, out[:min(len(out), gate.FreeBytes)])
		out, c.broken = out[n:], err != nil
	}
	if c.broken {
		c.end(errGone)
		return errGone
	}
	return nil
}
