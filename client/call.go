package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strings"
	"time"
)

const (
	// callTimeout is the timeout of one attempt of a request that is not a stream. Nodes return an error earlier.
	callTimeout = time.Minute
	// writeTimeout is the timeout of one attempt of a write that can be retried at another node, besides the time for its
	// body. Nodes answer within 5 seconds.
	writeTimeout = 6 * time.Second
	// slowestUpload is the rate in bytes per second at which a body has to arrive.
	slowestUpload = 256 << 10
	// maxAnswerBytes is the maximum size of a response.
	maxAnswerBytes = 64 << 20
	// maxRedirects is the maximum number of redirects per attempt. The leader may change while the client follows them.
	maxRedirects = 5
	// forwardAfter is the number of redirects after which the client asks the node to forward the write. Nodes can send
	// a request back and forth while they disagree about the leader.
	forwardAfter = 2

	firstPause, longestPause = 20 * time.Millisecond, time.Second
)

// Request is a request to the HTTP API, for routes that this package has no method for.
type Request struct {
	Method string
	Path   string // escaped, as returned by Path
	Query  url.Values
	Body   []byte
	Accept string      // header
	Header http.Header // others

	// Repeatable means that the request is idempotent, so it can be retried after an unknown outcome. GET requests
	// always are.
	Repeatable bool

	work time.Duration // for which the node may work on the request, if that is unusually long
}

// Path joins the segments of a path and escapes each of them.
func Path(parts ...string) string {
	var b strings.Builder
	for _, part := range parts {
		b.WriteByte('/')
		b.WriteString(url.PathEscape(part))
	}
	return b.String()
}

// Call sends a request and returns the response body.
func (c *Client) Call(ctx context.Context, r Request) (answer []byte, err error) {
	limit := c.timeout(&r)
	err = c.try(ctx, &r, func(server *url.URL) error {
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		response, err := c.send(ctx, server, &r)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		answer, err = io.ReadAll(io.LimitReader(response.Body, maxAnswerBytes+1))
		if err == nil && len(answer) > maxAnswerBytes {
			return fmt.Errorf("the answer is over %d bytes", maxAnswerBytes)
		}
		if err != nil {
			return unanswered(server, err)
		}
		return nil
	})
	return answer, err
}

// timeout returns the timeout of one attempt.
func (c *Client) timeout(r *Request) time.Duration {
	if !r.Repeatable || c.retry <= 0 {
		return callTimeout + r.work
	}
	return min(callTimeout, writeTimeout+time.Duration(len(r.Body))*time.Second/slowestUpload) + r.work
}

// Open sends a request and returns the response before its body is read. The caller has to close the body.
func (c *Client) Open(ctx context.Context, r Request) (response *http.Response, err error) {
	err = c.try(ctx, &r, func(server *url.URL) error {
		response, err = c.send(ctx, server, &r)
		return err
	})
	return response, err
}

// try calls do with one server after another, until an attempt succeeds, a retry would not be safe or the retry time is
// over.
func (c *Client) try(ctx context.Context, r *Request, do func(server *url.URL) error) error {
	began, pause := time.Now(), firstPause
	for tries := 1; ; tries++ {
		given := c.preferred.Load()
		err := do(c.servers[int(given)%len(c.servers)])
		if err == nil {
			return nil
		}
		if tries == 1 && r.Method == http.MethodGet {
			began = time.Now() // it may have waited for records until then
		}
		elsewhere, harmless := r.again(err)
		if elsewhere {
			c.preferred.CompareAndSwap(given, given+1)
		}
		if errors.Is(ctx.Err(), context.Canceled) {
			return ctx.Err()
		}
		if ctx.Err() != nil || !harmless {
			return err
		}
		if tries < len(c.servers) {
			continue
		}
		if time.Since(began)+pause > c.retry {
			return err
		}
		select {
		case <-time.After(pause/2 + rand.N(pause)):
			pause = min(2*pause, longestPause)
		case <-ctx.Done():
			return fmt.Errorf("%w after: %w", ctx.Err(), err)
		}
	}
}

// again reports whether another node may succeed after an error, and whether it is safe to repeat the request there.
func (r *Request) again(err error) (elsewhere, harmless bool) {
	var e *Error
	if !errors.As(err, &e) {
		return false, false
	}
	switch e.Status {
	case 0, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		elsewhere = true
	}
	return elsewhere, e.undone || elsewhere && (r.Repeatable || r.Method == http.MethodGet)
}

