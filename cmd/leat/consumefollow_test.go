package main

import (
	"net/http"
	"strings"
	"testing"

	"leat/client"
	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// TestFollowOverRetention: a follower that retention has overtaken goes on with what
// there is, and commits what it printed.
func TestFollowOverRetention(t *testing.T) {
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
	out := &firstWrite{wrote: make(chan []byte, 16)}
	var errs testenv.Tail
	sh := &shell{in: strings.NewReader(""), out: out, err: &errs, getenv: func(string) string { return "" }}
	exit := make(chan int, 1)
	go func() {
		exit <- run(t.Context(), sh, []string{"consume", "t", "--follow", "--group", "g", "--limit", "3", "--server", server.URL, "-o", "json"})
	}()
	for i, want := range []string{`"value":"c"`, `"value":"d"`, `"value":"e"`} {
		if line := string(<-out.wrote); !strings.Contains(line, want) {
			t.Fatalf("line %d is %s", i, line)
		}
		if i < 2 {
			produce(string(rune('d' + i)))
		}
	}
	if code := <-exit; code != exitOK {
		t.Errorf("exit %d, %s", code, &errs)
	}
	got := leat(t.Context(), "", map[string]string{"LEAT_SERVER": server.URL}, "group", "show", "g", "t", "-o", "json")
	if !strings.Contains(got.out, `"committed_offset": 4`) {
		t.Errorf("after five records: %s%s", got.out, got.err)
	}
}
