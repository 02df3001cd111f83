package transport

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"leat/api/access"
	"leat/api/gate"
)

// download begins a download whose file is written by write, and returns the connection and the answer.
func download(t *testing.T, write func(done <-chan struct{}, w io.Writer) error) (*net.TCPConn, *http.Response) {
	_, address := serveRoute(t, http.MethodGet, func(r *Request) error {
		ctx := r.WhileReceiving()
		r.Download(access.Public, func(access.Grants) error { return nil }, func(w io.Writer) error {
			return write(ctx.Done(), w)
		})
		return nil
	})
	client, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	_, _ = io.WriteString(client, "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n") // after an error, there is no answer
	answer, err := http.ReadResponse(bufio.NewReader(client), nil)
	if err != nil {
		t.Fatal(err)
	}
	return client.(*net.TCPConn), answer
}

// TestSilentDownloadEndsWithTheClient: a download that has nothing to write notices that its client has left.
func TestSilentDownloadEndsWithTheClient(t *testing.T) {
	t.Parallel()
	ended := make(chan struct{})
	client, _ := download(t, func(done <-chan struct{}, _ io.Writer) error {
		<-done
		close(ended)
		return nil
	})
	if err := client.Close(); err != nil {
		t.Fatal(err)
	}
	select {
	case <-ended:
	case <-time.After(30 * time.Second):
		t.Error("the download goes on")
	}
}

// TestDownloadAfterHalfClose: a client that has closed its own direction, as netcat does, gets the whole file.
func TestDownloadAfterHalfClose(t *testing.T) {
	t.Parallel()
	const pieces = 4 * (silentPolls + 3)
	client, answer := download(t, func(done <-chan struct{}, w io.Writer) (err error) {
		for i := 0; i < pieces && err == nil; i++ {
			select {
			case <-done:
				return io.ErrClosedPipe
			case <-time.After(gate.HangupPoll / 4):
				_, err = w.Write([]byte{'x'})
			}
		}
		return err
	})
	if err := client.CloseWrite(); err != nil {
		t.Fatal(err)
	}
	if file, err := io.ReadAll(answer.Body); err != nil || len(file) != pieces {
		t.Errorf("%d bytes, %v", len(file), err)
	}
}

func TestDisconnectorEndsStalledDownload(t *testing.T) {
	t.Parallel()
	ended := make(chan struct{})
	_, address := serveRoute(t, http.MethodGet, func(r *Request) error {
		disconnect := r.Disconnector()
		r.Download(access.Public, func(access.Grants) error { return nil }, func(w io.Writer) (err error) {
			defer close(ended)
			disconnect()
			for part := make([]byte, 1<<20); err == nil; {
				_, err = w.Write(part)
			}
			return err
		})
		return nil
	})
	client, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	_, _ = io.WriteString(client, "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n") // after an error, nothing ends
	select {
	case <-ended:
	case <-time.After(30 * time.Second):
		t.Error("the download goes on")
	}
}