// send sends a request to a server and follows redirects to the leader. The caller has to close the body.
func (c *Client) send(ctx context.Context, server *url.URL, r *Request) (*http.Response, error) {
	address := server.String() + r.Path
	if len(r.Query) > 0 {
		address += "?" + r.Query.Encode()
	}
	for redirects := 0; redirects <= maxRedirects; redirects++ {
		q, err := http.NewRequestWithContext(ctx, r.Method, address, bytes.NewReader(r.Body))
		if err != nil {
			return nil, fmt.Errorf("make the request: %w", err)
		}
		if c.token != "" {
			q.Header.Set("Authorization", "Bearer "+c.token)
		}
		maps.Copy(q.Header, r.Header)
		if redirects >= forwardAfter {
			q.Header.Set("Leat-Forward", "1")
		}
		if r.Accept != "" {
			q.Header.Set("Accept", r.Accept)
		}
		response, err := c.http.Do(q)
		if err != nil {
			return nil, unanswered(server, err)
		}
		if response.StatusCode/100 == 2 || response.StatusCode == http.StatusNotFound {
			stale := staleOf(response)
			c.outages.note(r.Path, stale)
			if stale.isLocal() {
				c.avoid(server.Host)
			}
		}
		if response.StatusCode/100 == 2 {
			return response, nil
		}
		body, err := io.ReadAll(io.LimitReader(response.Body, 1<<20))
		response.Body.Close()
		if err != nil {
			return nil, unanswered(server, err)
		}
		next, err := response.Location()
		if err != nil || response.StatusCode/100 != 3 {
			return nil, refusal(server, response.StatusCode, body)
		}
		if err := checkRedirect(response, next, body); err != nil {
			return nil, unanswered(server, err)
		}
		address, server = next.String(), &url.URL{Scheme: next.Scheme, Host: next.Host}
	}
	endless := unanswered(server, fmt.Errorf("redirected more than %d times", maxRedirects))
	endless.Suggestion = "if the nodes are behind a proxy, start them with --proxy-writes"
	return nil, endless
}

// checkRedirect protects the token and the body: it returns an error for a redirect to another host unless the response
// names it as the leader, and for a redirect from an encrypted to an unencrypted connection.
func checkRedirect(response *http.Response, next *url.URL, body []byte) error {
	asked := response.Request
	var content struct {
		Error  string `json:"error"`
		Leader string `json:"leader"`
		Number int    `json:"error_code"` // instead, of the schema registry
	}
	named := json.Unmarshal(body, &content) == nil && response.StatusCode == http.StatusTemporaryRedirect &&
		(content.Number == response.StatusCode ||
			content.Error == "not_leader" && content.Leader != "" &&
				strings.HasPrefix(response.Header.Get("Location"), strings.TrimSuffix(content.Leader, "/")+"/"))
	switch {
	case next.Scheme != "https" && asked.URL.Scheme == "https":
		return fmt.Errorf("redirected to %s://%s, which is not encrypted", next.Scheme, next.Host)
	case !named && next.Hostname() != asked.URL.Hostname():
		return fmt.Errorf("redirected to %s, which the answer does not name as the leader", next.Host)
	case asked.Method != http.MethodGet && response.StatusCode < http.StatusTemporaryRedirect:
		return fmt.Errorf("redirected to %s without the body", next.Host)
	}
	return nil
}

// Answer is the JSON response of a node, including members for which this package has no fields.
type Answer struct{ text json.RawMessage }

// JSON returns the response as the node sent it.
func (a Answer) JSON() json.RawMessage { return a.text }

func (a *Answer) keep(text []byte) { a.text = text }

// call sends a request and decodes the response.
func call[T any](ctx context.Context, c *Client, r Request) (answer T, err error) {
	text, err := c.Call(ctx, r)
	if err == nil {
		err = decode(text, &answer)
	}
	return answer, err
}

func get[T any](ctx context.Context, c *Client, path string, query url.Values) (T, error) {
	return call[T](ctx, c, Request{Method: http.MethodGet, Path: path, Query: query})
}

// post sends a value as JSON. The request has to be idempotent.
func post[T any](ctx context.Context, c *Client, path string, value any) (answer T, err error) {
	r, err := newPost(path, value)
	if err != nil {
		return answer, err
	}
	return call[T](ctx, c, r)
}

// newPost returns an idempotent request with a value as JSON.
func newPost(path string, value any) (Request, error) {
	body, err := json.Marshal(value)
	if err != nil {
		return Request{}, fmt.Errorf("encode the request: %w", err)
	}
	return Request{Method: http.MethodPost, Path: path, Body: body, Repeatable: true}, nil
}

// decode decodes the text of a response. An embedded Answer keeps the text.
func decode(text []byte, into any) error {
	if a, embedded := into.(interface{ keep(text []byte) }); embedded {
		a.keep(text)
	}
	if err := json.Unmarshal(text, into); err != nil {
		return fmt.Errorf("read the answer of the server: %w", err)
	}
	return nil
}
