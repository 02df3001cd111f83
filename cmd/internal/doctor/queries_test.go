package doctor

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestDoctorOfQueries(t *testing.T) {
	t.Parallel()
	const waits = `{"name":"q","state":"running","waiting":[{"reason":"sink","message":"it is down","advice":"start it"}]}`
	for _, c := range []struct {
		queries              string
		findings             int
		status, message, fix string // of the last one
	}{
		{`{"name":"q","state":"running"},{"name":"p","state":"paused"}`, 1, StatusOK, "none", ""},
		{`{"name":"q","state":"running","waiting":[{"reason":"source"}],"stale":{"age_ms":61200,"message":"no login","advice":"allow it"}}`,
			1, statusWarn, `query "q": its result is stale, 1m1s old: no login`, "allow it"},
		{waits, 1, statusWarn, `query "q": it is down`, "start it"},
		{`{"name":"q","state":"failed","error":"too much state"}`, 1, statusWarn, "too much state", "leat query resume q"},
		{`{"name":"q","state":"failed","error":"full","stale":{"reason":"query_failed"}}`, 1, statusWarn, "failed: full", ""},
		{`{"name":"q","sinks":[{"log":"results","kv":"n","skipped":1200}]}`, 1, statusWarn, "kv n has skipped 1,200", "query show q"},
		{`{"name":"q","rows":{"late":1200}}`, 1, statusWarn, "late rows (1,200 since", "query late q"},
		{`{"name":"q","rows":{"late_windows":2}}`, 1, statusWarn, "some of their windows", "longer delay"},
		{`{"name":"q","rows":{"dead_lettered":2,"failed_panes":1}}`, 1, statusWarn, "dead letters (3 since", "dead-letters q"},
		{`{"name":"q","rebuild":` + waits + "}", 1, statusWarn, `the rebuild of query "q": it is down`, "start it"},
		{`{"name":"q","state":"running","state_warning":"nearly full"}`, 1, statusWarn, "nearly full", "query top q"},
		{`{"name":"q","state":"running","view_warning":"it grows; bound it"}`, 1, statusWarn, `query "q": it grows`, "bound it"},
		{`{"name":"q","state":"running","partitions":[{"lag":50,"lag_ms":5000}]}`, 1, StatusOK, "none", ""},
		{`{"name":"q","state":"running","state_memory_bytes":2000,"state_disk_bytes":9000,"state_misses":7,"state_spilled":true}`,
			2, StatusOK, `2 kB in memory, 9 kB on disk; query "q" has only a part in memory, and has read from disk 7 times`, ""},
		{`{"name":"q","state":"running","restoring":true,"waiting":[{"reason":"start"}]}`, 2, StatusOK, "is restoring", ""},
		{`{"name":"q","rebuild":{"restoring":true,"waiting":[{"reason":"start"}]}}`, 2, StatusOK, "is restoring", ""},
		{`{"name":"q","state":"running","waiting":[{"reason":"start","message":"shards"}]}`, 1, statusWarn, "shards", ""},
		{strings.Repeat(waits+",", 29) + waits, 11, statusWarn, "20 more", "leat query list"},
	} {
		web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"ok":true,"queries":[%s]}`, c.queries)
		}))
		found := (&Doctor{Client: dial(t, web.URL)}).checkQueries(t.Context())
		web.Close()
		if len(found) != c.findings {
			t.Fatalf("%s: %+v", c.queries, found)
		}
		if f := found[len(found)-1]; f.Status != c.status || !strings.Contains(f.Message, c.message) || !strings.Contains(f.Fix, c.fix) {
			t.Errorf("%s: %+v", c.queries, f)
		}
	}
}
