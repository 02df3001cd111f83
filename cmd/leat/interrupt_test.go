package main

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"leat/cmd/internal/cli"
)

// TestInterrupted: an interrupted command ends at once, also while it waits for input. That is a failure unless the
// command runs until it is interrupted: a script must not take a part of a file for the whole.
func TestInterrupted(t *testing.T) {
	t.Parallel()
	for line, exit := range map[string]int{
		"produce t -f -": cli.ExitFailure, "queue take t g --wait 1m": cli.ExitFailure,
		"consume t --partition 0 --follow": cli.ExitOK, "consume t --group g --share --follow": cli.ExitOK,
		"kv watch app": cli.ExitOK, "query results q --follow": cli.ExitOK,
	} {
		t.Run(line, func(t *testing.T) {
			t.Parallel()
			ctx, interrupt := context.WithCancel(t.Context())
			defer interrupt()
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Method != http.MethodGet {
					return // the member leaves its group
				}
				w.WriteHeader(http.StatusOK)
				http.NewResponseController(w).Flush()
				interrupt()
				<-r.Context().Done()
			}))
			defer server.Close()
			input, feed := io.Pipe()
			defer feed.Close()
			if strings.HasSuffix(line, "-f -") {
				go func() {
					_, _ = feed.Write([]byte("1")) // returns once the command reads, and no line end follows
					interrupt()
				}()
			}
			var errs bytes.Buffer
			sh := cli.Shell{In: input, Out: io.Discard, Err: &errs, Getenv: func(name string) string {
				return map[string]string{"LEAT_SERVER": server.URL}[name]
			}}
			got := run(ctx, sh, strings.Fields(line))
			if got != exit || strings.Contains(errs.String(), "interrupted") != (exit != cli.ExitOK) {
				t.Errorf("exit %d, %s", got, errs.String())
			}
		})
	}
}
