package simnet

import (
	"errors"
	"net"
	"testing"

	"leat/internal/testenv"
)

// TestTap: a tap sees the bytes before they are sent, so a fault that it injects loses them.
func TestTap(t *testing.T) {
	testenv.VirtualTime(t, func(t *testing.T) {
		p, seen := connect(t), ""
		p.client.Tap(func(_, remote *net.TCPAddr) func([]byte) {
			return func(b []byte) {
				seen += remote.String() + " " + string(b)
				p.Reset(clientIP, serverIP)
			}
		})
		tapped, err := p.dial()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := tapped.Write([]byte("x")); !errors.Is(err, errReset) || seen != serverIP+":80 x" {
			t.Errorf("the tap has seen %q, and the write returns %v", seen, err)
		}
	})
}
