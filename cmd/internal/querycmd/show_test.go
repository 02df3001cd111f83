package querycmd

import (
	"encoding/json"
	"strings"
	"testing"

	"leat/client"
)

// TestShowSinks checks the lines of "leat query show" about sinks and a failed rebuild.
func TestShowSinks(t *testing.T) {
	t.Parallel()
	var q client.Query
	status := `{"name":"q","state":"running","rebuild":{"state":"failed","error":"no","rows":{"in":5000},"partitions":[{"lag":1000},{"lag":7}]},"sinks":[{"log":"results","kv":"ns","written":1200,"skipped":3,"error":"no room"},{"log":"late","topic":"l","written":0}],"warnings":["one","two"]}`
	if err := json.Unmarshal([]byte(status), &q); err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	if err := printQuery(&b, &q); err != nil {
		t.Fatal(err)
	}
	if want := "q is running\na new spec is failed: 5,000 rows read, 1,007 records left\n  because of: no\nwarning: one\nwarning: two\nrows: "; !strings.HasPrefix(b.String(), want) {
		t.Errorf("got %s", b.String())
	}
	if want := "dead letters\nresults to kv ns: 1,200 written, 3 skipped; waiting: no room\nlate to topic l: 0 written\n\n"; !strings.Contains(b.String(), want) {
		t.Errorf("got %s", b.String())
	}
}
