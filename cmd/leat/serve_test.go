package main

import (
	"bytes"
	"context"
	"encoding/json"
	"log/slog"
	"testing"

	"leat/internal/testenv"
)

// TestServeInThisProcess: ready is said once and first, and the end is a good one.
func TestServeInThisProcess(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	out := &firstWrite{wrote: make(chan []byte, 16)}
	var errs testenv.Tail
	sh := &shell{in: bytes.NewReader(nil), out: out, err: &errs, getenv: func(string) string { return "" }}
	exit := make(chan int, 1)
	go func() { exit <- run(ctx, sh, []string{"serve", "--port", "0", "--data-dir", t.TempDir()}) }()
	select {
	case line := <-out.wrote:
		if !bytes.HasPrefix(line, []byte("leat ready http://127.0.0.1:")) || bytes.Count(line, []byte("\n")) != 1 {
			t.Errorf("the first line is %q", line)
		}
	case code := <-exit:
		t.Fatalf("exit %d\n%s", code, &errs)
	}
	cancel()
	if code := <-exit; code != exitOK {
		t.Errorf("exit %d\n%s", code, &errs)
	}
	if len(out.wrote) != 0 {
		t.Errorf("more on the standard output: %q", <-out.wrote)
	}
}

type firstWrite struct{ wrote chan []byte }

func (w *firstWrite) Write(p []byte) (int, error) {
	w.wrote <- bytes.Clone(p)
	return len(p), nil
}

func TestLogsAreJSONOffATerminal(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	newLogger(&out, slog.LevelInfo).Info("hello", "n", 1)
	var line map[string]any
	if err := json.Unmarshal(out.Bytes(), &line); err != nil || line["msg"] != "hello" {
		t.Errorf("%v in %s", err, out.Bytes())
	}
}
