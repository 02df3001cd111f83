package torture

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"leat/codecs"
	"leat/internal/testenv"
	"leat/operators/aggregates"
)

const (
	// Each of the records stands for a text of 60 kB.
	hungryRecords = 7000
	longText      = `string(id) + repeat(s, 60000)`
	// memoryRoom is what a node may use, besides the address space that it reserves at its start.
	memoryRoom = 320 << 20
)

// hungryQuery has more state than fits in memoryRoom.
type hungryQuery struct {
	name, spec string
	completes  bool // it continues on disk; otherwise it may fail
	quick      bool // it is tried without LEAT_FAULT_ROUNDS too
}

// callsOf returns the field "aggregate" with the functions that have one of the names, or with all for none.
func callsOf(table bool, text string, names ...string) string {
	var calls []string
	for _, f := range aggregates.Functions {
		if table && !f.FollowsTables() || len(names) > 0 && !slices.Contains(names, f.Name) {
			continue
		}
		arguments := text
		if f.Numbers || f.Only == codecs.Int {
			arguments = "id"
		} else if f.Only == codecs.Bool {
			arguments = "id > 0"
		}
		if f.Second != nil && f.Second.IsNumber() {
			arguments += fmt.Sprint(", ", min(3, f.Second.Max))
		} else if f.Second != nil && f.Second.IsText {
			arguments += ", ','"
		} else if f.Second != nil {
			arguments += ", id"
		}
		calls = append(calls, fmt.Sprintf(`"a_%s":"%[1]s(%s)"`, f.Name, arguments))
	}
	return `"aggregate":{"n":"count()",` + strings.Join(calls, ",") + `},"select":{"n":"n"}`
}

func hungryQueries() (all []hungryQuery) {
	const (
		events  = `{"topic":"in","event_time":"id","until":"end","max_out_of_orderness":"1d"}`
		rows    = `{"topic":"padded","until":"end","table":{"key":"id"}}`
		ordered = `"source":{"topic":"padded","event_time":"id","until":"end"},`
		longKey = `"group_by":[{"k":"` + longText + `"}],`
		// The stage is a table whose rows have the long text in t.
		texts = `"with":{"texts":{"source":` + rows + `,"select":{"id":"id","s":"s","t":"` + longText + `"}}},`
	)
	for _, in := range []struct{ name, spec string }{
		{"windows", `"source":` + events + `,"window":{"tumbling":"1d"},`},
		{"sessions", `"source":` + events + `,"window":{"session":"1d"},`},
	} {
		all = append(all,
			hungryQuery{name: in.name + " with long keys", spec: in.spec + longKey + callsOf(false, "s"), quick: true},
			hungryQuery{name: in.name + " with long values", spec: in.spec + `"group_by":["id"],` + callsOf(false, longText)})
		for _, fn := range []string{"collect", "collect_set", "count_distinct", "top_k"} {
			all = append(all, hungryQuery{name: fn + " of one group in " + in.name,
				spec: in.spec + callsOf(false, longText, fn), quick: in.name == "windows" && fn != "top_k"})
		}
	}
	for _, window := range []string{"tumbling", "session"} {
		all = append(all, hungryQuery{name: "values of one group in small batches, " + window, completes: true,
			spec: ordered + `"max_state_bytes":"32MiB","window":{"` + window + `":"1d"},` +
				callsOf(false, longText, "count_distinct", "percentile")})
	}
	return append(all,
		hungryQuery{name: "rows that wait for the watermark",
			spec: `"source":` + events + `,"lag":{"by":["s"],"values":{"p":"` + longText + `"},"within":"1d"},"select":{"id":"id"}`},
		hungryQuery{name: "join of streams", spec: `"join":{"left":` + events + `,"right":` + events +
			`,"on":[["` + longText + `","s"]],"window":{"within":"1d"}},"select":{"id":"left.id"}`},
		hungryQuery{name: "collect of one running group", spec: ordered + callsOf(false, longText, "collect")},
		hungryQuery{name: "max of a table", spec: `"source":` + rows + `,` + callsOf(true, longText, "max")},
		hungryQuery{name: "collect_set of a table", spec: `"source":` + rows + `,` + callsOf(true, longText, "collect_set")},
		hungryQuery{name: "groups of a table with long keys", spec: `"source":` + rows + `,` + longKey + callsOf(true, "s")},
		hungryQuery{name: "running groups with long keys", spec: ordered + longKey + callsOf(false, "s", "count_distinct")},
		hungryQuery{name: "distinct", spec: ordered + `"distinct":{"by":["` + longText + `"],"within":"1d"},"select":{"id":"id"}`},
		hungryQuery{name: "join of tables", spec: texts + `"join":{"left":{"query":"texts"},"right":` + rows +
			`,"on":[["id","id"]]},"aggregate":{"n":"sum(len(left.t))"}`},
		hungryQuery{name: "join of tables with one hot key", spec: texts + `"join":{"type":"semi","left":{"query":"texts"},` +
			`"right":` + rows + `,"on":[["s","s"]]},"aggregate":{"n":"sum(len(t))"}`},
		hungryQuery{name: "top of a table", spec: texts + `"source":{"query":"texts"},"top":{"by":"id","n":1}`},
		hungryQuery{name: "top of a stream with many keys", spec: ordered +
			`"select":{"id":"id","t":"` + longText + `"},"top":{"by":"id","n":1,"per":["id"]}`},
		hungryQuery{name: "lag", completes: true,
			spec: ordered + `"lag":{"by":["id"],"values":{"p":"` + longText + `"},"within":"1d"},"select":{"id":"id"}`},
	)
}

