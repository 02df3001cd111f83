package transport

import (
	"bytes"
	"context"
	"io"
	"iter"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"
	"github.com/valyala/fasthttp"

	"leat/api/access"
	"leat/api/gate"
	"leat/codecs"
	"leat/internal/arrival"
	"leat/internal/fault"
	"leat/internal/loss"
)

// Media types of responses.
const (
	TypeJSON   = "application/json"
	TypeNDJSON = "application/x-ndjson"
	TypeEvents = "text/event-stream"
	TypeText   = "text/plain; charset=utf-8"
)

// Request is one request and its response. Only its handler may use it. It is reused, so neither the Request nor bytes
// that it returned may be kept after the handler has returned.
type Request struct {
	Params  Params
	Grants  access.Grants // of the request's token
	Started time.Time

	server      *Server
	http        *fiber.Ctx
	credentials *gate.Credentials // the tokens that the request was checked against
	body        *[]byte           // pooled
	conn        *conn             // nil if the request did not come through the listener
	memory      gate.Account      // for the body and its copies
	unconnected gate.Account      // for the response if conn is nil
	borrows     bool              // the body is over its limit, and still in a buffer of the workspace
	consumed    bool              // the body was read to its end
	isUpload    bool              // the body was the field of a form
	uploaded    string            // name of the file in that field
	isWholeForm bool              // see WholeForm
	isDownload  bool              // see Download
	canConsent  bool              // the route has the parameter AllowLoss
	consents    bool              // its value
	secret      bool              // see HideBody
	audited     []any             // see Administers
	trailer     func() string     // see SetTrailer
	receiver    *receiver         // see WhileReceiving
	ends        []func()          // see AtEnd
}

// finish releases the buffers and the budget of the request, and returns it to the pool.
func (r *Request) finish() {
	s := r.server
	for _, end := range r.ends {
		end()
	}
	if r.conn != nil {
		r.conn.arrivals.Client.EndRequest()
	}
	if r.body != nil {
		s.recycleBody(r.body)
	}
	r.memory.Set(0)
	r.unconnected.Set(0)
	if r.consumed && s.longBody(r.http.Context()) {
		r.http.Context().SetUserValue(bodyConsumed{}, true)
	}
	clear(r.ends)
	*r = Request{ends: r.ends[:0]}
	s.requests.Put(r)
}

// authorize determines the grants of the request and checks that they include a scope of the route, with any prefix.
func (r *Request) authorize(route *Route) error {
	r.credentials = r.server.gate.Credentials()
	if r.credentials.Open() && r.isFromOtherPage(route) {
		return fault.New(fault.Forbidden, "cross_origin",
			"This node has no tokens, so it accepts only requests to a loopback address, and none from web pages of other "+
				"origins: use a loopback address, or set LEAT_TOKENS")
	}
	grants, ok := r.credentials.Login(r.token())
	if !ok && r.server.config.Redirects() {
		return fault.New(fault.Unauthorized, "unauthorized", "A valid token is required: Authorization: Bearer TOKEN. "+
			"Many clients drop this header when they follow a redirect to another node; nodes started with --proxy-writes "+
			"do not redirect")
	}
	if !ok {
		return access.Unauthorized()
	}
	if !grants.Have(route.Scope) {
		return access.Forbidden(route.Scope, "")
	}
	r.Grants = grants
	return nil
}

// token returns the digest of the request's token, the zero Digest if it has none.
func (r *Request) token() access.Digest {
	if header := r.Header("Authorization"); len(header) > 0 {
		return access.Sent(header)
	}
	return access.Digest{}
}

// Open reports whether the server has no tokens.
func (r *Request) Open() bool { return r.credentials.Open() }

// Method returns the HTTP method of the request.
func (r *Request) Method() string { return r.http.Method() }

// Header returns the value of a request header, nil if it is missing.
func (r *Request) Header(name string) []byte { return r.http.Context().Request.Header.Peek(name) }

// HeaderList returns the value of a request header that has a list, which may be spread over several headers.
func (r *Request) HeaderList(name string) string {
	return string(bytes.Join(r.http.Context().Request.Header.PeekAll(name), []byte(", ")))
}

// HeadersAfter iterates over the headers whose names begin with prefix. It yields the rest of each name as the client
// spelled it, not in canonical form.
func (r *Request) HeadersAfter(prefix string) iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) {
		for line := range bytes.Lines(r.http.Context().Request.Header.RawHeaders()) {
			if len(line) < len(prefix) || !strings.EqualFold(string(line[:len(prefix)]), prefix) {
				continue
			}
			name, value, _ := bytes.Cut(line[len(prefix):], []byte{':'})
			if !yield(name, bytes.TrimSpace(value)) {
				return
			}
		}
	}
}

