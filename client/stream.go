package client

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
)

// stream is a streaming response with one JSON value per line.
type stream struct {
	server *url.URL
	body   io.ReadCloser
	lines  *bufio.Reader
	count  int    // number of lines read that are no errors
	stale  *Stale // from the header, or from the last line with a status
	event  string // the name of the last line if that has a status, else ""
}

func (c *Client) stream(ctx context.Context, path string, q url.Values) (*stream, error) {
	response, err := c.Open(ctx, Request{Method: http.MethodGet, Path: path, Query: q, Accept: "application/x-ndjson"})
	if err != nil {
		return nil, err
	}
	server := &url.URL{Scheme: response.Request.URL.Scheme, Host: response.Request.URL.Host}
	return &stream{
		server: server, body: response.Body, lines: bufio.NewReaderSize(response.Body, 64<<10), stale: staleOf(response),
	}, nil
}

// next decodes the next line. The error is an Error if the stream has ended or the node has sent one.
func (s *stream) next(into any) error {
	line, err := s.lines.ReadBytes('\n')
	if err != nil {
		return unanswered(s.server, err)
	}
	if bytes.HasPrefix(line, []byte(`{"ok":false`)) {
		return s.refusal(bytes.TrimSpace(line))
	}
	s.count++
	s.readStatus(line)
	return decode(line, into)
}

// readStatus sets event, and stale if the line has a status.
func (s *stream) readStatus(line []byte) {
	s.event = ""
	switch name, _, _ := bytes.Cut(bytes.TrimPrefix(line, []byte(`{"`)), []byte(`"`)); string(name) {
	case "meta", "heartbeat", "consistent":
		var status map[string]struct{ Stale *Stale }
		_ = decode(line, &status) // next reports the error
		s.event, s.stale = string(name), status[string(name)].Stale
	}
}

// refusal returns the error that the last line of a stream reports.
func (s *stream) refusal(line []byte) error {
	e := refusal(s.server, http.StatusServiceUnavailable, line)
	e.Status = streamStatus(e.Code)
	return e
}

// streamStatus returns the HTTP status of an error that ends a stream. The line with the error does not have it.
func streamStatus(code string) int {
	switch code {
	case "unauthorized":
		return http.StatusUnauthorized
	case "forbidden":
		return http.StatusForbidden
	case "unknown_topic", "unknown_query":
		return http.StatusNotFound
	case "query_failed", "query_restarted":
		return http.StatusConflict
	case "offset_out_of_range", "changes_gone":
		return http.StatusGone
	case "internal", "corrupt_record":
		return http.StatusInternalServerError
	}
	return http.StatusServiceUnavailable
}

// resumable is a stream that reconnects if the connection breaks or the node stops.
type resumable struct {
	client *Client
	ctx    context.Context
	cancel context.CancelFunc
	path   string
	// rest returns the parameters of a request for what follows the last line.
	rest   func() url.Values
	stream *stream // nil after an error
}

// resumable opens a stream that lasts until ctx ends.
func (c *Client) resumable(ctx context.Context, path string, rest func() url.Values) (*resumable, error) {
	r := &resumable{client: c, path: path, rest: rest}
	r.ctx, r.cancel = context.WithCancel(ctx)
	err := r.open()
	if err != nil {
		r.Close()
	}
	return r, err
}

func (r *resumable) open() (err error) {
	r.stream, err = r.client.stream(r.ctx, r.path, r.rest())
	return err
}

// next decodes the next line. After an error the next call reconnects.
func (r *resumable) next(into any) error {
	for {
		if r.stream == nil {
			if err := r.open(); err != nil {
				return err
			}
		}
		if r.stream.event == "heartbeat" && r.stream.stale.isLocal() && len(r.client.servers) > 1 {
			r.moveToFreshNode()
		}
		err := r.stream.next(into)
		if err == nil {
			if r.stream.event != "" {
				r.client.outages.note(r.path, r.stream.stale)
			}
			return nil
		}
		began := r.stream.count > 0
		r.disconnect()
		var refused *Error
		switch {
		case r.ctx.Err() != nil:
			return r.ctx.Err()
		case !began, !errors.As(err, &refused), !refused.undone && !refused.Unreachable():
			return err
		}
	}
}

// moveToFreshNode continues the stream at the next server. If that fails or is stale too, the connection stays, and its
// next heartbeat causes another attempt.
func (r *resumable) moveToFreshNode() {
	r.client.avoid(r.stream.server.Host)
	other, err := r.client.stream(r.ctx, r.path, r.rest())
	switch {
	case err != nil:
	case other.stale.isLocal():
		_ = other.body.Close()
	default:
		r.disconnect()
		r.stream = other
	}
}

// disconnect closes the connection. The next call of next opens another one.
func (r *resumable) disconnect() {
	_ = r.stream.body.Close()
	r.stream = nil
}

// Close ends the stream, and a call that waits for a line.
func (r *resumable) Close() { r.cancel() }
