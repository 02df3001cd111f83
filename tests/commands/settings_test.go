package commands

import (
	"os"
	"path/filepath"
	"testing"
)

// TestFlagBeatsEnvironment checks that --server takes precedence over LEAT_SERVER.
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
		got := leat(t, "", map[string]string{"LEAT_SERVER": c.env}, append([]string{"topic", "list"}, c.args...)...)
		if got.exit != c.exit {
			t.Errorf("%+v: exit %d, %s", c, got.exit, got.err)
		}
	}
}

// TestDevAndTokens checks that --dev requires the token "dev", and that the first produce creates a topic.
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
		if got := leat(t, "", map[string]string{"LEAT_SERVER": dev.URL}, c.args...); got.exit != c.exit {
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
	got := leat(t, "", map[string]string{"XDG_STATE_HOME": state}, "serve", "--port", "0")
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
