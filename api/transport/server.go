// Package transport is the HTTP server below the API. It implements connections, TLS and deadlines, and the
// parameters, bodies, streams and errors of requests. Package gate admits the clients, and package api defines the
// routes.
//
// The HTTP library reuses the strings and bytes of a request once its handler has returned. They must not be kept, so
// handlers pass copies, except to functions that do not keep them after they return.
package transport

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gofiber/fiber/v2"
	"github.com/valyala/fasthttp"

	"leat/api/access"
	"leat/api/gate"
	"leat/codecs/compression"
	"leat/internal/fault"
	"leat/internal/memory"
	"leat/internal/tick"
)

const (
	// headerBytes is the maximum size of the request line and headers, and also the size of a connection's read buffer.
	headerBytes = 8 << 10

	devToken = "dev"
)

// Limits bound the resources that clients can use. A zero field means its default.
type Limits struct {
	BodyBytes     int           // request body, 16 MiB
	InFlightBytes int64         // total size of request bodies above 64 KiB in progress; follows Config.Memory
	AnswerBytes   int64         // total size of responses above 64 KiB not yet read; follows Config.Memory
	Connections   int           // at once, 16384
	LoginTimeout  time.Duration // of all protocols, see gate.Limits
	ReadTimeout   time.Duration // for a whole request to arrive, 30 s
	WriteTimeout  time.Duration // for the client to read a response, or one part of a large response or stream, 30 s
	MemoryTimeout time.Duration // for a large request or response to get its memory, 1 min
	IdleTimeout   time.Duration // between requests of a connection, 2 min
	CallTimeout   time.Duration // of a request without a timeout of its own, 5 s
	Heartbeat     time.Duration // between heartbeats of a stream, 5 s
	Drain         time.Duration // for requests in flight at shutdown, 5 s
	RevokedGrace  time.Duration // for the client to read the end of a stream whose token was revoked, 2 s

	// DownloadTimeout is for the client to read one part of a download, 2 min. It is longer than WriteTimeout because a
	// download cannot be resumed, and its receiver may pause, for example to upload what it has.
	DownloadTimeout time.Duration
}

// WithDefaults sets the fields that are zero.
func (l Limits) WithDefaults() Limits {
	l.BodyBytes = cmp.Or(l.BodyBytes, 16<<20)
	l.Connections = cmp.Or(l.Connections, 16384)
	l.ReadTimeout = cmp.Or(l.ReadTimeout, 30*time.Second)
	l.WriteTimeout = cmp.Or(l.WriteTimeout, 30*time.Second)
	l.DownloadTimeout = cmp.Or(l.DownloadTimeout, 2*time.Minute)
	l.MemoryTimeout = cmp.Or(l.MemoryTimeout, time.Minute)
	l.IdleTimeout = cmp.Or(l.IdleTimeout, 2*time.Minute)
	l.CallTimeout = cmp.Or(l.CallTimeout, 5*time.Second)
	l.Heartbeat = cmp.Or(l.Heartbeat, 5*time.Second)
	l.Drain = cmp.Or(l.Drain, 5*time.Second)
	l.RevokedGrace = cmp.Or(l.RevokedGrace, 2*time.Second)
	return l
}

// Config has the parts of a Server.
type Config struct {
	Limits Limits
	Tokens access.Tokens // empty = no token is required, unless Dev
	Dev    bool          // the token "dev" is accepted
	URL    string        // at which clients reach this server; "" = the address of the listener
	TLS    *tls.Config   // nil = connections are not encrypted
	// Origins are those of access.ParseOrigins whose pages may call the server.
	Origins []string
	Clock   func() time.Time
	Logger  *slog.Logger
	Freezes gate.Freezes   // nil = none are noticed
	Health  gate.Health    // nil = the disk never hangs
	Memory  *memory.Budget // nil = requests and responses have 256 MiB each

	// Redirects reports whether a client may have been redirected here by another node.
	Redirects func() bool
	// ErrorBody appends the body of an error response and returns its media type.
	ErrorBody func(dst []byte, path string, f *fault.Error) (body []byte, contentType string)
	// Beside runs while the server does; nil = nothing. It has to return soon after its context ends.
	Beside func(context.Context)
	// Count returns a function that counts the responses of a route by status.
	Count func(route string) func(status int)
}

// Server serves HTTP. It is safe for concurrent use.
type Server struct {
	config Config
	limits Limits
	logger *slog.Logger
	url    atomic.Pointer[string]

	gate      *gate.Gate
	ownHost   atomic.Pointer[string] // see sameOrigin
	deadlines sharedDeadlines

	app       *fiber.App
	route     fasthttp.RequestHandler  // the router of app
	listener  atomic.Pointer[listener] // nil before Run
	base      context.Context          // parent of the contexts of all requests; ends when the drain time is over
	cancel    context.CancelFunc
	stopping  chan struct{}  // closed when shutdown begins: long polls and streams then end
	running   sync.WaitGroup // streams and downloads
	streams   atomic.Int64
	buffers   Buffers // for bodies up to freeBytes
	bodies    Buffers // for larger ones
	answers   Buffers // for responses above freeBytes
	workspace *compression.Workspace
	requests  sync.Pool
	ran       atomic.Bool
}

