package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/spf13/pflag"

	"leat/cmd/internal/cli"
)

// interrupting calls interrupt when it is read from or written to.
type interrupting struct {
	interrupt func()
	released  <-chan struct{} // a Read returns only then, like that of a silent pipe
}

func (i interrupting) Read([]byte) (int, error) {
	i.interrupt()
	<-i.released
	return 0, io.EOF
}

func (i interrupting) Write(p []byte) (int, error) {
	i.interrupt()
	return len(p), nil
}

// oneRecordNode is a node whose topic has one record. It notes the bodies that it is sent, and calls interrupt when it
// is asked for the next record.
type oneRecordNode struct {
	interrupt func()
	mu        sync.Mutex
	sent      bytes.Buffer
}

func (n *oneRecordNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch {
	case r.Method != http.MethodGet:
		n.mu.Lock()
		defer n.mu.Unlock()
		_, _ = n.sent.ReadFrom(r.Body)
		fmt.Fprint(w, `{"ok":true,"count":1}`)
	case strings.HasPrefix(r.URL.Path, "/broker/topics"):
		fmt.Fprint(w, `{"ok":true}`)
	case !strings.HasPrefix(r.URL.Path, "/broker/consume"):
		http.Error(w, `{"error_code":40401}`, http.StatusNotFound)
	case r.URL.Query().Get("offset") == "42":
		n.interrupt()
		<-r.Context().Done()
	default:
		fmt.Fprint(w, `{"messages":[{"offset":41,"partition":0,"value_b64":"eyJhIjoxfQ=="}],"count":1,"next_offset":42}`)
	}
}

// TestInterruptFinishesWork: a command that is interrupted sends what it has read, commits what it has printed, and
// completes its files.
func TestInterruptFinishesWork(t *testing.T) {
	t.Parallel()
	const lines, committed = "{\"a\":1}\n{\"a\":", `"offset":41`
	spec := writeFile(t, "q.json", `{"name":"q","source":{"topic":"t"}}`)
	cases := []struct {
		line, input string
		exit        int
		sent        string // to the node
		file, rows  string
	}{
		{"produce t -f -", lines, cli.ExitFailure, "{\"a\":1}\n", "", ""},
		{"produce t -f - --separator comma", "a,b\n1,2\n3,", cli.ExitFailure, "{\"a\":1,\"b\":2}\n", "", ""},
		{"produce t -f - --idempotency-key k", lines, cli.ExitFailure, "", "", ""},    // a repetition would be refused
		{"kv put n k -f -", lines, cli.ExitFailure, "", "", ""},                       // a part is no value
		{"sql -f - --to DIR/old.csv", "DELETE FROM t\n", cli.ExitFailure, "", "", ""}, // its WHERE may be missing
		{"consume t --group g --partition 0", "", cli.ExitFailure, committed, "", ""},
		{"consume t --group g --share --follow", "", cli.ExitOK, committed, "", ""},
		{"consume t --group g --partition 0 --to DIR/new.csv", "", cli.ExitFailure, committed, "new.csv", "a\r\n1\r\n"},
		{"consume t --group g --partition 0 --to DIR/old.csv", "", cli.ExitFailure, committed, "old.partial.csv", "a\r\n1\r\n"},
		{"query run " + spec + " --input - --to DIR/new.csv", lines, cli.ExitFailure, "", "new.csv", "a\r\n1\r\n"},
		{"query run " + spec + " --input - --to DIR/old.csv", "a,b\n1,2\n3,", cli.ExitFailure, "", "old.partial.csv", "a,b\r\n1,2\r\n"},
	}
	// These read a whole document before they act, or only print: see TestInterrupted.
	covered := []string{"query create", "query validate", "query edit", "query test", "query results", "query view",
		"schema register", "schema check", "source create", "source edit", "source validate"}
	for _, c := range cases {
		words := strings.Fields(c.line)
		covered = append(covered, words[0], words[0]+" "+words[1])
		ctx, interrupt := context.WithCancel(t.Context())
		node := &oneRecordNode{interrupt: interrupt}
		server := httptest.NewServer(node)
		old := writeFile(t, "old.csv", "kept")
		dir, stop := filepath.Dir(old), interrupting{interrupt, t.Context().Done()}
		var errs bytes.Buffer
		sh := cli.Shell{In: io.MultiReader(strings.NewReader(c.input), stop), Out: stop, Err: &errs,
			Getenv: func(name string) string { return map[string]string{"LEAT_SERVER": server.URL}[name] }}
		exit := run(ctx, sh, strings.Fields(strings.ReplaceAll(c.line, "DIR", dir)))
		server.Close()
		rows, _ := os.ReadFile(filepath.Join(dir, c.file))
		kept, _ := os.ReadFile(old)
		sent := node.sent.String()
		if exit != c.exit || sent != c.sent && (c.sent != committed || !strings.Contains(sent, committed)) ||
			string(rows) != c.rows || string(kept) != "kept" || !strings.Contains(errs.String(), c.file) {
			t.Errorf("%s: exit %d, sent %q, wrote %q, %s", c.line, exit, sent, rows, &errs)
		}
	}
	eachFlag(func(path []string, f *pflag.Flag) {
		if slices.Contains([]string{"file", "input", "to", "follow"}, f.Name) && !slices.Contains(covered, strings.Join(path, " ")) {
			t.Errorf("%s has --%s: add what an interrupt does to it", path, f.Name)
		}
	})
}
