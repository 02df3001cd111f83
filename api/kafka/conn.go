package kafka

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/api/gate"
)

const (
	// smallRequest is the size up to which a request takes nothing from the budget of the server.
	smallRequest = 16 << 10
	// maxOther is the largest request other than Produce. The arrays of a decoded request take up to expansion times
	// the memory of its bytes.
	maxOther  = 1 << 20
	expansion = 64
)

// conn is a connection of a client. Its requests are answered one after the other, in order, as Kafka does.
type conn struct {
	net.Conn
	server *Server
	calls  context.Context // ends when requests in progress have to end
	polls  context.Context // ends when long polls have to end
	busy   atomic.Int32    // requests in progress

	overlapping []*overlapped // Produce requests that may be in progress, the oldest first; only serve uses it

	turn   <-chan struct{} // if it is not nil, it is closed when the answer may be written
	login  login
	in     []byte // buffer of the request
	out    []byte // buffer of the answer
	client string // name that the client gives itself
}

// errClose closes the connection, because the client cannot be answered.
var errClose = errors.New("the request cannot be answered")

// serve answers requests until the connection ends.
func (c *conn) serve() {
	defer c.await(nil, 0)
	for ; ; c.busy.Add(-1) {
		if c.server.ending() {
			return
		}
		_ = c.SetReadDeadline(time.Now().Add(c.server.limits.IdleTimeout))
		var head [4]byte
		if _, err := io.ReadFull(c, head[:]); err != nil {
			return
		}
		c.busy.Add(1)
		size := int64(int32(binary.BigEndian.Uint32(head[:])))
		if size < 0 || size > int64(c.server.limits.RequestBytes) {
			c.server.config.Logger.Warn("a client sent a request over the limit, or does not speak Kafka's protocol",
				"address", c.RemoteAddr(), "size_bytes", size, "limit_bytes", c.server.limits.RequestBytes)
			return
		}
		if !c.request(int(size)) {
			return
		}
	}
}

// request reads, answers and writes one request. It returns false if the connection has to end.
func (c *conn) request(size int) bool {
	reserved := int64(0)
	if size > smallRequest {
		if !c.reserve(int64(size)) {
			return false
		}
		reserved = int64(size)
	}
	defer func() { c.server.memory.Give(reserved) }()
	_ = c.SetReadDeadline(time.Now().Add(c.server.limits.ReadTimeout))
	if cap(c.in) < size {
		c.in = make([]byte, size)
	}
	c.in = c.in[:size]
	if _, err := io.ReadFull(c, c.in); err != nil {
		return false
	}
	if reserved > 0 && c.overlap(reserved) {
		reserved = 0
		return true
	}
	c.await(nil, 0)
	return c.respond()
}

// respond answers the request in c.in. It returns false if the connection has to end.
func (c *conn) respond() bool {
	c.out = append(c.out[:0], 0, 0, 0, 0) // its size
	held, err := c.answer()
	defer c.server.memory.Give(held)
	if err != nil {
		if !errors.Is(err, errClose) {
			c.server.config.Logger.Warn("a request of Kafka's protocol could not be read", "address", c.RemoteAddr(),
				"client", c.client, "error", err)
		}
		return false
	}
	if len(c.out) > 4 { // produce requests with acks=0 have no answer
		binary.BigEndian.PutUint32(c.out, uint32(len(c.out)-4))
		if c.turn != nil {
			<-c.turn
		}
		_ = c.SetWriteDeadline(time.Now().Add(c.server.limits.WriteTimeout))
		if _, err := c.Write(c.out); err != nil {
			return false
		}
	}
	if cap(c.in) > smallRequest {
		c.in = nil
	}
	if cap(c.out) > smallRequest {
		c.out = nil
	}
	return true
}

// reserve waits for memory, and does not read from the client until then. It returns false if the server stops.
func (c *conn) reserve(bytes int64) bool {
	for !c.server.memory.Take(bytes) {
		select {
		case <-c.polls.Done():
			return false
		case <-time.After(5 * time.Millisecond):
		}
	}
	return true
}

// answer appends the answer to the request in c.in to c.out. held is the memory that the answer has taken from the
// budget.
func (c *conn) answer() (held int64, err error) {
	if c.login.raw {
		return 0, c.login.answerRaw(c)
	}
	key, version, correlation, body, err := c.readHeader()
	if err != nil {
		return 0, err
	}
	served := c.server.calls[kmsg.Key(key)]
	r := call{conn: c, ctx: c.calls, served: served, version: version}
	r.requestMemory, r.responseMemory.Budget = &gate.Account{Budget: c.server.memory}, c.server.memory
	defer func() { held = max(r.responseMemory.Held()-gate.FreeBytes, 0) }()
	var granted bool
	if r.rights, granted = c.login.grants(c.server.config.Tokens()); !granted && (served == nil || !served.public) {
		return 0, errClose // Kafka does the same; clients report that they have to log in
	}
	c.out = binary.BigEndian.AppendUint32(c.out, correlation)
	if served == nil || version < served.min || version > served.max {
		if key == kmsg.ApiVersions.Int16() {
			c.out = unsupportedVersions().AppendTo(c.out)
			return 0, nil
		}
		return 0, errors.New("client asks for " + kmsg.NameForKey(key) + " in a version that is not supported")
	}
	if served.raw != nil {
		err := served.raw(&r, body)
		return 0, err
	}
	if len(body) > maxOther || len(body) > smallRequest && !c.reserve(expansion*int64(len(body))) {
		return 0, errors.New(kmsg.NameForKey(key) + " is over the limit of 1 MiB")
	}
	if len(body) > smallRequest {
		defer c.server.memory.Give(expansion * int64(len(body)))
	}
	request := kmsg.RequestForKey(key)
	request.SetVersion(version)
	if err := request.ReadFrom(body); err != nil {
		return 0, err
	}
	response, err := served.handle(&r, request)
	if err != nil {
		return 0, err
	}
	response.SetVersion(version)
	if response.IsFlexible() && key != kmsg.ApiVersions.Int16() { // its header never has tags
		c.out = append(c.out, 0)
	}
	c.out = response.AppendTo(c.out)
	return 0, nil
}

// readHeader reads the header of the request in c.in.
func (c *conn) readHeader() (key, version int16, correlation uint32, body []byte, err error) {
	r := kbin.Reader{Src: c.in}
	key, version, correlation = r.Int16(), r.Int16(), uint32(r.Int32())
	c.client = orEmpty(r.NullableString())
	if request := kmsg.RequestForKey(key); request != nil {
		request.SetVersion(version)
		if request.IsFlexible() {
			kmsg.SkipTags(&r)
		}
	}
	if !r.Ok() {
		err = errors.New("the header of the request is cut short")
	}
	return key, version, correlation, r.Src, err
}
