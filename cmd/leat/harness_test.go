package main

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"leat/client"
	"leat/internal/testenv"
)

// execVariable makes the test binary run as leat, so that tests can start it as a
// process of its own, signals and all.
const execVariable = "LEAT_TEST_EXEC"

func TestMain(m *testing.M) {
	if os.Getenv(execVariable) != "" {
		main()
	}
	_ = os.Unsetenv("GOGC") // make test sets it for this process; the nodes that it starts run as they do for users
	os.Exit(m.Run())
}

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

// child is leat serve as a process of its own.
type child struct {
	*testenv.Process
	url string // where it serves, once it is ready
}

// launch starts leat serve and does not wait until it is ready.
func launch(t testing.TB, dir string, args ...string) *child {
	t.Helper()
	return launchWith(t, dir, nil, args...)
}

// launchWith is launch with more variables of the environment.
func launchWith(t testing.TB, dir string, environment []string, args ...string) *child {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return launchProgram(t, self, dir, environment, args...)
}

// launchProgram starts leat serve with the program at a path.
func launchProgram(t testing.TB, program, dir string, environment []string, args ...string) *child {
	t.Helper()
	cmd := exec.Command(program, append([]string{"serve", "--port", "0", "--data-dir", dir}, args...)...)
	cmd.Env = append(os.Environ(), execVariable+"=1", "LEAT_TOKENS=", "RF_BEARER_TOKENS=", "RF_HA_ENABLED=")
	cmd.Env = append(cmd.Env, environment...)
	return &child{Process: testenv.Start(t, cmd)}
}

// start starts leat serve and waits until it says that it is ready.
func start(t testing.TB, dir string, args ...string) *child {
	t.Helper()
	c := launch(t, dir, args...)
	c.url = c.Ready(t)
	return c
}

// startReleased is start for tests that limit the memory or the time of a node. The race detector multiplies both, so
// this node runs the program as it is released instead of the test binary.
func startReleased(t testing.TB, dir string) *child {
	t.Helper()
	program := filepath.Join(t.TempDir(), "leat")
	if err := testenv.Build(program); err != nil {
		t.Fatal(err)
	}
	c := launchProgram(t, program, dir, nil)
	c.url = c.Ready(t)
	return c
}

// caller is a client with what only tests need.
type caller struct{ *client.Client }

// dial makes a client of the server at url.
func dial(t testing.TB, url string) *caller { return dialAs(t, url, "") }

func dialAs(t testing.TB, url, token string) *caller {
	t.Helper()
	c, err := newClient(url, token, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return &caller{c}
}

// refusal is what the client makes of an answer.
func refusal(status int, body []byte) error {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		_, _ = w.Write(body)
	}))
	defer server.Close()
	c, err := newClient(server.URL, "", nil)
	if err == nil {
		_, err = c.Topics(context.Background())
	}
	return err
}

func (c *caller) get(ctx context.Context, path string, query url.Values) ([]byte, error) {
	return c.Call(ctx, client.Request{Method: http.MethodGet, Path: path, Query: query})
}

func (c *caller) post(ctx context.Context, path string, value any) ([]byte, error) {
	return post(ctx, c.Client, path, value)
}

// mustPost posts a value as JSON.
func (c *caller) mustPost(t testing.TB, path string, value any) []byte {
	t.Helper()
	body, err := c.post(t.Context(), path, value)
	if err != nil {
		t.Fatalf("POST %s: %v", path, err)
	}
	return body
}

// mustStart starts a query.
func (c *caller) mustStart(t testing.TB, spec []byte) {
	t.Helper()
	if _, err := c.Queries().Create(t.Context(), spec); err != nil {
		t.Fatalf("start a query: %v\n%s", err, spec)
	}
}

// awaitRows waits until a query has worked on that many records.
func (c *caller) awaitRows(t testing.TB, query string, records int64) (q client.Query) {
	t.Helper()
	testenv.Succeeds(t, "query "+query+" catches up", func() (err error) {
		q, err = c.Queries().Get(t.Context(), query)
		if err == nil && (q.State != "running" || q.Rows.In != records) {
			err = fmt.Errorf("it is %s (%v) and has worked on %d of %d records", q.State, q.Error, q.Rows.In, records)
		}
		return err
	})
	return q
}

// tool makes a directory with a leat in it that is this test binary.
func tool(t testing.TB) string {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := os.Symlink(self, filepath.Join(dir, "leat")); err != nil {
		t.Fatal(err)
	}
	return dir
}
