package transport

import (
	"bytes"
	"runtime/debug"
	"slices"

	"github.com/gofiber/fiber/v2"
	"github.com/valyala/fasthttp"

	"leat/api/httperror"
	"leat/internal/fault"
)

// bodyConsumed is the key of the user value that marks a request whose body was read to its end.
type bodyConsumed struct{}

// serve handles every request that fasthttp could parse. It refuses ambiguous requests, which HTTP implementations
// parse differently (request smuggling). It closes a connection whose request was not read to its end, because fasthttp
// would wait for the rest.
func (s *Server) serve(c *fasthttp.RequestCtx) {
	connection, _ := c.Conn().(*conn)
	if connection != nil {
		connection.release() // the budget of the response before, if requests are pipelined
		connection.state.Store(stateHandling)
		connection.stream.Store(false)
		connection.permit.Store(nil)
		connection.revoked.Store(nil)
		defer func() {
			connection.state.Store(stateAnswering)
			// An anonymous connection is about to be closed, so its client must not send another request on it.
			if s.Stopping() || !connection.login.done {
				c.Response.SetConnectionClose()
			}
		}()
	}
	defer func() {
		if cause := recover(); cause != nil {
			s.logger.Error("a handler panicked", "path", string(c.Path()), "cause", cause, "stack", string(debug.Stack()))
			writeError(&c.Response, httperror.Classify(nil))
			c.Response.SetConnectionClose()
		}
	}()
	if err := checkHeaders(&c.Request.Header); err != nil {
		writeError(&c.Response, err)
		hangUp(c)
	} else if method := string(c.Method()); !slices.Contains(fiber.DefaultMethods, method) {
		writeError(&c.Response, httperror.MethodNotAllowed(method, ""))
	} else {
		s.route(c)
		s.holdAnswer(c, connection)
	}
	if c.Request.IsBodyStream() && c.UserValue(bodyConsumed{}) == nil && s.longBody(c) {
		hangUp(c)
	}
}

// longBody reports whether fasthttp may have left a part of the body unread when it called the handler.
func (s *Server) longBody(c *fasthttp.RequestCtx) bool {
	length := c.Request.Header.ContentLength()
	return length < 0 || length > min(headerBytes, s.limits.BodyBytes)
}

// hangUp closes the connection after the response, because part of the request is unread.
func hangUp(c *fasthttp.RequestCtx) {
	c.Response.SetConnectionClose()
	if connection, ok := c.Conn().(*conn); ok {
		connection.linger.Store(true)
	}
}

// checkHeaders returns an error for headers that fasthttp accepts, although they are ambiguous.
func checkHeaders(h *fasthttp.RequestHeader) *fault.Error {
	var lengths, authorizations int
	for line := range bytes.Lines(h.RawHeaders()) {
		name, value, _ := bytes.Cut(line, []byte(":"))
		is := func(header string) bool { return len(name) == len(header) && bytes.EqualFold(name, []byte(header)) }
		switch {
		case line[0] == ' ' || line[0] == '\t':
			return malformed("A header is folded over several lines, which is not supported")
		case is("Content-Length"):
			lengths++
		case is("Authorization"):
			authorizations++
		case is("Transfer-Encoding"):
			lengths++
			if !bytes.EqualFold(bytes.TrimSpace(value), []byte("chunked")) {
				return malformed("Transfer-Encoding has to be chunked")
			}
		}
	}
	switch {
	case lengths > 1:
		return malformed("The length of the body is given twice")
	case authorizations > 1:
		return malformed("Authorization is given twice")
	}
	return nil
}

func malformed(message string) *fault.Error {
	return fault.New(fault.Invalid, "malformed_request", "%s", message)
}
