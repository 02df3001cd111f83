package postgres

import (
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

// TestStatementAfterAStaleOne: the client sends a statement as soon as it has the answer to one that waited in a
// freeze. The new one is not stale, even if it arrives before the server begins to read again.
func TestStatementAfterAStaleOne(t *testing.T) {
	t.Parallel()
	const margin = 100 * time.Millisecond // around the cutoff, because the kernel's clock is coarse
	freezes := new(lastFreeze)
	freezes.cutoff.Store(new(time.Time))
	n := start(t, "", func(s *Server) { s.config.Gate.Freezes = freezes })
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	defer listener.Close()
	client := testenv.Dial(t, listener.Addr().String())
	socket := heldSocket{must(listener.Accept()).(*net.TCPConn), make(chan struct{}, 16), make(chan struct{})}
	var serving sync.WaitGroup
	serving.Go(func() { n.serve(t.Context(), socket, func() bool { return true }) })
	defer serving.Wait()
	defer close(socket.resume)
	defer client.Close()
	answeredStale := func() (stale bool) {
		socket.resume <- struct{}{}
		<-socket.written
		for _, c := range n.sessions.Range {
			stale = c.(*conn).stamp.At.Before(freezes.Cutoff())
		}
		return stale
	}

	must(client.Write(startupMessage()))
	<-socket.written
	must(client.Write(frame('Q', "SELECT 1\x00")))
	time.Sleep(margin)
	freezes.cutoff.Store(new(time.Now()))
	time.Sleep(margin)
	if !answeredStale() {
		t.Error("the statement from before the cutoff is not stale")
	}
	must(client.Write(frame('Q', "SELECT 2\x00")))
	if answeredStale() {
		t.Error("the statement from after the cutoff is stale")
	}
}
