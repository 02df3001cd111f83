package client

import (
	"errors"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"
)

// TestSilence: a server under https:// that speaks plain HTTP waits for the rest of a request. The client
// does not wait as long, and says what may be wrong.
func TestSilence(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	c, err := New(Options{Servers: []string{"https://" + silent.Addr().String()}, Retry: -1})
	if err != nil {
		t.Fatal(err)
	}
	transport := c.http.Transport.(*http.Transport)
	if transport.TLSHandshakeTimeout <= 0 || transport.TLSHandshakeTimeout >= callTimeout {
		t.Errorf("a handshake is waited for %s", transport.TLSHandshakeTimeout)
	}
	transport.TLSHandshakeTimeout = time.Millisecond
	var e *Error
	if _, err := c.Topics(t.Context()); !errors.As(err, &e) || !e.Unreachable() || !strings.Contains(e.Suggestion, "call it by http://") {
		t.Errorf("%v", err)
	}
}

// TestSlowUpload: a batch has the time to arrive over a connection of 2 Mbit/s. A small write is tried at the next node
// soon.
func TestSlowUpload(t *testing.T) {
	t.Parallel()
	c, err := New(Options{})
	if err != nil {
		t.Fatal(err)
	}
	small := c.timeout(&Request{Repeatable: true})
	batch := c.timeout(&Request{Repeatable: true, Body: make([]byte, 1<<20)})
	if small > 7*time.Second || batch < 10*time.Second {
		t.Errorf("%s for a small write, %s for a batch", small, batch)
	}
}

func TestTimeoutIncludesWork(t *testing.T) {
	t.Parallel()
	for _, retry := range []time.Duration{-1, 0} {
		c, err := New(Options{Retry: retry})
		if err != nil {
			t.Fatal(err)
		}
		for _, repeatable := range []bool{false, true} {
			if got := c.timeout(&Request{Repeatable: repeatable, work: time.Hour}); got <= time.Hour {
				t.Errorf("retry %v, repeatable %v: an hour of work times out after %v", retry, repeatable, got)
			}
		}
	}
}
