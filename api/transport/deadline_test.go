package transport

import (
	"errors"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"leat/api/gate"
)

// A later deadline replaces an earlier one.
func TestConnectionKeepsItsDeadline(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		defer far.Close()
		c := &conn{Conn: near, listener: newListener(nil, nil, new(gate.Gate), time.Minute, nil), login: login{done: true}}
		c.arrivals = gate.NewArrivals(nil, near)
		c.state.Store(stateReceiving)
		start := time.Now()
		for _, s := range []int{10, 25} {
			at := start.Add(time.Duration(s) * time.Second)
			if err := errors.Join(c.SetReadDeadline(at), c.SetWriteDeadline(at)); err != nil {
				t.Fatal(err)
			}
		}
		for name, do := range map[string]func([]byte) (int, error){"read": c.Read, "write": c.Write} {
			if _, err := do(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("%s: %v", name, err)
			}
			if took := time.Since(start); took != 25*time.Second {
				t.Errorf("%s ended after %v", name, took)
			}
		}
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
}

// TestArrivedRequest: while the server drains, a request that has arrived is read, even if the connection gets its turn
// only after the deadline.
func TestArrivedRequest(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		c := &conn{Conn: near, listener: newListener(nil, nil, new(gate.Gate), time.Minute, nil), login: login{done: true}}
		c.arrivals = gate.NewArrivals(nil, near)
		go func() { _, _ = far.Write([]byte("GET")) }()
		c.listener.drain()
		time.Sleep(time.Second)
		request := make([]byte, 10)
		if n, err := c.Read(request); string(request[:n]) != "GET" {
			t.Errorf("%q, %v", request[:n], err)
		}
		_ = far.Close()
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
}
