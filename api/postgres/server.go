// Package postgres serves version 3.0 of Postgres's protocol, so that psql, drivers and dashboards can send SQL. It
// reads and writes the messages; package session knows what they change.
package postgres

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"leat/api/access"
	"leat/api/gate"
	"leat/internal/memory"
	"leat/queries/adhoc/statements"
	"leat/queries/sql/sqlstate"
)

// Config has the parts of a Server.
type Config struct {
	Executor *statements.Executor
	Gate     *gate.Gate  // if it has no tokens, no password is asked for
	TLS      *tls.Config // if it is not nil, clients have to use it; channel binding needs its GetCertificate
	Seed     access.SeedSource
	Limits   Limits
	Memory   *memory.Pool // counts what sessions keep; nil = none
	Logger   *slog.Logger
}

// Limits bound the resources that clients can use. A zero field means its default.
type Limits struct {
	MessageBytes int           // of one message, 16 MiB
	SessionBytes int64         // that all sessions keep between statements: 256 MiB, or half of Memory
	WriteBytes   int64         // that all transactions keep of uncommitted writes: 2 GiB, or half of Memory
	Timeout      time.Duration // for the rest of a message, and for a client to read on: 1 minute
	Drain        time.Duration // for the last messages at shutdown, 2 s
}

// Server serves Postgres's protocol. It is safe for concurrent use.
type Server struct {
	config   Config
	memory   *gate.Budget // Limits.SessionBytes
	writes   *gate.Budget // Limits.WriteBytes
	sessions sync.Map     // *conn by cancelKey, once it has logged in
	lastID   atomic.Uint32
}

// New returns a server. It does not listen yet.
func New(c Config) *Server {
	l := &c.Limits
	l.MessageBytes = cmp.Or(l.MessageBytes, 16<<20)
	l.SessionBytes = cmp.Or(l.SessionBytes, min(256<<20, c.Memory.Max()/2))
	l.WriteBytes = cmp.Or(l.WriteBytes, min(2<<30, c.Memory.Max()/2))
	l.Timeout, l.Drain = cmp.Or(l.Timeout, time.Minute), cmp.Or(l.Drain, 2*time.Second)
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	s := &Server{config: c, memory: gate.NewBudget(l.SessionBytes), writes: gate.NewBudget(l.WriteBytes)}
	c.Memory.Track(func() int64 { return s.memory.Used() + s.writes.Used() })
	return s
}

// Run serves the listener until ctx ends. Then it cancels the statements, and closes all connections. A statement that
// has begun to store its rows is completed and answered.
func (s *Server) Run(ctx context.Context, inner net.Listener) error {
	var running sync.WaitGroup
	defer running.Wait()
	serving, stop := context.WithCancelCause(context.WithoutCancel(ctx))
	listener := gate.Listen[net.Conn](inner, s.config.Gate.Connections, s.config.Logger)
	if s.config.TLS == nil {
		listener.Farewell = func(net.Conn) []byte { return tooManyClients() }
	}
	defer context.AfterFunc(ctx, func() { _ = listener.Close() })()
	running.Go(func() { s.watchTokens(serving) })
	running.Go(func() { s.watchDisk(serving, listener) })
	for {
		var slot *gate.Slot
		socket, err := listener.Admit(func(c net.Conn, its *gate.Slot) net.Conn {
			slot = its
			return c
		}, refuse)
		if err != nil {
			stop(sqlstate.Errorf(sqlstate.AdminShutdown, "terminating connection because the node is shutting down"))
			s.drain(context.WithoutCancel(ctx), listener)
			if ctx.Err() == nil {
				return fmt.Errorf("serve Postgres's protocol: %w", err)
			}
			return nil
		}
		running.Go(func() {
			defer listener.Remove(socket)
			s.serve(serving, socket, slot.LogIn)
		})
	}
}

func tooManyClients() []byte {
	full := sqlstate.Errorf(sqlstate.TooManyConnections, "too many clients already")
	message, _ := errorMessage("FATAL", full).Encode(nil)
	return message
}

// refuse does not block, because the message fits into the empty buffer of the socket.
func refuse(socket net.Conn) {
	_, _ = socket.Write(tooManyClients())
	_ = socket.Close()
}

func (s *Server) drain(ctx context.Context, listener *gate.Listener[net.Conn]) {
	ctx, cancel := context.WithTimeout(ctx, s.config.Limits.Drain)
	defer cancel()
	if listener.Wait(ctx) != nil {
		for _, socket := range listener.All() {
			_ = socket.Close()
		}
	}
}

// watchTokens ends the sessions whose tokens are removed or changed, even in the middle of a subscription.
func (s *Server) watchTokens(ctx context.Context) {
	for ctx.Err() == nil {
		credentials := s.config.Gate.Credentials()
		for _, c := range s.sessions.Range {
			c.(*conn).checkToken()
		}
		select {
		case <-credentials.Replaced():
		case <-ctx.Done():
		}
	}
}
