package protocols

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// TestConfluentClient has Confluent's own client for JavaScript write and read records in
// all three formats, and a query over what it wrote. It needs node and npm; npm installs
// what testdata/confluent/package-lock.json names.
func TestConfluentClient(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	client := npm(".")
	client.needTools(t)
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("testdata/confluent")); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	if err := client.run(ctx, dir); err != nil {
		t.Skipf("SKIPPED, Confluent's client has not been run: %v", err)
	}
	server := start(t, filepath.Join(dir, "data"))
	node := exec.CommandContext(t.Context(), "node", "--no-deprecation", "client.js", server.URL)
	node.Dir = dir
	if got, err := node.CombinedOutput(); err != nil || string(got) != "avro\njson\nprotobuf\n" {
		t.Errorf("the client says %s, %v", got, err)
	}
	c := nodetest.Dial(t, server.URL)
	for _, topic := range []string{"avro", "json", "protobuf"} {
		got := string(c.MustPost(t, "/queries/preview", map[string]any{
			"name": "q", "source": map[string]any{"topic": topic}, "filter": "cents > 300", "select": map[string]string{"sku": "sku", "cents": "cents"},
		}))
		if !strings.Contains(got, `"rows":[{"cents":400,"sku":"jam"}]`) {
			t.Errorf("a query over %s answers %s", topic, got)
		}
	}
}
