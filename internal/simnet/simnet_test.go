package simnet

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"leat/internal/testenv"
)

const clientIP, serverIP = "127.0.0.1", "127.0.0.2"

// pair is two hosts with a connection.
type pair struct {
	*Network
	client, server *Host
	near, far      net.Conn
}

func connect(t *testing.T) *pair {
	n := New(1)
	p := &pair{Network: n, client: n.Boot(clientIP), server: n.Boot(serverIP)}
	l, err := p.server.Listen(serverIP + ":80")
	if err == nil {
		p.near, err = p.dial()
	}
	if err == nil {
		p.far, err = l.Accept()
	}
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func (p *pair) dial() (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return p.client.DialContext(ctx, "tcp", serverIP+":80")
}

// transfer writes a byte, and returns the error of its reader.
func transfer(from, to net.Conn) error {
	_, _ = from.Write([]byte{1})
	_ = to.SetReadDeadline(time.Now().Add(time.Minute))
	_, err := to.Read(make([]byte, 1))
	return err
}

func TestFaults(t *testing.T) {
	silent, unanswered := os.ErrDeadlineExceeded, context.DeadlineExceeded
	for name, c := range map[string]struct {
		inject                  func(*pair)
		request, response, dial error
	}{
		"none":             {func(*pair) {}, nil, nil, nil},
		"cut":              {func(p *pair) { p.SetLink(clientIP, serverIP, Link{Cut: true}) }, silent, nil, unanswered},
		"firewall":         {func(p *pair) { p.SetLink(clientIP, serverIP, Link{Firewall: true}) }, silent, silent, unanswered},
		"reverse firewall": {func(p *pair) { p.SetLink(serverIP, clientIP, Link{Firewall: true}) }, nil, nil, nil},
		"reset":            {func(p *pair) { p.Reset(serverIP, clientIP) }, errReset, errReset, nil},
		"freeze":           {func(p *pair) { p.server.Freeze(true) }, silent, silent, nil},
		"kill":             {func(p *pair) { p.server.Kill() }, net.ErrClosed, io.EOF, syscall.ECONNREFUSED},
		"power off":        {func(p *pair) { p.server.PowerOff() }, net.ErrClosed, silent, unanswered},
		"reboot": {func(p *pair) {
			p.server.PowerOff()
			p.Boot(serverIP)
		}, net.ErrClosed, errReset, syscall.ECONNREFUSED},
		"user timeout": {func(p *pair) {
			p.near.(*conn).SetUserTimeout(time.Second)
			p.SetLinks(clientIP, serverIP, Link{Cut: true})
		}, silent, syscall.ETIMEDOUT, unanswered},
	} {
		testenv.VirtualTime(t, func(t *testing.T) {
			p := connect(t)
			c.inject(p)
			request, response := transfer(p.near, p.far), transfer(p.far, p.near)
			_, dial := p.dial()
			if !errors.Is(request, c.request) || !errors.Is(response, c.response) || !errors.Is(dial, c.dial) {
				t.Errorf("%s: request: %v; response: %v; dial: %v", name, request, response, dial)
			}
			_, write := p.near.Write([]byte{1})
			for _, err := range []error{request, response, dial, write} {
				_, isErrno := errors.AsType[syscall.Errno](err)
				if _, isSyscall := errors.AsType[*os.SyscallError](err); isSyscall != isErrno {
					t.Errorf("%s: %v: want an os.SyscallError exactly if there is an errno", name, err)
				}
			}
		})
	}
}

// TestStream: a writer waits once the buffer is full, and its bytes arrive in order after a cut and despite jitter.
func TestStream(t *testing.T) {
	testenv.VirtualTime(t, func(t *testing.T) {
		p, sent := connect(t), make([]byte, 2*bufferBytes)
		_, _ = rand.NewChaCha8([32]byte{}).Read(sent)
		p.SetLink(clientIP, serverIP, Link{Cut: true})
		_ = p.near.SetWriteDeadline(time.Now().Add(time.Minute))
		n, err := p.near.Write(sent)
		if n != bufferBytes || !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatalf("%d bytes were written: %v", n, err)
		}
		_ = p.near.SetWriteDeadline(time.Time{})
		p.SetLink(clientIP, serverIP, Link{Jitter: time.Second, BytesPerSecond: bufferBytes / 10})
		go func() {
			_, _ = p.near.Write(sent[n:])
			_ = p.near.Close()
		}()
		began := time.Now()
		got, err := io.ReadAll(p.far)
		if took := time.Since(began); err != nil || !bytes.Equal(got, sent) || took < 10*time.Second || took > 12*time.Second {
			t.Errorf("%d bytes were read in %s: %v", len(got), took, err)
		}
	})
}
