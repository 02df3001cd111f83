package commands

import (
	"bufio"
	"net/http"
	"strings"
	"testing"

	"leat/client"
	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// TestFollowSkipsDeletedRecords checks that consume --follow continues with the oldest remaining record, and commits
// what it has printed.
func TestFollowSkipsDeletedRecords(t *testing.T) {
	t.Parallel()
	server := start(t, t.TempDir())
	c := nodetest.Dial(t, server.URL)
	c.MustPost(t, "/broker/topics", map[string]any{"name": "t", "partitions": 1})
	produce := func(value string) {
		t.Helper()
		if _, err := c.Call(t.Context(), client.Request{Method: http.MethodPost, Path: "/broker/topics/t/produce", Body: []byte(value)}); err != nil {
			t.Fatal(err)
		}
	}
	for _, value := range []string{"a", "b", "c"} {
		produce(value)
	}
	c.MustPost(t, "/broker/delete-before", map[string]any{"topic": "t", "partition": 0, "before_offset": 2})
	cmd := nodetest.Tested.Command(nodetest.Deadline(t), t,
		"consume", "t", "--follow", "--group", "g", "--limit", "3", "--server", server.URL, "-o", "json")
	var errs testenv.Tail
	cmd.Stderr = &errs
	pipe, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	out := bufio.NewReader(pipe)
	for i, want := range []string{`"value":"c"`, `"value":"d"`, `"value":"e"`} {
		if line, _ := out.ReadString('\n'); !strings.Contains(line, want) {
			t.Fatalf("line %d is %s", i, line)
		}
		if i < 2 {
			produce(string(rune('d' + i)))
		}
	}
	if err := cmd.Wait(); err != nil {
		t.Errorf("%v, %s", err, &errs)
	}
	got := leat(t, "", map[string]string{"LEAT_SERVER": server.URL}, "group", "show", "g", "t", "-o", "json")
	if !strings.Contains(got.out, `"committed_offset": 4`) {
		t.Errorf("after five records: %s%s", got.out, got.err)
	}
}
