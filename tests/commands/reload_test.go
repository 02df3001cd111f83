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
	// Atomically, so that the node never reads half of the file.
	next := path + ".next"
	if err := errors.Join(os.WriteFile(next, []byte(text), 0o600), os.Rename(next, path)); err != nil {
		t.Fatal(err)
	}
}

// TestReloadOnHangup checks that SIGHUP reloads the tokens, and ends the streams that use a revoked one.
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

// TestHangupWithoutFile checks that SIGHUP shuts down a node that has no file to reload.
func TestHangupWithoutFile(t *testing.T) {
	t.Parallel()
	// The parent of the tests may ignore SIGHUP, as nohup does, and the node would inherit that. While this process
	// handles the signal, its children get the default action.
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
