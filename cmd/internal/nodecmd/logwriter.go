package nodecmd

import (
	"io"
	"log/slog"
	"sync"
	"time"

	"leat/cmd/internal/cli"
	"leat/cmd/internal/output"
)

const (
	// logTimeout is how long Write waits for a log line to be written. It is well below the raft election timeout, so
	// that a blocked log does not cause an election.
	logTimeout = 250 * time.Millisecond
	// logBacklogBytes limits the total size of the lines that are queued while the log output is blocked.
	logBacklogBytes = 1 << 20
)

// logWriter keeps a node working while its log output is blocked, for example by a hanging disk or a pipe that nobody
// reads. Normally a line has been written when Write returns, so a crash loses none. While an earlier write is blocked,
// lines are queued up to logBacklogBytes, and dropped beyond that. It is safe for concurrent use.
type logWriter struct {
	to io.Writer

	mu      sync.Mutex // guards the fields below; never held while writing to the underlying writer
	queued  []byte
	dropped int           // lines dropped because the queue was full
	drained chan struct{} // closed when the drain goroutine exits; nil if none is running
}

// Write implements io.Writer for one line. It never fails.
func (w *logWriter) Write(line []byte) (int, error) {
	if w.enqueue(line) {
		go w.drain() // Flush waits for this goroutine, up to logTimeout
		w.Flush()
	}
	return len(line), nil
}

// enqueue queues or drops a line, and reports whether the caller has to start drain.
func (w *logWriter) enqueue(line []byte) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.dropped > 0 || len(w.queued) >= logBacklogBytes {
		w.dropped++
	} else {
		w.queued = append(w.queued, line...)
	}
	if w.drained != nil {
		return false
	}
	w.drained = make(chan struct{})
	return true
}

// drain writes lines until none is queued.
func (w *logWriter) drain() {
	for {
		lines, dropped := w.take()
		if len(lines) == 0 {
			return
		}
		_, _ = w.to.Write(lines) // there is nowhere to report a failure
		if dropped > 0 {
			logger := cli.NewLogger(w.to, output.IsTerminal(w.to), slog.LevelWarn)
			logger.Warn("the log was blocked, and lines were dropped", "lines", dropped)
		}
	}
}

// take removes and returns the queued lines. If there are none, it marks drain as finished.
func (w *logWriter) take() (lines []byte, dropped int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	lines, dropped = w.queued, w.dropped
	w.queued, w.dropped = nil, 0
	if len(lines) == 0 {
		close(w.drained)
		w.drained = nil
	}
	return lines, dropped
}

// Flush waits up to logTimeout until all lines have been written.
func (w *logWriter) Flush() {
	w.mu.Lock()
	drained := w.drained
	w.mu.Unlock()
	if drained == nil {
		return
	}
	select {
	case <-drained:
	case <-time.After(logTimeout):
	}
}
