package commands

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"leat/client"
	"leat/internal/testenv"
	"leat/tests/nodetest"
)

func TestMain(m *testing.M) { nodetest.Main(m) }

// The exit codes that the manual promises.
const (
	exitOK          = 0
	exitFailure     = 1
	exitUsage       = 2
	exitNotFound    = 3
	exitConflict    = 4
	exitUnavailable = 5
)

// pageRecords is the number of records that the tests fetch per request.
const pageRecords = 1000

// The nodes of these tests have the race detector if the tests have it.
var (
	start      = nodetest.Tested.Start
	launch     = nodetest.Tested.Launch
	launchWith = nodetest.Tested.LaunchWith
)

// outcome is the exit code and the output of a command.
type outcome struct {
	exit     int
	out, err string
}

// leat runs the program and waits for it to exit. Of the test's own environment, it inherits only PATH and TMPDIR.
func leat(t testing.TB, stdin string, environment map[string]string, args ...string) outcome {
	t.Helper()
	cmd := nodetest.Tested.Command(t.Context(), t, args...)
	cmd.Env = append(cmd.Env, "PATH="+os.Getenv("PATH"), "TMPDIR="+os.TempDir())
	for name, value := range environment {
		cmd.Env = append(cmd.Env, name+"="+value)
	}
	var out, errs strings.Builder
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(stdin), &out, &errs
	err := cmd.Run()
	if cmd.ProcessState == nil {
		t.Errorf("leat %q: %v", args, err)
	}
	return outcome{exit: cmd.ProcessState.ExitCode(), out: out.String(), err: errs.String()}
}

// errorCode returns the code of a node's error response, or "" for any other error.
func errorCode(err error) string {
	if refused, ok := errors.AsType[*client.Error](err); ok {
		return refused.Code
	}
	return ""
}

// pathDir returns a new directory for PATH, in which program has the name leat.
func pathDir(t testing.TB, program nodetest.Program) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.Symlink(program.MustPath(t), filepath.Join(dir, "leat")); err != nil {
		t.Fatal(err)
	}
	return dir
}

func writeFile(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}

// commandNode is a node, and a folder for the files of commands.
type commandNode struct {
	*testing.T
	url, dir string
}

func newCommandNode(t *testing.T, flags ...string) commandNode {
	return commandNode{t, start(t, t.TempDir(), flags...).URL, t.TempDir()}
}

func (d commandNode) try(stdin string, args ...string) outcome {
	return leat(d.T, stdin, map[string]string{"LEAT_SERVER": d.url}, args...)
}

// do runs a command that has to succeed. command is split at spaces, and more are further arguments.
func (d commandNode) do(stdin, command string, more ...string) outcome {
	d.Helper()
	got := d.try(stdin, append(strings.Fields(command), more...)...)
	if got.exit != exitOK {
		d.Fatalf("leat %s %q: %+v", command, more, got)
	}
	return got
}

// await waits until a query has written a number of rows.
func (d commandNode) await(query string, rows int64) {
	d.Helper()
	queries := nodetest.Dial(d, d.url).Queries()
	testenv.Succeeds(d, "the rows of "+query, func() error {
		q, err := queries.Get(d.Context(), query)
		if err == nil && q.Rows.Out != rows {
			err = fmt.Errorf("it has written %d of %d", q.Rows.Out, rows)
		}
		return err
	})
}
