package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"sync"
	"time"
)

const (
	// startExtension is how much longer the service manager is to wait for a node that has read or written something,
	// which it tells every startReport. It has to outlast a slow sync.
	startExtension = 2 * time.Minute
	startReport    = time.Second
	// leastProgress is more than the messages to the service manager count for.
	leastProgress = 4 << 10
)

// serviceManager is what started the node, and is told in the protocol of sd_notify(3) how the start goes. Without
// a socket nobody asked for it.
type serviceManager struct {
	socket string
	logger *slog.Logger
}

func (m serviceManager) notify(state string) {
	if m.socket == "" {
		return
	}
	conn, err := net.Dial("unixgram", m.socket)
	if err == nil {
		_, err = conn.Write([]byte(state))
		err = errors.Join(err, conn.Close())
	}
	if err != nil {
		m.logger.Warn("the service manager cannot be notified", "state", state, "error", err)
	}
}

// extendStart keeps the start from timing out while the node makes progress, until stop has returned. After each tick
// it compares what done returns, a number of bytes.
func (m serviceManager) extendStart(ticks <-chan time.Time, done func() (int64, error)) (stop func()) {
	if m.socket == "" {
		return func() {}
	}
	ctx, cancel := context.WithCancel(context.Background())
	var reports sync.WaitGroup
	reports.Go(func() {
		for reported := int64(-leastProgress); ; {
			now, err := done()
			if err != nil {
				m.logger.Warn("the time for the start is not extended", "error", err)
				return
			}
			if now-reported >= leastProgress {
				m.notify(fmt.Sprintf("EXTEND_TIMEOUT_USEC=%d", startExtension.Microseconds()))
				reported = now
			}
			select {
			case <-ctx.Done():
				return
			case <-ticks:
			}
		}
	})
	return func() {
		cancel()
		reports.Wait()
	}
}

// transferredBytes is how much the process has read and written so far.
func transferredBytes() (int64, error) {
	text, err := os.ReadFile("/proc/self/io")
	if err != nil {
		return 0, err
	}
	var read, written int64
	if _, err := fmt.Sscanf(string(text), "rchar: %d\nwchar: %d", &read, &written); err != nil {
		return 0, fmt.Errorf("/proc/self/io has another form: %w", err)
	}
	return read + written, nil
}