// TestQueriesOutgrowMemory: a query whose state outgrows the memory of its node continues on disk, or fails with a
// reason. The node stays up. LEAT_FAULT_ROUNDS is the number of random queries that are tried under each of two limits;
// 50 selects all. Without it, a few fixed ones are tried under one limit.
func TestQueriesOutgrowMemory(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	long := variable(t, "LEAT_FAULT_ROUNDS", 0) > 0
	t.Run("address space", func(t *testing.T) {
		// With this budget, only the checks of the real memory can stop a query.
		outgrow(t, long, withinAddressSpace(t), "--max-state-bytes", "64GiB")
	})
	if !long {
		return
	}
	within, err := withinControlGroup(t, memoryRoom)
	if err != nil {
		t.Logf("summary: queries were not tried under the memory limit of a control group: %v", err)
		return
	}
	t.Run("control group", func(t *testing.T) { outgrow(t, long, within) })
}

func outgrow(t *testing.T, long bool, within []string, args ...string) {
	dir := t.TempDir()
	n := spawn(t, within, []string{"MALLOC_ARENA_MAX=1"}, dir, args...) // with cgo, an arena reserves 64 MiB
	n.url = n.Ready(t)
	c := dial(t, n.url)
	fill := func(topic string, padding int) {
		c.must(t, http.MethodPost, "/broker/topics", nil, `{"name":"`+topic+`","partitions":1}`)
		var records strings.Builder
		for id := range hungryRecords {
			fmt.Fprintf(&records, `{"id":%d,"s":"0"%*s}`+"\n", id, padding, "")
			if id%500 == 499 {
				c.must(t, http.MethodPost, "/broker/topics/"+topic+"/produce-ndjson", nil, records.String())
				records.Reset()
			}
		}
	}
	fill("in", 0)
	if long {
		fill("padded", 6000) // nothing moves to disk within a batch, so the state of one batch has to fit
	}
	queries := hungryQueries()
	if long {
		testenv.Rand(t).Shuffle(len(queries), func(i, j int) { queries[i], queries[j] = queries[j], queries[i] })
		queries = queries[:min(len(queries), variable(t, "LEAT_FAULT_ROUNDS", 0))]
	}
	for _, q := range queries {
		if (long || q.quick) && !n.hasExited() {
			t.Run(q.name, func(t *testing.T) { q.try(t, n, c, dir) })
		}
	}
	if log := n.Logs.String(); strings.Contains(log, "panic") {
		t.Errorf("the log:\n%s", log)
	}
}