// Path decodes a parameter of the path: "topic" is the part at ":topic" in the route. The result is a copy; ok is false
// if it is not percent-encoded correctly.
func (r *Request) Path(name string) (text string, ok bool) {
	text = r.RawPath(name)
	if strings.IndexByte(text, '%') < 0 {
		return strings.Clone(text), true
	}
	text, err := url.PathUnescape(text)
	return text, err == nil
}

// RawPath returns a parameter of the path without decoding it. The string is only valid until the handler returns.
func (r *Request) RawPath(name string) string {
	if name == "*" {
		name = "*1" // as fiber calls the first one, which saves it a new string
	}
	return r.http.Params(name)
}

// Chunked reports whether the request has no Content-Length: the client may stream the body, and have nothing left to
// send after a redirect.
func (r *Request) Chunked() bool { return r.http.Context().Request.Header.ContentLength() == -1 }

// AtEnd calls end after the handler has returned.
func (r *Request) AtEnd(end func()) { r.ends = append(r.ends, end) }

// Timeout returns a context that ends after d, with the request, or when the server has shut down.
func (r *Request) Timeout(d time.Duration) context.Context {
	ctx, end := context.WithTimeout(r.stamped(r.server.base), d)
	r.AtEnd(end)
	if r.canConsent {
		return loss.WithConsent(ctx, r.consents)
	}
	return ctx
}

// stamped adds the arrival of the request to a context, so that its writes are refused once it is stale or abandoned.
func (r *Request) stamped(ctx context.Context) context.Context {
	if c, ok := r.http.Context().Conn().(*conn); ok {
		return arrival.NewContext(ctx, &arrival.Stamp{At: c.arrived, Client: c.arrivals.Client})
	}
	return ctx
}

// Deadline returns a context with the default timeout, for requests that set none.
func (r *Request) Deadline() context.Context { return r.Timeout(r.server.limits.CallTimeout) }

// SharedDeadline is like Deadline, but the context may outlive the request. It is cheaper, because the requests that
// arrive at about the same time have one timer.
func (r *Request) SharedDeadline() context.Context {
	return r.stamped(r.server.deadlines.next(r.server.base, r.server.limits.CallTimeout))
}

// Stopped returns a channel that is closed when the server begins to shut down.
func (r *Request) Stopped() <-chan struct{} { return r.server.stopping }

// Out returns an empty buffer for the response. Append to it and pass the result to Send.
func (r *Request) Out() []byte {
	out := r.http.Context().Response.SwapBody(nil)
	if out == nil && r.conn != nil && r.conn.bulk { // the last response was large
		out = *r.server.answers.Get()
	}
	return out[:0]
}

// Discard returns the buffer from Out of a response that is not sent.
func (r *Request) Discard(out []byte) { r.http.Context().Response.SwapBody(out[:0]) }

// SetHeader sets a header of the answer.
func (r *Request) SetHeader(name, value string) { r.http.Context().Response.Header.Set(name, value) }

// Send answers with a body that was appended to the buffer from Out.
func (r *Request) Send(status int, contentType string, body []byte) error {
	response := &r.http.Context().Response
	response.SwapBody(body)
	setHead(response, status, contentType)
	return nil
}

// SendJSON is like Send, for JSON and status 200.
func (r *Request) SendJSON(body []byte) error { return r.Send(http.StatusOK, TypeJSON, body) }

// SendValue is like Send, for a value that it encodes as JSON.
func (r *Request) SendValue(status int, contentType string, value any) error {
	out, err := codecs.AppendMarshalled(r.Out(), value)
	if err != nil {
		r.Discard(out)
		return err
	}
	return r.Send(status, contentType, out)
}

// SendReader answers with a JSON body of the given size. body is closed once it has been sent.
func (r *Request) SendReader(body io.ReadCloser, size int) error {
	response := &r.http.Context().Response
	response.SetBodyStream(body, size)
	setHead(response, http.StatusOK, TypeJSON)
	return nil
}

// SendStatus answers with a status and no body.
func (r *Request) SendStatus(status int) error {
	r.http.Context().Response.SetStatusCode(status)
	return nil
}

// A header of every response, in its canonical form.
var contentTypeOptions, noSniff = []byte("X-Content-Type-Options"), []byte("nosniff")

func setHead(response *fasthttp.Response, status int, contentType string) {
	response.SetStatusCode(status)
	response.Header.SetContentType(contentType)
	response.Header.SetCanonical(contentTypeOptions, noSniff)
}
