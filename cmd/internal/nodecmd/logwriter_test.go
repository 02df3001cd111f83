package nodecmd

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// gatedLog is a log whose writes wait until open is closed.
type gatedLog struct {
	open chan struct{}
	text bytes.Buffer
}

func (l *gatedLog) Write(p []byte) (int, error) {
	<-l.open
	return l.text.Write(p)
}

func TestLogWriter(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		log := &gatedLog{open: make(chan struct{})}
		w, began := &logWriter{to: log}, time.Now()
		line := strings.Repeat("x", 1023) + "\n"
		kept := 1 + logBacklogBytes/len(line)
		for range kept + 7 {
			_, _ = w.Write([]byte(line))
		}
		if took := time.Since(began); took != logTimeout {
			t.Errorf("the writes to a blocked log took %s", took)
		}
		close(log.open)
		w.Flush()
		rest, ok := strings.CutPrefix(log.text.String(), strings.Repeat(line, kept))
		if !ok || !strings.HasPrefix(rest, "{") || !strings.HasSuffix(rest, `lines were dropped","lines":7}`+"\n") {
			t.Errorf("after the queued lines (complete: %t), the log has %.200q", ok, rest)
		}

		log.text.Reset()
		_, _ = w.Write([]byte("later\n"))
		if text := log.text.String(); text != "later\n" {
			t.Errorf("when a write returns, a working log has %q", text)
		}
	})
}
