package main

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"leat/cmd/internal/cli"
	"leat/internal/testenv"
)

// TestEditorStartsOnATerminal checks that a full-screen editor starts without waiting for input if the standard input is
// a terminal.
func TestEditorStartsOnATerminal(t *testing.T) {
	t.Parallel()
	terminal, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer terminal.Close()
	editor := filepath.Join(t.TempDir(), "vi")
	if err := os.Symlink("/bin/true", editor); err != nil {
		t.Fatal(err)
	}
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"name":"q","spec":{}}`)
	}))
	defer node.Close()
	ctx, cancel := context.WithTimeout(t.Context(), testenv.Patience)
	defer cancel()
	var printed strings.Builder
	sh := cli.Shell{In: terminal, Out: &printed, Err: &printed, Getenv: func(name string) string {
		return map[string]string{"EDITOR": editor, "LEAT_SERVER": node.URL}[name]
	}}
	if exit := run(ctx, sh, []string{"query", "edit", "q"}); exit != cli.ExitOK || printed.String() != "query q has the new spec\n" {
		t.Errorf("exit %d, %s", exit, &printed)
	}
}
