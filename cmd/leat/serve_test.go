package main

import (
	"bytes"
	"context"
	"testing"

	"leat/cmd/internal/cli"
	"leat/internal/testenv"
)

// TestServeInThisProcess checks that the ready line is the only standard output, and that cancelling the node gives
// exit code 0.
func TestServeInThisProcess(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	out := &firstWrite{wrote: make(chan []byte, 16)}
	var errs testenv.Tail
	sh := cli.Shell{In: bytes.NewReader(nil), Out: out, Err: &errs, Getenv: func(string) string { return "" }}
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
	if code := <-exit; code != cli.ExitOK {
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
