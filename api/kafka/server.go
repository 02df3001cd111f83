package kafka

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/api/gate"
	"leat/api/kafka/coordinator"
)

// Server serves Kafka's protocol. It is safe for concurrent use.
type Server struct {
	config  Config
	limits  Limits
	calls   map[kmsg.Key]*served // by key
	brokers brokers
	groups  *coordinator.Groups
	clients *clients
	memory  *gate.Budget // for requests and answers in progress

	mu       sync.Mutex
	open     map[*conn]struct{}
	stopping bool
	running  sync.WaitGroup // connections
}

// New returns a server. It does not listen yet.
func New(c Config) *Server {
	c = c.withDefaults()
	s := &Server{
		config: c, limits: c.Limits, memory: gate.NewBudget(c.Limits.InFlightBytes), open: make(map[*conn]struct{}),
		calls:   make(map[kmsg.Key]*served),
		brokers: brokers{cluster: c.Node, address: c.Address},
	}
	for _, c := range calls() {
		s.calls[c.key] = &c
	}
	s.groups = coordinator.New(generations{c.Node}, coordinator.Limits{})
	s.clients = &clients{node: c.Node, groups: s.groups, brokers: s.brokers, known: make(map[string]*announced),
		leads: make(map[uint64]bool), changed: make(chan struct{}, 1)}
	return s
}

// Run serves the listener until ctx ends. Then it ends long polls, completes the other requests in progress, and closes
// all connections.
func (s *Server) Run(ctx context.Context, listener net.Listener) error {
	calls, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	polls, endPolls := context.WithCancel(calls)
	defer endPolls()
	stopped := context.AfterFunc(ctx, func() {
		endPolls()
		s.stop()
		_ = listener.Close()
	})
	defer stopped()
	s.running.Go(func() { s.clients.run(polls) })
	err := s.accept(listener, calls, polls)
	if ctx.Err() == nil {
		return fmt.Errorf("serve Kafka's protocol: %w", err)
	}
	done := make(chan struct{})
	go func() {
		s.running.Wait()
		close(done)
	}()
	select {
	case <-done:
		return nil
	case <-time.After(s.limits.Drain):
	}
	cancel()
	s.closeAll()
	<-done
	return nil
}

// accept serves each connection in a goroutine. It returns when the listener is closed.
func (s *Server) accept(listener net.Listener, calls, polls context.Context) error {
	pause := time.Millisecond
	for {
		inner, err := listener.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return err
		case err != nil: // perhaps too few file descriptors
			s.config.Logger.Warn("a connection was not accepted", "error", err)
			select {
			case <-polls.Done():
				return err
			case <-time.After(pause):
			}
			pause = min(2*pause, time.Second)
			continue
		}
		pause = time.Millisecond
		if s.config.TLS != nil {
			inner = tls.Server(inner, s.config.TLS)
		}
		c := &conn{Conn: inner, server: s, calls: calls, polls: polls}
		if !s.add(c) {
			_ = inner.Close()
			continue
		}
		go func() {
			defer s.remove(c)
			c.serve()
		}()
	}
}

// add registers a connection. It returns false if there are too many, or the server stops.
func (s *Server) add(c *conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopping || len(s.open) >= s.limits.Connections {
		return false
	}
	s.open[c] = struct{}{}
	s.running.Add(1)
	return true
}

func (s *Server) remove(c *conn) {
	_ = c.Close()
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.open, c)
	s.running.Done()
}

// stop closes the connections without a request in progress. The others close after their answer.
func (s *Server) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopping = true
	for c := range s.open {
		if c.busy.Load() == 0 {
			_ = c.Close()
		}
	}
}

func (s *Server) ending() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stopping
}

func (s *Server) closeAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.open {
		_ = c.Close()
	}
}
