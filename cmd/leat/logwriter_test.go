package main

import (
	"bytes"
	"os"
	"os/exec"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// TestNodeWithABlockedLog: a node whose standard error is a full pipe starts, makes an audited change and stops.
func TestNodeWithABlockedLog(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	unread, log, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer unread.Close()
	defer log.Close()
	size, err := unix.FcntlInt(log.Fd(), unix.F_GETPIPE_SZ, 0)
	if err == nil {
		_, err = log.Write(make([]byte, size))
	}
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("sh", "-c", `exec "$0" "$@" 2>&3`, nodetest.TestBinary.MustPath(t),
		"serve", "--port", "0", "--data-dir", t.TempDir())
	cmd.Env, cmd.ExtraFiles = nodetest.TestBinary.Command(t.Context(), t).Env, []*os.File{log}
	node := testenv.Start(t, cmd)
	nodetest.Dial(t, node.Ready(t)).MustPost(t, "/broker/topics", map[string]any{"name": "events"})
	if exit, took := node.Terminate(t); exit != exitOK {
		t.Errorf("exit %d after %s", exit, took)
	}
}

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
		if took := time.Since(began); took != logPatience {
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
