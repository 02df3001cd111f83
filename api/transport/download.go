package transport

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"leat/api/access"
	"leat/api/gate"
	"leat/api/httperror"
)

// TypeBytes is the media type of a file.
const TypeBytes = "application/octet-stream"

// Download answers with a file of unknown size. It calls write after the handler has returned; write may use pieces of
// any size. If write fails or the token is revoked, the client notices that the file is incomplete, see hijack. allow
// is called again when the tokens change.
//
// A download may take any time. Only a client that takes no data for Limits.DownloadTimeout is disconnected.
//
// fasthttp would send the file in pieces of 4 KiB, so the connection is hijacked.
func (r *Request) Download(scopes access.Scope, allow func(access.Grants) error, write func(io.Writer) error) {
	r.DownloadAs(TypeBytes, scopes, allow, write)
}

// SetTrailer adds a field after the end of a complete download. value is called when all of it has been written.
// HTTP/1.0 has no trailers.
func (r *Request) SetTrailer(name string, value func() string) {
	r.trailer = func() string { return name + ": " + value() + "\r\n" }
}

// DownloadAs is like Download, for a file with a media type.
func (r *Request) DownloadAs(
	contentType string, scopes access.Scope, allow func(access.Grants) error, write func(io.Writer) error,
) {
	request, s := r.http.Context(), r.server
	setHead(&request.Response, http.StatusOK, contentType)
	permit, path := r.Permit(scopes, allow), strings.Clone(httperror.Clip(r.http.Path()))
	if c, ok := request.Conn().(*conn); ok {
		c.stream.Store(true)
		c.download.Store(true)
		c.permit.Store(&permit.grounds)
		c.patience = s.limits.DownloadTimeout
	}
	gate.LimitUnsent(r.socket(), 2*writePart)
	receiver, trailer := r.receiver, r.trailer
	r.receiver = nil // it now ends with the download
	s.running.Add(1)
	s.streams.Add(1)
	r.isDownload = true
	r.hijack(func(body io.Writer) (string, error) {
		if receiver != nil {
			defer receiver.end()
			receiver.out, body = body, receiver
		}
		if err := write(&permitted{body, permit}); err != nil || trailer == nil {
			return "", err
		}
		return trailer(), nil
	}, func(err error) {
		if err != nil {
			s.logger.Warn("a download was cut off", "path", path, "error", err)
		}
		s.streams.Add(-1)
		s.running.Done()
	})
}

// disconnectGrace lets a client that still reads get the reason why its download ends.
const disconnectGrace = 2 * time.Second

// Disconnector returns a function that makes writes to the client fail after disconnectGrace, also a blocked one. Any
// goroutine may call it until the response has been sent.
func (r *Request) Disconnector() func() {
	c := r.conn
	return func() {
		if end := time.Now().Add(disconnectGrace); c != nil && c.revoked.CompareAndSwap(nil, &end) {
			_ = c.SetWriteDeadline(end) // fails only if the connection is closed
		}
	}
}

// UntilShutdown returns a context that ends when the server has shut down. It outlives the handler.
func (r *Request) UntilShutdown() context.Context { return r.server.base }

// WhileReceiving returns a context for the work of a download. It ends with the download, or with the request if the
// handler begins none. It also ends if the client leaves while there is nothing to write, for example because a filter
// drops all rows.
func (r *Request) WhileReceiving() context.Context {
	ctx, cancel := context.WithCancel(r.stamped(r.server.base))
	c := &receiver{cancel: cancel}
	hangup := r.server.gate.OnHangup(r.socket(), c.hungUp).Begin()
	c.end = func() {
		hangup.End()
		cancel()
	}
	r.receiver = c
	r.AtEnd(func() {
		if r.receiver != nil {
			c.end()
		}
	})
	return ctx
}

// silentPolls is for how many times gate.HangupPoll a download may write nothing to a client that has hung up.
const silentPolls = 4

// receiver is the client of a download. A client that has closed only its own direction of the connection looks like
// one that has left, but it still reads. So the work goes on as long as writes succeed.
type receiver struct {
	out     io.Writer
	cancel  context.CancelFunc
	end     func()
	writing atomic.Bool
	silent  atomic.Int32 // calls of hungUp since the last write
}

// Write implements io.Writer.
func (c *receiver) Write(b []byte) (int, error) {
	c.writing.Store(true)
	defer c.writing.Store(false)
	defer c.silent.Store(0)
	return c.out.Write(b)
}

// hungUp is called at each poll that finds the connection closed.
func (c *receiver) hungUp() {
	if !c.writing.Load() && c.silent.Add(1) > silentPolls {
		c.cancel()
	}
}

// permitted is a writer that fails once the token of the request is no longer valid.
type permitted struct {
	io.Writer
	permit *Permit
}

func (p *permitted) Write(b []byte) (int, error) {
	if err := p.permit.Renew(); err != nil {
		return 0, err
	}
	return p.Writer.Write(b)
}
