package main

import (
	"bytes"
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// outcome is what a command line came to.
type outcome struct {
	exit     int
	out, err string
}

// leat runs a command line in this process.
func leat(ctx context.Context, stdin string, environment map[string]string, args ...string) outcome {
	var out, errs bytes.Buffer
	sh := &shell{in: strings.NewReader(stdin), out: &out, err: &errs, getenv: func(name string) string { return environment[name] }}
	exit := run(ctx, sh, args)
	return outcome{exit: exit, out: out.String(), err: errs.String()}
}

// refusal is what the client makes of an answer.
func refusal(status int, body []byte) error {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		_, _ = w.Write(body)
	}))
	defer server.Close()
	c, err := newClient(server.URL, "", nil, nil)
	if err == nil {
		_, err = c.Topics(context.Background())
	}
	return err
}

func write(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}

// commands lists every command that does something.
func commands(root *cobra.Command) []*cobra.Command {
	var found []*cobra.Command
	for pending := []*cobra.Command{root}; len(pending) > 0; pending = pending[1:] {
		pending = append(pending, pending[0].Commands()...)
		if !pending[0].HasSubCommands() && pending[0].Name() != "help" {
			found = append(found, pending[0])
		}
	}
	return found
}
