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

	"leat/tests/nodetest"
)

func TestMain(m *testing.M) {
	if os.Getenv(nodetest.ExecVariable) != "" {
		main()
	}
	nodetest.Main(m)
}

// The nodes of these tests are processes of the test binary, so they have the race detector if the tests have it.
var (
	start      = nodetest.TestBinary.Start
	launch     = nodetest.TestBinary.Launch
	launchWith = nodetest.TestBinary.LaunchWith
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

// tool makes a directory in which a program has the name leat.
func tool(t testing.TB, program nodetest.Program) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.Symlink(program.MustPath(t), filepath.Join(dir, "leat")); err != nil {
		t.Fatal(err)
	}
	return dir
}
