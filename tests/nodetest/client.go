package nodetest

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"testing"
	"time"

	"leat/client"
	"leat/internal/testenv"
)

// Client is a client with further methods for tests. Like the command line, it does not retry a call.
type Client struct{ *client.Client }

// Dial returns a client of the node at a URL, which is closed when the test ends.
func Dial(t testing.TB, url string) *Client {
	t.Helper()
	return DialAs(t, url, "")
}

// DialAs is Dial with a token.
func DialAs(t testing.TB, url, token string) *Client {
	t.Helper()
	c, err := client.New(client.Options{Servers: []string{url}, Token: token, Retry: -1})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return &Client{c}
}

// Deadline returns a context that ends after a minute, for calls that would otherwise wait for ever.
func Deadline(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

// Get sends a GET request, and returns the body of the answer.
func (c *Client) Get(ctx context.Context, path string, query url.Values) ([]byte, error) {
	return c.Call(ctx, client.Request{Method: http.MethodGet, Path: path, Query: query})
}

// Post posts a value as JSON, and returns the body of the answer.
func (c *Client) Post(ctx context.Context, path string, value any) ([]byte, error) {
	body, err := json.Marshal(value)
	if err != nil {
		return nil, fmt.Errorf("encode the request: %w", err)
	}
	return c.Call(ctx, client.Request{Method: http.MethodPost, Path: path, Body: body})
}

// MustPost is like Post, but fails the test if there is an error.
func (c *Client) MustPost(t testing.TB, path string, value any) []byte {
	t.Helper()
	body, err := c.Post(t.Context(), path, value)
	if err != nil {
		t.Fatalf("POST %s: %v", path, err)
	}
	return body
}

// MustStart starts a query.
func (c *Client) MustStart(t testing.TB, spec []byte) {
	t.Helper()
	if _, err := c.Queries().Create(t.Context(), spec); err != nil {
		t.Fatalf("start a query: %v\n%s", err, spec)
	}
}

// AwaitRows waits until a query is running and has processed that many records.
func (c *Client) AwaitRows(t testing.TB, query string, records int64) (q client.Query) {
	t.Helper()
	testenv.Succeeds(t, "query "+query+" catches up", func() (err error) {
		q, err = c.Queries().Get(t.Context(), query)
		if err == nil && (q.State != "running" || q.Rows.In != records) {
			err = fmt.Errorf("it is %s (%v) and has worked on %d of %d records", q.State, q.Error, q.Rows.In, records)
		}
		return err
	})
	return q
}
