package commands

import (
	"errors"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"leat/internal/testenv"
	"leat/tests/nodetest"
)

func writeText(t *testing.T, path, text string) {
	t.Helper()
	// In one step, as a careful operator does it.
	next := path + ".next"
	if err := errors.Join(os.WriteFile(next, []byte(text), 0o600), os.Rename(next, path)); err != nil {
		t.Fatal(err)
	}
}

// TestReloadOnHangup: SIGHUP has the node read the tokens again; what was followed
// with a revoked one ends.
func TestReloadOnHangup(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "leat.yaml")
	writeText(t, file, "tokens:\n  - root\n  - old@query\n")
	server := start(t, t.TempDir(), "--config", file)
	root, old := nodetest.DialAs(t, server.URL, "root"), nodetest.DialAs(t, server.URL, "old")
	root.MustPost(t, "/broker/topics", map[string]any{"name": "quiet", "partitions": 1})
	root.MustStart(t, []byte(`{"name":"copy","source":{"topic":"quiet"}}`))
	follow := followUntilEnd(t, old)

	hangup := func(text, logged string) {
		t.Helper()
		writeText(t, file, text)
		if err := server.Cmd.Process.Signal(syscall.SIGHUP); err != nil {
			t.Fatal(err)
		}
		testenv.Succeeds(t, "the log tells "+logged, func() error {
			if !strings.Contains(server.Logs.String(), logged) {
				return errors.New(server.Logs.String())
			}
			return nil
		})
	}
	for text, why := range map[string]string{
		"tokens: [root, new@nope]\n": "unknown scope", "tokens: [root\n": "did not find", "tokens: []\n": "no tokens any more", "tokns: root\n": "did you mean",
	} {
		hangup(text, why)
		if _, err := old.Get(t.Context(), "/queries", nil); err != nil {
			t.Fatalf("after a bad file: %v", err)
		}
	}
	hangup("tokens:\n  - root\n  - new@query\nport: 1\n", "next start: port")
	if err := <-follow; errorCode(err) != "unauthorized" {
		t.Errorf("the followed result ends with %v", err)
	}
	fresh := nodetest.DialAs(t, server.URL, "new")
	if _, err := fresh.Get(t.Context(), "/queries", nil); err != nil {
		t.Errorf("with the new token: %v", err)
	}
	if _, err := old.Get(t.Context(), "/queries", nil); errorCode(err) != "unauthorized" {
		t.Errorf("with the revoked token: %v", err)
	}
	if logs := server.Logs.String(); strings.Contains(logs, "root") || strings.Contains(logs, "old@") {
		t.Errorf("tokens in the log:\n%s", logs)
	}
}

// TestHangupWithoutFile: the terminal is gone, the node ends in good order.
func TestHangupWithoutFile(t *testing.T) {
	t.Parallel()
	// What starts the tests may ignore SIGHUP, as nohup does, and what they start would
	// inherit that; a signal that is waited for here has its usual effect there.
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	defer signal.Stop(hangups)
	server := start(t, t.TempDir())
	if err := server.Cmd.Process.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	<-server.Exited
	if exit := server.Cmd.ProcessState.ExitCode(); exit != exitOK {
		t.Errorf("exit %d, the log:\n%s", exit, server.Logs)
	}
}
