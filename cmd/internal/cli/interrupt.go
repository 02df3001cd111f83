package cli

import (
	"context"
	"io"
	"os"
	"slices"
	"time"
)

// On an interrupt (Ctrl-C), a command shuts down gracefully. It stops reading input, sends the records already read,
// commits the offsets of the records already printed, and finishes its output files. A second interrupt ends the
// process at once.

const (
	// gracePeriod is how long a command may take to finish its work after an interrupt.
	gracePeriod = 10 * time.Second
	// pendingReadTimeout is how long a Read that is in progress at an interrupt may take before it is abandoned.
	pendingReadTimeout = 20 * time.Millisecond
)

// GraceContext returns the context for work that has to be finished after an interrupt. It ends gracePeriod after ctx.
func GraceContext(ctx context.Context) (context.Context, context.CancelFunc) {
	later, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(gracePeriod, cancel) })
	return later, func() {
		stop()
		cancel()
	}
}

// interruptibleReader is a reader whose Read returns when ctx ends, even if the underlying reader blocks, as a terminal
// does.
type interruptibleReader struct {
	ctx    context.Context
	from   io.Reader
	buffer []byte // reused for reads; an abandoned read may still write to it after ctx has ended
}

func (r *interruptibleReader) Read(p []byte) (n int, err error) {
	if r.ctx.Err() != nil {
		return 0, r.ctx.Err()
	}
	r.buffer = slices.Grow(r.buffer[:0], len(p))[:len(p)]
	type result struct {
		n   int
		err error
	}
	done := make(chan result, 1)
	go func() { // this goroutine is abandoned if ctx ends, because the read cannot be interrupted
		n, err := r.from.Read(r.buffer)
		done <- result{n, err}
	}()
	var read result
	select {
	case read = <-done:
	case <-r.ctx.Done():
		select {
		case read = <-done:
		case <-time.After(pendingReadTimeout):
			return 0, r.ctx.Err()
		}
	}
	if read.err != nil && r.ctx.Err() != nil { // Ctrl-C also killed the pipe's writer, so this is not a clean EOF
		read.err = r.ctx.Err()
	}
	return copy(p, r.buffer[:read.n]), read.err
}

// OpenStream opens a file that may block, such as a named pipe. Both opening and reading stop when ctx ends.
func OpenStream(ctx context.Context, name string) (io.ReadCloser, error) {
	var file *os.File
	opened := make(chan error, 1)
	go func() { // this goroutine is abandoned if ctx ends, because opening a pipe cannot be interrupted
		var err error
		file, err = os.Open(name)
		opened <- err
	}()
	select {
	case err := <-opened:
		if err != nil {
			return nil, err
		}
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	return struct {
		io.Reader
		io.Closer
	}{&interruptibleReader{ctx: ctx, from: file}, file}, nil
}
