package main

import (
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"leat/cmd/internal/cli"
)

// outcome is the exit code and the output of a command.
type outcome struct {
	exit     int
	out, err string
}

// leat runs a command line in this process.
func leat(ctx context.Context, stdin string, environment map[string]string, args ...string) outcome {
	var out, errs bytes.Buffer
	sh := cli.Shell{In: strings.NewReader(stdin), Out: &out, Err: &errs, Getenv: func(name string) string { return environment[name] }}
	exit := run(ctx, sh, args)
	return outcome{exit: exit, out: out.String(), err: errs.String()}
}

func writeFile(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}

// leafCommands returns the commands that have no subcommands.
func leafCommands(root *cobra.Command) []*cobra.Command {
	var found []*cobra.Command
	for pending := []*cobra.Command{root}; len(pending) > 0; pending = pending[1:] {
		pending = append(pending, pending[0].Commands()...)
		if !pending[0].HasSubCommands() && pending[0].Name() != "help" {
			found = append(found, pending[0])
		}
	}
	return found
}

// newSession returns a session that prints its warnings to stderr.
func newSession(environment map[string]string, stderr io.Writer, args ...string) *cli.Session {
	return cli.NewSession(context.Background(), cli.Shell{Err: stderr, Getenv: func(name string) string { return environment[name] }}, args)
}

// commandTree returns a root command for tests that only inspect it.
func commandTree() *cobra.Command { return newRoot(newSession(nil, io.Discard)) }
