package postgres

import (
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"leat/internal/testenv"
)

// lastFreeze is a gate.Freezes whose cutoff the test sets.
type lastFreeze struct{ cutoff atomic.Pointer[time.Time] }

func (f *lastFreeze) Cutoff() time.Time { return *f.cutoff.Load() }

// heldSocket stops the server after each write, as a busy machine may do. It sends to written, and then waits for
// resume.
type heldSocket struct {
	*net.TCPConn
	written, resume chan struct{}
}

func (s heldSocket) Write(p []byte) (int, error) {
	n, err := s.TCPConn.Write(p)
	s.written <- struct{}{}
	<-s.resume
	return n, err
}

// heldSession is a connection whose server is held after each write.
type heldSession struct {
	client  net.Conn
	socket  heldSocket
	server  *conn
	freezes *lastFreeze
}

// startHeldSession logs in. The server is then held after its answer.
func startHeldSession(t *testing.T) *heldSession {
	s := &heldSession{freezes: new(lastFreeze)}
	s.freezes.cutoff.Store(new(time.Time))
	n := start(t, "", func(server *Server) { server.config.Gate.Freezes = s.freezes })
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	defer listener.Close()
	s.client = testenv.Dial(t, listener.Addr().String())
	s.socket = heldSocket{must(listener.Accept()).(*net.TCPConn), make(chan struct{}, 16), make(chan struct{})}
	var serving sync.WaitGroup
	serving.Go(func() { n.serve(t.Context(), s.socket, func() bool { return true }) })
	t.Cleanup(func() {
		_ = s.client.Close()
		close(s.socket.resume)
		serving.Wait()
	})
	must(s.client.Write(startupMessage()))
	<-s.socket.written
	for _, c := range n.sessions.Range {
		s.server = c.(*conn)
	}
	return s
}

func (s *heldSession) query(text string) { must(s.client.Write(frame('Q', text+"\x00"))) }

// freeze ends a freeze in which everything that the client has sent has waited.
func (s *heldSession) freeze() {
	const margin = 100 * time.Millisecond // around the cutoff, because the kernel's clock is coarse
	time.Sleep(margin)
	s.freezes.cutoff.Store(new(time.Now()))
	time.Sleep(margin)
}

// answeredStale lets the server answer the next statement, and reports whether it counted as stale.
func (s *heldSession) answeredStale() bool {
	s.socket.resume <- struct{}{}
	<-s.socket.written
	return s.server.stamp.At.Before(s.freezes.Cutoff())
}

// TestStatementAfterAStaleOne: the client sends a statement as soon as it has the answer to one that waited in a
// freeze. The new one is not stale, even if it arrives before the server begins to read again.
func TestStatementAfterAStaleOne(t *testing.T) {
	t.Parallel()
	s := startHeldSession(t)
	s.query("SELECT 1")
	s.freeze()
	if !s.answeredStale() {
		t.Error("the statement from before the cutoff is not stale")
	}
	s.query("SELECT 2")
	if s.answeredStale() {
		t.Error("the statement from after the cutoff is stale")
	}
}

// TestStatementCancelledBeforeTheServerReads: the server freezes right after an answer. When it wakes, the client
// cancels its next statement and sends Terminate, as pgx does. The socket then has new data, but the statement is stale.
func TestStatementCancelledBeforeTheServerReads(t *testing.T) {
	t.Parallel()
	s := startHeldSession(t)
	s.query("SELECT 1")
	s.freeze()
	s.server.interrupt()
	must(s.client.Write(frame('X', "")))
	if !s.answeredStale() {
		t.Error("the cancelled statement is not stale")
	}
}

// TestCancelDuringAStatement: a request to cancel makes the first statement after a freeze stale only if that statement
// was already waiting.
func TestCancelDuringAStatement(t *testing.T) {
	t.Parallel()
	for _, pipelined := range []bool{false, true} {
		s := startHeldSession(t)
		s.query(fmt.Sprintf("SELECT repeat('x', %d)", flushBytes))
		s.answeredStale() // the server is held after the row
		if pipelined {
			s.query("SELECT 2")
		}
		s.freeze()
		s.server.interrupt()
		s.answeredStale() // and after ReadyForQuery
		if pipelined {
			must(s.client.Write(frame('X', "")))
		} else {
			s.query("SELECT 2")
		}
		if stale := s.answeredStale(); stale != pipelined {
			t.Errorf("if pipelined is %t, stale is %t", pipelined, stale)
		}
	}
}
