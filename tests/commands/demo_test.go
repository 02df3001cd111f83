package commands

import (
	"bufio"
	"encoding/json"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"leat/client"
	"leat/examples"
	"leat/internal/testenv"
	"leat/tests/nodetest"
)

var (
	anyServer = regexp.MustCompile(`http://127\.0\.0\.1:\d+\.`)
	anyDir    = regexp.MustCompile(`/\S*/leat-demo-\d+`)
	anyTook   = regexp.MustCompile(`took [0-9.]+m?s`)
)

// startDemo starts leat demo as a process of its own. It runs the program as it is released, because the race detector
// makes the demonstration exceed demoTimeout.
func startDemo(t *testing.T, args ...string) (*exec.Cmd, *bufio.Reader, *testenv.Tail) {
	t.Helper()
	cmd := exec.Command(nodetest.Released.MustPath(t), append([]string{"demo"}, args...)...)
	cmd.Env = append(os.Environ(), "TMPDIR="+t.TempDir())
	errs := &testenv.Tail{}
	cmd.Stderr = errs
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	guard := time.AfterFunc(testenv.Patience, func() { _ = cmd.Process.Kill() })
	t.Cleanup(func() { guard.Stop() })
	return cmd, bufio.NewReader(out), errs
}

// TestDemoOnce checks that the demonstration exits by itself and prints the golden output. "go test ./tests/commands
// -run TestDemoOnce -update" rewrites the golden file.
func TestDemoOnce(t *testing.T) {
	t.Parallel()
	cmd, out, errs := startDemo(t, "--once", "--port", "0")
	text, err := io.ReadAll(out)
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); err != nil {
		t.Fatalf("%v\n%s\n%s", err, text, errs)
	}
	got := anyServer.ReplaceAllString(string(text), "http://127.0.0.1:PORT.")
	dir := anyDir.FindString(got)
	got = anyTook.ReplaceAllString(anyDir.ReplaceAllString(got, "DIR"), "took 0s")
	const golden = "testdata/demo.golden"
	if *update {
		if err := os.WriteFile(golden, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("the demonstration prints\n%s", got)
	}
	if _, err := os.Stat(dir); dir == "" || !os.IsNotExist(err) {
		t.Errorf("the directory %q is still there: %v", dir, err)
	}
	if errs.String() != "" {
		t.Errorf("it logs:\n%s", errs)
	}
}

// TestDemoCallsWork runs the curl commands that the demonstration suggests.
func TestDemoCallsWork(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	kafkaPort := strconv.Itoa(testenv.Ports(t, 1))
	cmd, out, errs := startDemo(t, "--port", "0", "--kafka-port", kafkaPort)
	var calls []string
	var dir string
	for {
		line, err := out.ReadString('\n')
		if err != nil {
			t.Fatalf("%v\n%s", err, errs)
		}
		if dir == "" {
			dir = anyDir.FindString(line)
		}
		if line = strings.TrimSpace(line); strings.HasPrefix(line, "curl ") {
			calls = append(calls, line)
		}
		if strings.HasPrefix(line, "kcat -C -b 127.0.0.1:"+kafkaPort) {
			break
		}
	}
	if len(calls) != 9 {
		t.Fatalf("%d calls are printed: %q", len(calls), calls)
	}
	if kafka, err := net.Dial("tcp", "127.0.0.1:"+kafkaPort); err != nil {
		t.Error(err)
	} else {
		_ = kafka.Close()
	}
	answers := make([]string, len(calls))
	for i, call := range calls {
		answer, err := exec.Command("sh", "-c", call).CombinedOutput()
		if err != nil || strings.Contains(string(answer), `"ok":false`) {
			t.Errorf("%s: %v\n%s", call, err, answer)
		}
		answers[i] = string(answer)
	}
	for i, want := range []string{`"late":188`, "tumbling 1d", `"window_end"`, `"offset":32734`,
		`"value":{"carrier":`, `"offset":5`, `"status":"delayed"`, `"offset":32735`, `"day":1388534400000,"airport":"JFK"`} {
		if !strings.Contains(answers[i], want) {
			t.Errorf("%s: no %s in\n%s", calls[i], want, answers[i])
		}
	}
	if err := cmd.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	_, _ = io.Copy(io.Discard, out)
	if err := cmd.Wait(); err != nil {
		t.Errorf("interrupted, it ends with %v\n%s", err, errs)
	}
	if _, err := os.Stat(dir); dir == "" || !os.IsNotExist(err) {
		t.Errorf("the directory %q is still there: %v", dir, err)
	}
}

// TestDemoJSONOutput checks that the demonstration prints a single document with -o json.
func TestDemoJSONOutput(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	cmd, out, errs := startDemo(t, "--once", "--port", "0", "-o", "json")
	text, err := io.ReadAll(out)
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); err != nil {
		t.Fatalf("%v\n%s", err, errs)
	}
	var list struct {
		Queries []client.Query `json:"queries"`
	}
	if err := json.Unmarshal(text, &list); err != nil || len(list.Queries) != 6 || list.Queries[1].Rows.In != 32735 {
		t.Errorf("%v, %d queries in\n%s", err, len(list.Queries), text)
	}
}

// TestExampleSpecs runs every example spec over the example data, and compares its rows with the expected ones, which
// package examples computes independently.
func TestExampleSpecs(t *testing.T) {
	t.Parallel()
	w := newWorkspace(t)
	w.reset(t)
	specs, err := examples.Specs()
	if err != nil {
		t.Fatal(err)
	}
	for _, spec := range specs {
		want, err := os.ReadFile(filepath.Join("..", "..", "examples", "testdata", spec.Name+".ndjson"))
		if err != nil {
			t.Fatal(err)
		}
		lines := strings.Split(strings.TrimSuffix(string(want), "\n"), "\n")
		if err := compareRows(spec.Name, lines, resultRows(t, nodetest.Dial(t, w.url), spec.Name, len(lines))); err != nil {
			t.Error(err)
		}
	}
}
