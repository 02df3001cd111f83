package transport

import (
	"context"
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
		c := &conn{Conn: near, listener: newListener(nil, nil, gate.NewBudget(1), time.Minute, nil)}
		c.listener.Add(c)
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
		c := &conn{Conn: near, listener: newListener(nil, nil, gate.NewBudget(1), time.Minute, nil)}
		c.listener.Add(c)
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

// Calls that begin together share a context, which gives each the whole time.
func TestDeadlines(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		base, cancel := context.WithCancel(context.Background())
		var d deadlines
		first := d.after(base, time.Second)
		if again := d.after(base, time.Second); again != first {
			t.Error("two calls at the same time have two contexts")
		}
		time.Sleep(slotTime - time.Millisecond)
		if late := d.after(base, time.Second); late != first {
			t.Error("the slot ended early")
		}
		time.Sleep(time.Second)
		if err := first.Err(); err != nil {
			t.Errorf("the last call of the slot had less than its time: %v", err)
		}
		second := d.after(base, time.Second)
		if second == first {
			t.Error("a context is handed out that is about to end")
		}
		time.Sleep(time.Millisecond)
		synctest.Wait()
		if !errors.Is(first.Err(), context.DeadlineExceeded) {
			t.Errorf("after its time: %v", first.Err())
		}
		cancel()
		if second.Err() == nil {
			t.Error("a context outlives its base")
		}
		time.Sleep(slotTime)
	})
}
