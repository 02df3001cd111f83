package torture

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"leat/internal/testenv"
	"leat/tests/history"
)

// testToken is what every client sends. A node without tokens ignores it.
const testToken = "torture"

// client is one user of a node, with connections of its own. It does one thing at
// a time.
type client struct {
	url  string
	http *http.Client
	lost []time.Time // when requests were sent that had no answer
	last answer

	// Of a client of a cluster: all its nodes.
	others []string
	spread bool // it asks another node every time
	turn   int
}

// call sends a request, in a cluster where it is sent to, which changes nothing on the
// way. It is not tried again, not even where that would be safe.
func (c *client) call(ctx context.Context, method, path string, query url.Values, body string) (a answer) {
	defer func() { c.last = a }()
	if c.spread {
		c.elsewhere()
	}
	a = c.once(ctx, method, path, query, body)
	for hops := 0; a.status == http.StatusTemporaryRedirect && len(c.others) > 0 && hops < 5; hops++ {
		var to struct {
			Leader string `json:"leader"`
		}
		if err := a.read(&to); err != nil || !slices.Contains(c.others, to.Leader) {
			return answer{err: fmt.Errorf("sent to %q: %w", to.Leader, err)}
		}
		c.url = to.Leader
		a = c.once(ctx, method, path, query, body)
	}
	if a.status == http.StatusTemporaryRedirect && len(c.others) > 0 {
		return answer{err: errors.New("sent around")}
	}
	if (a.status == 0 || a.status == http.StatusServiceUnavailable) && len(c.others) > 0 {
		c.elsewhere()
		<-time.After(10 * time.Millisecond)
	}
	return a
}

// elsewhere has the client ask the next node.
func (c *client) elsewhere() {
	c.turn++
	c.url = c.others[c.turn%len(c.others)]
}

func dial(t *testing.T, server string) *client {
	transport := &http.Transport{MaxIdleConnsPerHost: 2, DisableCompression: true}
	t.Cleanup(transport.CloseIdleConnections)
	asked := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &client{url: server, http: &http.Client{Transport: transport, Timeout: testenv.Patience, CheckRedirect: asked}}
}

// answer is what came back: the status, 0 where nothing came, and the body.
type answer struct {
	status int
	body   []byte
	err    error
}

// once sends a request to the present node.
func (c *client) once(ctx context.Context, method, path string, query url.Values, body string) answer {
	address := c.url + path
	if len(query) > 0 {
		address += "?" + query.Encode()
	}
	request, err := http.NewRequestWithContext(ctx, method, address, struct{ io.Reader }{strings.NewReader(body)})
	if err != nil {
		return answer{err: err}
	}
	request.Header.Set("Authorization", "Bearer "+testToken)
	request.ContentLength = int64(len(body))
	if body == "" {
		request.Body = http.NoBody
	}
	var sent atomic.Pointer[time.Time] // when the node had the whole request; another goroutine sends it
	request = request.WithContext(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		WroteRequest: func(wrote httptrace.WroteRequestInfo) {
			if wrote.Err == nil {
				sent.Store(new(time.Now()))
			}
		},
	}))
	response, err := c.http.Do(request)
	var text []byte
	if err == nil {
		defer response.Body.Close()
		text, err = io.ReadAll(response.Body)
	}
	if err != nil {
		if at := sent.Load(); at != nil {
			c.lost = append(c.lost, *at)
		}
		return answer{err: err}
	}
	return answer{status: response.StatusCode, body: text}
}

func (a answer) response() history.Response {
	return history.Response{Status: a.status, Body: a.body, Err: a.err}
}

// result classifies the answer to a write. It returns an error for a status that no fault explains.
func (a answer) result() (history.Outcome, error) { return a.response().Outcome() }

// isLate reports whether the time for a write was over before its outcome was known, as happens on a busy machine.
func (a answer) isLate() bool {
	return a.status == http.StatusServiceUnavailable && bytes.Contains(a.body, []byte(`"unknown_outcome"`))
}

// read decodes the body.
func (a answer) read(into any) error {
	if err := json.Unmarshal(a.body, into); err != nil {
		return fmt.Errorf("answer %.200q: %w", a.body, err)
	}
	return nil
}

// must sends a request that has to be answered with 200. While a shard elects a leader it is repeated, so where that makes
// a difference it needs an idempotency key.
func (c *client) must(t *testing.T, method, path string, query url.Values, body string) answer {
	t.Helper()
	began := time.Now()
	a := c.call(t.Context(), method, path, query, body)
	for a.status == http.StatusServiceUnavailable && time.Since(began) < testenv.Patience {
		<-time.After(10 * time.Millisecond)
		a = c.call(t.Context(), method, path, query, body)
	}
	if a.status != http.StatusOK {
		t.Fatalf("%s %s: %v, status %d: %.300s", method, path, a.err, a.status, a.body)
	}
	return a
}
