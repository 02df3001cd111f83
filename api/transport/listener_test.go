package transport

import (
	"io"
	"log/slog"
	"net"
	"testing"
	"time"

	"leat/api/access"
	"leat/api/gate"
)

// A shortage of descriptors must not end the server.
func TestAcceptSurvivesErrors(t *testing.T) {
	t.Parallel()
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l := newListener(&shortListener{Listener: inner, failures: 3}, nil, gate.New(tokens(t, "root"), gate.Limits{Connections: 10}), time.Second, slog.New(slog.DiscardHandler))
	c, err := net.Dial("tcp", inner.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	got, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	_ = got.Close()
	_ = l.Close()
	if _, err := l.Accept(); err != io.EOF {
		t.Errorf("a closed listener: %v", err)
	}
}

type shortListener struct {
	net.Listener
	failures int
}

func (l *shortListener) Accept() (net.Conn, error) {
	if l.failures--; l.failures >= 0 {
		return nil, &net.OpError{Op: "accept", Err: io.ErrShortBuffer}
	}
	return l.Listener.Accept()
}

// oneConn is a listener that always accepts the same connection.
type oneConn struct {
	net.Listener
	conn net.Conn
}

func (l oneConn) Accept() (net.Conn, error) { return l.conn, nil }

// timedConn is a connection that remembers its write deadline, and does something before
// it is set for the first time.
type timedConn struct {
	net.Conn
	before func()
	end    time.Time
}

func (c *timedConn) SetWriteDeadline(t time.Time) error {
	if before := c.before; before != nil {
		c.before = nil
		before()
	}
	c.end = t
	return nil
}

// TestRevokedAsItWrites: the end of a revoked stream stands, also where the stream is about
// to give its next write the time that it had before.
func TestRevokedAsItWrites(t *testing.T) {
	t.Parallel()
	inner := &timedConn{}
	l := newListener(oneConn{conn: inner}, nil, gate.New(tokens(t, "root"), gate.Limits{Connections: 1}), time.Minute, nil)
	accepted, _ := l.Accept()
	c := accepted.(*conn)
	defer l.Remove(c)
	c.permit.Store(&grounds{scopes: access.KV})
	began := time.Now()
	inner.before = func() { l.revoke(gate.New(tokens(t, "other"), gate.Limits{}).Credentials(), time.Second) }
	if err := c.SetWriteDeadline(began.Add(time.Hour)); err != nil {
		t.Fatal(err)
	}
	first := inner.end
	if first.After(time.Now().Add(time.Second)) {
		t.Errorf("the write has %s", first.Sub(began))
	}
	// Once it has been revoked, more tokens that are replaced give it no more time.
	l.revoke(gate.New(tokens(t, "another"), gate.Limits{}).Credentials(), time.Hour)
	if err := c.SetWriteDeadline(began.Add(time.Hour)); err != nil || !inner.end.Equal(first) {
		t.Errorf("the write has %s, %v", inner.end.Sub(began), err)
	}
}

func tokens(t *testing.T, text string) access.Tokens {
	t.Helper()
	parsed, err := access.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return parsed
}
