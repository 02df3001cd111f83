package commands

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// TestFollowSurvivesRestart: commands that follow something go on when their server has restarted.
func TestFollowSurvivesRestart(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		args  []string
		first string // answer
		later string
	}{
		"keys": {
			[]string{"kv", "watch", "app", "--limit", "2"},
			`{"meta":{"version":1}}` + "\n" + `{"key":"one","cas":2,"value":"YQ=="}` + "\n",
			`{"meta":{"version":2}}` + "\n" + `{"key":"two","cas":3,"value":"YQ=="}` + "\n",
		},
		"results": {
			[]string{"query", "results", "q", "--follow"},
			`{"meta":{"run":"a"}}` + "\n" + `{"offset":0,"row":{"n":"one"}}` + "\n",
			`{"meta":{"run":"a"}}` + "\n" + `{"offset":1,"row":{"n":"two"}}` + "\n" + `{"complete":true}` + "\n",
		},
		"records": {
			[]string{"consume", "t", "--partition", "0", "--follow", "--limit", "2"},
			`{"messages":[{"offset":0,"partition":0,"value_b64":"YQ==","key_b64":"b25l"}],"next_offset":1}`,
			`{"messages":[{"offset":1,"partition":0,"value_b64":"YQ==","key_b64":"dHdv"}],"next_offset":2}`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var calls atomic.Int32
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/broker/topics/t" {
					fmt.Fprint(w, `{"topic":"t"}`)
					return
				}
				switch calls.Add(1) {
				case 1:
					fmt.Fprint(w, c.first)
				case 2:
					w.WriteHeader(http.StatusServiceUnavailable)
					fmt.Fprint(w, `{"ok":false,"error":"not_ready","message":"starting","retryable":true}`)
				case 3:
					panic(http.ErrAbortHandler)
				default:
					fmt.Fprint(w, c.later)
				}
			}))
			defer server.Close()
			got := leat(t, "", map[string]string{"LEAT_SERVER": server.URL}, c.args...)
			if got.exit != exitOK || !strings.Contains(got.out, "one") || !strings.Contains(got.out, "two") {
				t.Errorf("exit %d\n%s%s", got.exit, got.out, got.err)
			}
		})
	}
}

// TestWaitSurvivesRestart: a command that waits for its first record goes on when the server restarts meanwhile.
func TestWaitSurvivesRestart(t *testing.T) {
	t.Parallel()
	for _, line := range []string{
		"consume t --partition 0 --follow --limit 1", "consume t --group g --share --follow --limit 1",
		"queue take t g --wait 1m",
	} {
		t.Run(line, func(t *testing.T) {
			t.Parallel()
			var mu sync.Mutex
			waits := 0
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				mu.Lock()
				defer mu.Unlock()
				if r.URL.Query().Has("wait_ms") && r.URL.Query().Get("wait_ms") != "0" {
					waits++
				}
				switch {
				case r.Method != http.MethodGet:
					_, _ = io.WriteString(w, `{"ok":true}`)
				case waits == 1:
					panic(http.ErrAbortHandler)
				case waits == 2:
					_, _ = io.WriteString(w, `{"messages":[{"offset":0,"partition":0,"value_b64":"aGVsbG8="}],"next_offset":1}`)
				default:
					_, _ = io.WriteString(w, `{"topic":"t","partitions":1,"messages":[]}`)
				}
			}))
			defer server.Close()
			got := leat(t, "", map[string]string{"LEAT_SERVER": server.URL}, strings.Fields(line)...)
			if got.exit != exitOK || !strings.Contains(got.out, "hello") {
				t.Errorf("exit %d, %s%s", got.exit, got.out, got.err)
			}
		})
	}
}
