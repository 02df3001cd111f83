package testenv

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"testing"
	"time"
)

// LoginTimeout is the time that tests give a client to log in.
const LoginTimeout = 3 * time.Second

// Dial returns a connection that ends with the test, and whose reads and writes fail after Patience.
func Dial(t testing.TB, address string) net.Conn {
	t.Helper()
	c, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	_ = c.SetDeadline(time.Now().Add(Patience))
	return c
}

// Stall is a client that never logs in. It sends First, and then repeats Again for as long as it can.
type Stall struct{ First, Again string }

// AwaitDisconnects runs the clients at the same time. It fails the test unless the server closes their connections well
// before its other timeouts, which are 30 seconds or more.
func AwaitDisconnects(t testing.TB, address string, clients map[string]Stall) {
	t.Helper()
	var running sync.WaitGroup
	defer running.Wait()
	for name, client := range clients {
		c := Dial(t, address)
		_ = c.SetDeadline(time.Now().Add(20 * time.Second))
		running.Go(func() {
			pace := time.NewTicker(100 * time.Millisecond)
			defer pace.Stop()
			_, err := io.WriteString(c, client.First)
			for err == nil && client.Again != "" {
				<-pace.C
				_, err = io.WriteString(c, client.Again)
			}
		})
		running.Go(func() {
			if _, err := io.Copy(io.Discard, c); errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("%s: the connection is still open", name)
			}
		})
	}
}