// try runs the query to its end on a node with a data directory, and deletes it.
func (q hungryQuery) try(t *testing.T, n *node, c *client, dir string) {
	spec := `{"name":"q","max_disk_bytes":"20GiB",` + q.spec + `}`
	if a := c.call(t.Context(), http.MethodPost, "/queries", nil, spec); a.status != http.StatusCreated {
		t.Fatalf("status %d, %v: %.300s", a.status, a.err, a.body)
	}
	defer func() {
		if !n.hasExited() {
			c.must(t, http.MethodDelete, "/queries/q", nil, "")
		}
	}()
	var status struct{ State, Error string }
	began := time.Now()
	for ; status.State != "completed" && status.State != "failed"; <-time.After(20 * time.Millisecond) {
		if n.hasExited() {
			crash, _ := os.ReadFile(filepath.Join(dir, "crash.txt"))
			t.Fatalf("the node has ended with %v\n%.3000s", n.Cmd.ProcessState, crash)
		}
		if time.Since(began) > 10*testenv.Patience {
			t.Fatalf("the query is still %s", status.State)
		}
		if a := c.call(t.Context(), http.MethodGet, "/queries/q", nil, ""); a.status == http.StatusOK {
			if err := a.read(&status); err != nil {
				t.Fatal(err)
			}
		}
	}
	t.Logf("%s %.120s", status.State, status.Error)
	explained := strings.Contains(status.Error, "more memory") || strings.Contains(status.Error, "--max-state-bytes")
	if status.State == "failed" && (q.completes || !explained) {
		t.Errorf("the query has failed: %s", status.Error)
	}
}

// withinAddressSpace returns a command that runs a node with memoryRoom more address space than it takes at its start.
func withinAddressSpace(t *testing.T) []string {
	testenv.NeedsLinux(t, "/proc")
	n := spawn(t, nil, []string{"MALLOC_ARENA_MAX=1"}, t.TempDir())
	defer n.Kill()
	n.Ready(t)
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.Cmd.Process.Pid))
	size := regexp.MustCompile(`VmSize:\s*(\d+)`).FindSubmatch(status)
	if size == nil {
		t.Fatalf("no VmSize in %q: %v", status, err)
	}
	kib, _ := strconv.Atoi(string(size[1]))
	return []string{"sh", "-c", `ulimit -v "$0" && exec "$@"`, strconv.Itoa(kib + memoryRoom>>10)}
}

// withinControlGroup creates a control group with a memory limit below that of the test, and returns a command that runs a
// node in it. The group is removed at the end of the test.
func withinControlGroup(t *testing.T, bytes int) ([]string, error) {
	const tmpfs = 0x01021994
	var files syscall.Statfs_t
	if syscall.Statfs(t.TempDir(), &files) == nil && files.Type == tmpfs {
		return nil, errors.New("the temporary directory is in memory, so the data would count against the limit")
	}
	own, err := os.ReadFile("/proc/self/cgroup")
	var dir, limit string
	if v1 := regexp.MustCompile(`(?m)^\d+:memory:(.*)`).FindSubmatch(own); v1 != nil {
		dir, limit = "/sys/fs/cgroup/memory"+string(v1[1]), "memory.limit_in_bytes"
	} else if v2 := regexp.MustCompile(`(?m)^0::(.*)`).FindSubmatch(own); v2 != nil {
		dir, limit = "/sys/fs/cgroup"+string(v2[1]), "memory.max"
	} else {
		return nil, cmp.Or(err, os.ErrNotExist)
	}
	if dir, err = os.MkdirTemp(dir, "leat-test-"); err != nil {
		return nil, err
	}
	t.Cleanup(func() {
		if err := os.Remove(dir); err != nil {
			t.Error(err)
		}
	})
	if err := os.WriteFile(filepath.Join(dir, limit), []byte(strconv.Itoa(bytes)), 0); err != nil {
		return nil, err
	}
	return []string{"sh", "-c", `echo $$ >"$0/cgroup.procs" && exec "$@"`, dir}, nil
}
