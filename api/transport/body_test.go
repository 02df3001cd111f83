package transport

import (
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"testing"
	"time"

	"leat/api/access"
	"leat/internal/fault"
	"leat/internal/testenv"
)

// serveRoute runs a server with one public route at "/", and returns it with its address.
func serveRoute(t *testing.T, method string, handle func(*Request) error) (*Server, string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := New(Config{
		Clock: time.Now, Logger: slog.New(slog.DiscardHandler), Count: func(string) func(int) { return func(int) {} },
		ErrorBody: func(dst []byte, _ string, _ *fault.Error) ([]byte, string) { return dst, TypeText },
	})
	s.Handle([]Route{{Method: method, Path: "/", Scope: access.Public, Handle: handle}})
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- s.Run(ctx, listener) }()
	t.Cleanup(func() {
		stop()
		<-done
	})
	return s, listener.Addr().String()
}

// runBytes is the size of the largest block of Zstandard.
const runBytes = 128 << 10

// zstdRuns compresses a text in which each runBytes bytes are the same.
func zstdRuns(text []byte) []byte {
	const repeated = 1 << 1                                  // the type of a block; the lowest bit marks the last one
	out := []byte{0x28, 0xB5, 0x2F, 0xFD, 0, (20 - 10) << 3} // a window of 1 MiB
	for run := range slices.Chunk(text, runBytes) {
		header := len(run)<<3 | repeated
		out = append(out, byte(header), byte(header>>8), byte(header>>16), run[0])
	}
	out[len(out)-4] |= 1
	return out
}

// packer returns a function that compresses a text with a writer.
func packer[W io.WriteCloser](newWriter func(io.Writer, int) (W, error)) func([]byte) []byte {
	return func(text []byte) []byte {
		var packed bytes.Buffer
		w, _ := newWriter(&packed, gzip.BestSpeed) // the level is valid, and a buffer does not fail
		_, _ = w.Write(text)
		_ = w.Close()
		return packed.Bytes()
	}
}

// TestLargeCompressedBodies: concurrent bodies that decompress to more than the limit do not each allocate that much,
// and those within the limit arrive whole. The test measures the whole process, so it is not parallel.
func TestLargeCompressedBodies(t *testing.T) {
	const clients, limit = 12, 16 << 20
	var text []byte
	for i := 0; len(text) <= limit; i++ {
		text = append(text, bytes.Repeat([]byte{byte(i)}, runBytes)...)
	}
	s, address := serveRoute(t, http.MethodPost, func(r *Request) error {
		body, err := r.ReadBody(limit, "body_too_large")
		runtime.Gosched()
		if len(body) < 3<<20 || !bytes.HasPrefix(text, body) {
			t.Errorf("the body is another one, of %d bytes: %v", len(body), err)
		}
		if err != nil {
			return err
		}
		return r.SendStatus(http.StatusOK)
	})
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // a collection would empty the pools
	for _, c := range []struct {
		encoding     string
		pack         func([]byte) []byte
		size, status int
	}{
		{"gzip", packer(gzip.NewWriterLevel), limit + 1, 413},
		{"deflate", packer(zlib.NewWriterLevel), limit + 1, 413},
		{"zstd", zstdRuns, limit + 1, 413},
		{"zstd", zstdRuns, 3 << 20, 200},
	} {
		packed := c.pack(text[:c.size])
		runtime.GC()
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		var running sync.WaitGroup
		for range clients {
			running.Go(func() {
				request, _ := http.NewRequest(http.MethodPost, "http://"+address, bytes.NewReader(packed))
				request.Header.Set("Content-Encoding", c.encoding)
				request.Close = true
				answer, err := http.DefaultClient.Do(request)
				if err != nil || answer.Body.Close() != nil || answer.StatusCode != c.status {
					t.Errorf("%d bytes in %s: %v, %v", c.size, c.encoding, answer, err)
				}
			})
		}
		running.Wait()
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; allocated > (clients+largeBodies)*limit {
			t.Errorf("%d bytes in %s: %d MiB were allocated", c.size, c.encoding, allocated>>20)
		}
		testenv.Eventually(t, "the memory is released", func() bool { return s.gate.Requests.Used() == 0 })
	}
}
