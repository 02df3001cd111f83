package engine

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"leat/log"
	"leat/log/bus"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
)

const insertOnly = `{"topic":"in","table":{"insert_only":true}}`

// withStream is withBank with a topic "in" of two partitions.
func withStream(t *testing.T, test func(r *bankRig)) {
	t.Helper()
	withBank(t, func(r *bankRig) {
		r.check(r.CreateTopic("in", 2))
		test(r)
	})
}

// eachNumber returns a text for each number from 0 to n-1.
func eachNumber(format string, n int) (texts []string) {
	for i := range n {
		texts = append(texts, fmt.Sprintf(format, i))
	}
	return texts
}

// wantPresent compares the present rows in any order, and the number of results that have led to them.
func (q *bankQuery) wantPresent(results int, rows ...string) {
	q.t.Helper()
	out := q.checkpoint().Rows.Out
	querytest.WantRows(q.t, q.name, q.apply(map[string]string{}, 0, log.Offset(out)), slices.Sorted(slices.Values(rows))...)
	if out != int64(results) {
		q.t.Errorf("%s has written %d results, want %d", q.name, out, results)
	}
}

func TestQueryOverConstantsCompletes(t *testing.T) {
	t.Parallel()
	withBank(t, func(r *bankRig) {
		q := r.query("q", `"source":{"values":[{"a":1},{"a":1},{"a":0},{"a":2,"b":{"c": [7]}}]},"select":{"r":"3 % a","c":"b.c[0]"}`)
		q.wantPresent(3, `{"r":0,"c":null}`, `{"r":0,"c":null}`, `{"r":1,"c":7}`)
		if saved := q.checkpoint(); !saved.Completed || saved.Rows.FailedPanes != 1 {
			t.Errorf("the checkpoint is %+v, want a completed one with a dead letter", saved)
		}
		r.query("reader", `"source":{"query":"q"},"aggregate":{"n":"count()"}`).wantPresent(1, `{"n":3}`)
		r.query("past", `"source":{"values":[{"t":1},{"t":9e14}]},"filter":"t < now()"`).wantPresent(1, `{"t":1}`)
	})
}

func TestConstantsWaitForTheBacklog(t *testing.T) {
	t.Parallel()
	const count = `"with":{"g":{"source":{"topic":"in"},"aggregate":{"n":"count()"},"max_state_bytes":1000000}},` +
		`"join":{"type":"left","left":{"values":[{"a":1}]},"right":{"query":"g"}},"select":{"n":"right.n ?? 0"}`
	withStream(t, func(r *bankRig) {
		r.options = Options{BatchRows: 5, EpochRows: 5}
		q := r.query("empty", count)
		q.wantPresent(1, `{"n":0}`)
		q.stop()
		querytest.Append(t, r.Bus, 0, eachNumber(`{"v":%d}`, 30)...)
		q.start()
		q.wantPresent(2, `{"n":30}`)
		r.query("behind", count).wantPresent(1, `{"n":30}`)
	})
}

func TestStreamAsTableKeepsNoRows(t *testing.T) {
	t.Parallel()
	withStream(t, func(r *bankRig) {
		r.options = Options{BatchRows: 50, EpochRows: 50}
		querytest.Append(t, r.Bus, 0, eachNumber(`{"v":%d}`, 1000)...)
		r.query("q", `"source":`+insertOnly+`,"aggregate":{"s":"sum(v)"},"max_disk_bytes":2000`).wantPresent(1, `{"s":499500}`)
	})
}

func TestNumberedRowsJoinAtCuts(t *testing.T) {
	t.Parallel()
	withStream(t, func(r *bankRig) {
		querytest.Append(t, r.Bus, 1, `{"id":7}`)
		q := r.query("q", `"join":{"type":"left","on":[["id","id"]],"left":[{"values":[{"id":8}]},`+insertOnly+`],`+
			`"right":{"topic":"bank.a","table":{"key":"id"}}},"select":{"v":"right.v"}`)
		q.want()
		r.put(r.a, 7, 1)
		r.put(r.a, 8, 2)
		r.copied(0)
		q.want(`{"v":1} {"v":2}`)
	})
}

func TestUnnestOfATable(t *testing.T) {
	t.Parallel()
	withStream(t, func(r *bankRig) {
		const source = `"source":{"topic":"in","table":{"key":"id"}},"unnest":{"path":"list","as":"e"`
		querytest.Append(t, r.Bus, 0, `{"id":1,"list":[5,5,6]}`)
		hidden, whole := r.query("hidden", source+`},"select":{"e":"e"}`), r.query("whole", source+`,"index":"i","keep_empty":true}`)
		hidden.wantPresent(3, `{"e":5}`, `{"e":5}`, `{"e":6}`)
		querytest.Append(t, r.Bus, 0, `{"id":1,"list":[5,7]}`, `{"id":2}`)
		hidden.wantPresent(5, `{"e":5}`, `{"e":7}`)
		whole.wantPresent(7, `{"id":1,"list":[5,7],"e":5,"i":0}`, `{"id":1,"list":[5,7],"e":7,"i":1}`, `{"id":2,"e":null,"i":null}`)
	})
}

func TestTooManyRowsOfNestedArraysAreADeadLetter(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, []string{`{"a":[` + strings.Repeat("1,", 100) + `1]}`, `{"a":[2]}`})
	got := runTrial(t, b, `{"name":"q","with":{"s":{"source":{"topic":"in","until":"end"},"unnest":{"path":"a","as":"x"}}},`+
		`"source":{"query":"s"},"unnest":{"path":"a","as":"y","index":"i"},"select":{"y":"y","i":"i"}}`, Options{})
	querytest.WantRows(t, "rows", got.Results, `{"y":2,"i":0}`)
	if len(got.DeadLetters) != 1 {
		t.Errorf("%d dead letters, want 1", len(got.DeadLetters))
	}
}

// killOften makes every third transaction end its job.
func (r *bankRig) killOften() {
	r.Interfere(func(call int, _ bus.Txn) fakebus.Outcome {
		return []fakebus.Outcome{fakebus.Pass, fakebus.Pass, fakebus.KillBefore, fakebus.Pass, fakebus.Pass, fakebus.KillAfter}[call%6]
	})
}

func TestNumberedRowsComeExactlyOnce(t *testing.T) {
	t.Parallel()
	rows := eachNumber(`{"v":%d}`, 3500)
	values := `{"values":[` + strings.Join(rows, ",") + `]}`
	for _, fields := range []string{
		`"source":` + values, `"source":` + insertOnly,
		`"join":{"type":"left","on":[["v","v"]],"left":` + values + `,"right":` + insertOnly + `},"select":{"v":"right.v"}`,
	} {
		withStream(t, func(r *bankRig) {
			r.options = Options{EpochRows: 1000, BatchRows: 1000, EpochBytes: 10_000}
			querytest.Append(t, r.Bus, 0, rows[:2000]...)
			querytest.Append(t, r.Bus, 1, rows[2000:]...)
			r.killOften()
			q := r.query("q", fields)
			q.wantPresent(len(rows), rows...)
			if q.jobs < 3 {
				t.Errorf("only %d jobs have run", q.jobs)
			}
		})
	}
}