// New returns a server without routes. It does not listen yet.
func New(c Config) *Server {
	c.Limits = c.Limits.WithDefaults()
	s := &Server{config: c, limits: c.Limits, logger: c.Logger, stopping: make(chan struct{})}
	if c.URL != "" {
		s.url.Store(&c.URL)
	}
	if c.Dev {
		c.Tokens = c.Tokens.With(devToken)
	}
	s.gate = gate.New(c.Tokens, gate.Limits{
		Connections: c.Limits.Connections, RequestBytes: c.Limits.InFlightBytes, ResponseBytes: c.Limits.AnswerBytes,
		LoginTimeout: c.Limits.LoginTimeout, Memory: c.Memory,
	})
	s.gate.Freezes, s.gate.Health = c.Freezes, c.Health
	s.workspace = compression.NewWorkspace(largeBodies)
	s.base, s.cancel = context.WithCancel(context.Background())
	s.app = fiber.New(fiber.Config{
		DisableStartupMessage:        true,
		StrictRouting:                true,
		CaseSensitive:                true,
		DisableDefaultContentType:    true,
		DisablePreParseMultipartForm: true,
		StreamRequestBody:            true, // ReadBody reads the body, not fasthttp before the handler runs
		BodyLimit:                    c.Limits.BodyBytes,
		Concurrency:                  math.MaxInt32, // the listener has the limit
		ReadBufferSize:               headerBytes,
		ReadTimeout:                  c.Limits.ReadTimeout,
		WriteTimeout:                 c.Limits.WriteTimeout,
		IdleTimeout:                  c.Limits.IdleTimeout,
		ErrorHandler:                 s.transportError,
	})
	if len(c.Origins) > 0 {
		s.app.Use(allowOrigins(c.Origins))
	}
	return s
}

// Run serves the listener until ctx ends. Then it completes the requests in flight, ends long polls and streams, closes
// the listener and returns nil. It can be called only once.
func (s *Server) Run(ctx context.Context, inner net.Listener) error {
	if s.ran.Swap(true) {
		return errors.New("serve HTTP: the server has run already")
	}
	defer s.cancel()
	beside, stopBeside := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer stopBeside()
	if s.config.Beside != nil {
		running.Go(func() { s.config.Beside(beside) })
	}
	scheme := "http://"
	if s.config.TLS != nil {
		scheme = "https://"
	}
	address := scheme + inner.Addr().String()
	s.url.CompareAndSwap(nil, &address)
	l := newListener(inner, s.config.TLS, s.gate, s.limits.WriteTimeout, s.logger)
	defer l.refusals.Wait()
	s.listener.Store(l)
	running.Go(func() { s.watchDisk(beside, l) })
	server := s.app.Server()
	server.Handler = s.serve
	server.SecureErrorLogMessage = true // fiber takes an error for a timeout if it quotes a request with that word
	var serveErr error                  // it matters only if Serve ends by itself
	served := make(chan struct{})
	go func() { // both cases below wait for served
		defer close(served)
		serveErr = server.Serve(l)
	}()
	select {
	case <-served:
		close(s.stopping)
		l.closeAll()
		s.running.Wait()
		return fmt.Errorf("serve HTTP: %w", serveErr)
	case <-ctx.Done():
	}
	close(s.stopping)
	// fasthttp's Shutdown is not used, because it drops a request that is arriving on an idle connection.
	l.drain()
	_ = l.Close()
	<-served
	drained, stop := context.WithTimeout(context.Background(), s.limits.Drain)
	defer stop()
	err := l.awaitRequests(drained)
	s.cancel()
	l.closeAll()
	s.running.Wait()
	closed, stop := context.WithTimeout(context.Background(), s.limits.Drain)
	defer stop()
	waitErr := l.Wait(closed)
	if err == nil {
		err = waitErr
	}
	if err != nil {
		return fmt.Errorf("end HTTP: some requests were cut off: %w", err)
	}
	return nil
}

// Handler returns the request handler, for use without the server's listener.
func (s *Server) Handler() fasthttp.RequestHandler { return s.serve }

// Stopping reports whether shutdown has begun.
func (s *Server) Stopping() bool { return tick.IsClosed(s.stopping) }

// URL returns the URL at which clients reach the server, "" before Run if none is configured.
func (s *Server) URL() string {
	if url := s.url.Load(); url != nil {
		return *url
	}
	return ""
}

// Usage is the amount of resources that requests currently hold.
type Usage struct {
	BodyBytes   int64 // of large request bodies that are being received or processed
	AnswerBytes int64 // of large responses that clients have not read
	Streams     int64
}

// Usage returns the resources that requests currently hold.
func (s *Server) Usage() Usage {
	return Usage{BodyBytes: s.gate.Requests.Used(), AnswerBytes: s.gate.Responses.Used(), Streams: s.streams.Load()}
}
