package simnet

import (
	"errors"
	"syscall"
	"testing"
	"time"

	"leat/internal/testenv"
)

func TestCapture(t *testing.T) { testenv.VirtualTime(t, testCapture) }
func testCapture(t *testing.T) {
	p := connect(t)
	p.server.Capture()
	later, err := p.dial()
	if err != nil {
		t.Fatal(err)
	}
	_, _ = later.Write([]byte("arrived"))
	time.Sleep(time.Second)
	_, _ = later.Write([]byte("in flight"))
	p.server.Captured()[0].Reset()
	if _, err := later.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("a read after the reset: %v", err)
	}
	if err := transfer(p.near, p.far); err != nil {
		t.Errorf("the earlier connection: %v", err)
	}
	if got := p.server.Captured(); len(got) != 1 || string(got[0].Bytes) != "arrived" {
		t.Errorf("captured %v", got)
	}
}
