package main

import (
	"bytes"
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"leat/internal/testenv"
)

// TestFlagBeatsEnvironment: flag, else environment, else default.
func TestFlagBeatsEnvironment(t *testing.T) {
	t.Parallel()
	server := start(t, t.TempDir())
	dead := "http://127.0.0.1:1"
	for _, c := range []struct {
		env  string
		args []string
		exit int
	}{
		{server.URL, nil, exitOK},
		{dead, nil, exitUnavailable},
		{dead, []string{"--server", server.URL}, exitOK},
		{server.URL, []string{"--server", dead}, exitUnavailable},
	} {
		got := leat(t.Context(), "", map[string]string{"LEAT_SERVER": c.env}, append([]string{"topic", "list"}, c.args...)...)
		if got.exit != c.exit {
			t.Errorf("%+v: exit %d, %s", c, got.exit, got.err)
		}
	}
}

// TestDevAndTokens: --dev wants its token and makes topics on the first produce;
// configured tokens do as they say.
func TestDevAndTokens(t *testing.T) {
	t.Parallel()
	dev := start(t, t.TempDir(), "--dev")
	for _, c := range []struct {
		exit int
		args []string
	}{
		{exitFailure, []string{"topic", "list"}},
		{exitFailure, []string{"topic", "list", "--token", "wrong"}},
		{exitOK, []string{"topic", "list", "--token", "dev"}},
		{exitNotFound, []string{"consume", "fresh", "--token", "dev"}},
		{exitOK, []string{"produce", "fresh", "x", "--token", "dev"}},
		{exitOK, []string{"consume", "fresh", "--token", "dev"}},
	} {
		if got := leat(t.Context(), "", map[string]string{"LEAT_SERVER": dev.URL}, c.args...); got.exit != c.exit {
			t.Errorf("%q: exit %d, %s", c.args, got.exit, got.err)
		}
	}
}

// TestServeUsesTheStateDirectory: without --data-dir the data is in the user's state
// directory, and a second server there is refused.
func TestServeUsesTheStateDirectory(t *testing.T) {
	t.Parallel()
	state := t.TempDir()
	dir := filepath.Join(state, "leat")
	server := start(t, dir)
	got := leat(t.Context(), "", map[string]string{"XDG_STATE_HOME": state}, "serve", "--port", "0")
	if got.exit != exitConflict || got.out != "" {
		t.Errorf("a second server in %s: exit %d, %q, %s", dir, got.exit, got.out, got.err)
	}
	if info, err := os.Stat(dir); err != nil || info.Mode().Perm()&0o007 != 0 {
		t.Errorf("the data directory: %v, %v", info, err)
	}
	if exit, _ := server.Terminate(t); exit != exitOK {
		t.Errorf("exit %d", exit)
	}
}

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
