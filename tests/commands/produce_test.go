package commands

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
)

// TestSeveralFiles: produce sends the records of all files, and numbers their batches for idempotency keys.
func TestSeveralFiles(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	var calls []string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			_, _ = io.WriteString(w, `{"ok":true,"columns":[]}`)
			return
		}
		body, _ := io.ReadAll(r.Body)
		mu.Lock()
		defer mu.Unlock()
		calls = append(calls, r.URL.Query().Get("idempotency_key")+" "+string(body))
		_, _ = io.WriteString(w, `{"ok":true,"first_offset":0,"count":1,"partition":0}`)
	}))
	defer server.Close()
	dir := t.TempDir()
	produce := func(names ...string) outcome {
		args := []string{"produce", "t", "--idempotency-key", "k"}
		for _, name := range names {
			args = append(args, "-f", filepath.Join(dir, name))
		}
		return leat(t, "", map[string]string{"LEAT_SERVER": server.URL}, args...)
	}
	for name, text := range map[string]string{"a.json": `[{"n":1}]`, "none.json": "[]", "b.csv": "n\n2\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if got := produce("a.json", "missing"); got.exit != exitNotFound || len(calls) > 0 {
		t.Errorf("with a missing file: exit %d, %q", got.exit, calls)
	}
	if got := produce("a.json", "none.json", "b.csv"); got.exit != exitOK || !strings.Contains(got.out, "2 records") {
		t.Errorf("exit %d, %s%s", got.exit, got.out, got.err)
	}
	if want := []string{"k/0 {\"n\":1}\n", "k/1 {\"n\":2}\n"}; !slices.Equal(calls, want) {
		t.Errorf("%q", calls)
	}
}
