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
// parse differently (request smuggling). It closes a connection whose request was not read to its end, because the rest
// must not be parsed as another request.
func (s *Server) serve(c *fasthttp.RequestCtx) {
	connection, _ := c.Conn().(*conn)
	if connection != nil {
		connection.release() // the budget of the response before, if requests are pipelined
		connection.state.Store(stateHandling)
		connection.stream.Store(false)
		connection.permit.Store(nil)
		connection.revoked.Store(nil)
		defer func() {
			connection.state.Store(stateAnswering) // before looking at Stopping: see listener.awaitAnswers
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

// checkHeaders returns an error for headers that HTTP implementations could interpret differently.
func checkHeaders(h *fasthttp.RequestHeader) *fault.Error {
	var host, length, encoding, authorization int
	for raw := h.RawHeaders(); len(raw) > 0; {
		var line []byte
		line, raw, _ = bytes.Cut(raw, []byte("\n"))
		line = bytes.TrimSuffix(line, []byte("\r"))
		if bytes.IndexByte(line, '\r') >= 0 || bytes.IndexByte(line, 0) >= 0 {
			return malformed("A header contains a carriage return or a null byte")
		}
		name, value, _ := bytes.Cut(line, []byte(":"))
		switch {
		case len(line) > 0 && (line[0] == ' ' || line[0] == '\t'):
			return malformed("A header is folded over several lines, which is not supported")
		case len(name) == len("Host") && bytes.EqualFold(name, []byte("Host")):
			host++
		case len(name) == len("Content-Length") && bytes.EqualFold(name, []byte("Content-Length")):
			length++
		case len(name) == len("Authorization") && bytes.EqualFold(name, []byte("Authorization")):
			authorization++
		case len(name) == len("Transfer-Encoding") && bytes.EqualFold(name, []byte("Transfer-Encoding")):
			encoding++
			if !bytes.EqualFold(bytes.Trim(value, " \t"), []byte("chunked")) {
				return malformed("Transfer-Encoding has to be chunked")
			}
		}
	}
	switch {
	case length > 1 || encoding > 1 || length+encoding > 1:
		return malformed("The length of the body is given twice")
	case host > 1 || host == 0 && h.IsHTTP11():
		return malformed("The request needs exactly one Host header")
	case authorization > 1:
		return malformed("Authorization is given twice")
	}
	return nil
}

func malformed(message string) *fault.Error {
	return fault.New(fault.Invalid, "malformed_request", "%s", message)
}
