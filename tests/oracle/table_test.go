package oracle

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"leat/internal/testenv"
	"leat/log"
	"leat/queries/plan"
	"leat/queries/querytest/fakebus"
)

// TestTables holds queries over tables against the same question asked of the tables as they stand, at each moment at
// which the topic is quiet. Between two of them, records come while jobs are killed, and another job continues.
func TestTables(t *testing.T) {
	t.Parallel()
	var refused, withdrawn atomic.Uint64
	var keyed keyedTally
	cases := eachCase(t, usualCases(), func(seed uint64) error {
		c := GenerateTable(seed)
		gone, err := checkTable(t.Context(), c, &keyed)
		if errors.Is(err, errRefused) {
			refused.Add(1)
			return nil
		}
		if gone {
			withdrawn.Add(1)
		}
		if err != nil {
			return fmt.Errorf("seed %d: %w\n%s\nrerun with: LEAT_SEED=%[1]d LEAT_ORACLE_CASES=1 go test -run '^TestTables$' "+
				"./tests/oracle", seed, err, c.JSON())
		}
		return nil
	})
	keyed.check(t, cases >= defaultCases)
	if r := refused.Load(); cases >= 100 && r > cases/5 {
		t.Errorf("%d of %d queries were refused", r, cases)
	}
	if cases >= 100 && withdrawn.Load() < cases/10 {
		t.Errorf("rows were withdrawn in %d of %d cases", withdrawn.Load(), cases)
	}
}

// TestRareTables has cases that few seeds reach.
func TestRareTables(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, seed := range []uint64{
		30238, 52834, // a join replaces the rows of an array one by one, after a key that they look up has got a value
		71977, 99010, // collect has decimals that are no floats
		2024, 2177, // the select fails for the first row of a group, so there is nothing to withdraw later
		408437834, // a damaged record is the JSON value null
	} {
		if _, err := checkTable(t.Context(), GenerateTable(seed), &keyedTally{}); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
	}
}

// checkTable runs a case. withdrawn reports whether a row has been withdrawn.
func checkTable(ctx context.Context, c *TableCase, keyed *keyedTally) (withdrawn bool, err error) {
	live := &Case{Seed: c.Seed, Query: c.Query, Logs: make([][]Record, len(c.Rounds[0])), Left: c.Left, Third: c.Third,
		Held: c.Held}
	e := &caseRun{Bus: fakebus.New(), c: live, s: newSchedule(live), held: &fakebus.Values{}}
	partitions := map[string]int32{}
	for p := range live.Logs {
		_, topic, number := live.place(p)
		partitions[topic] = int32(number) + 1
	}
	for topic, n := range partitions {
		if err := e.CreateTopic(topic, n); err != nil {
			return false, err
		}
	}
	compiled, _, problems := plan.Names{Topics: e}.Compile(ctx, c.JSON())
	if err := problems.Fault(); err != nil {
		return false, fmt.Errorf("%w: %w", errRefused, err)
	}
	e.plan = compiled
	e.hold(live)
	e.Interfere(e.judge())
	for n, round := range c.Rounds {
		if c.Moved > 0 && n == c.Moved {
			e.release(live)
			live.Held = c.Later
			e.hold(live)
		}
		for p, changes := range round {
			_, topic, number := live.place(p)
			for _, change := range changes {
				var block log.Block
				for _, record := range c.stored(change) {
					block.Add(change.Key, record)
					live.Logs[p] = append(live.Logs[p], Record{})
				}
				e.SetTime(change.AppendMs)
				if err := e.AppendBlock(topic, int32(number), block); err != nil {
					return withdrawn, err
				}
			}
		}
		e.at = slices.Repeat([]log.Offset{-1}, len(live.Logs))
		if c.Every > 0 { // until changes are due
			e.idle = 30 * len(live.Logs)
		}
		if err := e.run(ctx, &feeding{}); err != nil {
			return withdrawn, err
		}
		got, err := presentRows(e)
		if err != nil {
			return withdrawn, fmt.Errorf("after round %d: %w", n, err)
		}
		withdrawn = withdrawn || got.withdrawn
		if want := c.Present(n + 1); !slices.Equal(got.rows, want) && (c.Moved == 0 || n != c.Moved) {
			return withdrawn, fmt.Errorf("after round %d there are\n%s\nand should be\n%s", n, strings.Join(got.rows, "\n"),
				strings.Join(want, "\n"))
		}
	}
	events, err := e.keyedEvents()
	keyed.add(events)
	return withdrawn, err
}

// present has the rows that a result log leaves.
type present struct {
	rows      []string // sorted
	withdrawn bool     // some were withdrawn
}

// presentRows applies the result log. It fails if a row is withdrawn that is not there, or not as it was written.
func presentRows(e *caseRun) (p present, err error) {
	left, err := observe(e.Bus, queryID)
	if err != nil {
		return p, err
	}
	return left.present(false)
}

// present is presentRows of what has been observed. mayBeUnknown allows withdrawals of rows that are not there.
func (left *observed) present(mayBeUnknown bool) (p present, err error) {
	rows := map[string]string{}
	for i, key := range left.keys {
		if !isWithdrawal(key) {
			rows[key] = left.rows[i]
			continue
		}
		name := key[:1] + key[2:]
		written, known := rows[name]
		if !known && mayBeUnknown {
			continue
		}
		if !known {
			return p, fmt.Errorf("%s is withdrawn, and not there", left.rows[i])
		}
		if err := isOf(left.rows[i], written); err != nil {
			return p, err
		}
		p.withdrawn = true
		delete(rows, name)
	}
	for _, row := range rows {
		p.rows = append(p.rows, row)
	}
	slices.Sort(p.rows)
	return p, nil
}

// isOf fails if a withdrawal has a value that the row does not have.
func isOf(withdrawal, row string) error {
	var gone, written map[string]json.RawMessage
	if err := errors.Join(json.Unmarshal([]byte(withdrawal), &gone), json.Unmarshal([]byte(row), &written)); err != nil {
		return err
	}
	delete(gone, "withdrawn")
	for name, value := range gone {
		if string(value) != "null" && string(value) != string(written[name]) {
			return fmt.Errorf("%s withdraws %s", withdrawal, row)
		}
	}
	return nil
}

// tableRun runs a query over the table "events", which has one partition.
type tableRun struct {
	*caseRun
	t    *testing.T
	spec string
}

func newTableRun(t *testing.T, spec string) *tableRun {
	c := &Case{Query: &Query{Topic: "events"}, Logs: make([][]Record, 1)}
	r := &tableRun{&caseRun{Bus: fakebus.New(), c: c, s: newSchedule(c), held: &fakebus.Values{}}, t, spec}
	r.s.trouble = 0
	if err := r.CreateTopic("events", 1); err != nil {
		t.Fatal(err)
	}
	compiled, _, problems := plan.Names{Topics: r}.Compile(t.Context(),
		[]byte(`{"name":"q","source":{"topic":"events","table":true},`+spec+"}"))
	if len(problems) > 0 {
		t.Fatal(problems)
	}
	r.plan = compiled
	return r
}

// add appends records, each a key of one byte and then x, or nothing to delete the row. It compares the rows that the
// query then has.
func (r *tableRun) add(want string, records ...string) {
	r.t.Helper()
	for _, text := range records {
		var block log.Block
		var value []byte
		if len(text) > 1 {
			value = fmt.Appendf(nil, `{"x":%s}`, text[1:])
		}
		block.Add([]byte(text[:1]), value)
		if err := r.AppendBlock("events", 0, block); err != nil {
			r.t.Fatal(err)
		}
		r.c.Logs[0] = append(r.c.Logs[0], Record{})
	}
	r.at = []log.Offset{-1}
	if err := r.run(r.t.Context(), &feeding{}); err != nil {
		r.t.Fatal(err)
	}
	if got, err := presentRows(r.caseRun); err != nil || strings.Join(got.rows, " ") != want {
		r.t.Errorf("%s: %v, rows %s, want %s", r.spec, err, strings.Join(got.rows, " "), want)
	}
}

// TestLookedUpRows: a row keeps the value that it has found until it changes, also beside a row with the same fields.
func TestLookedUpRows(t *testing.T) {
	t.Parallel()
	r := newTableRun(t, `"lookup":{"kv":"names","key":"x","as":"v"},"group_by":["v.name"],"aggregate":{"n":"count()"}`)
	r.held.Put("names", "1", `{"name":"Ann"}`)
	r.add(`{"v.name":"Ann","n":1}`, "a1", "c2")
	r.held.Put("names", "1", `{"name":"Bob"}`)
	r.held.Put("names", "2", `{"name":"Bob"}`)
	r.add(`{"v.name":"Ann","n":1} {"v.name":"Bob","n":1}`, "b1")
	r.add(`{"v.name":"Ann","n":1}`, "b", "c")
	r.add(`{"v.name":"Bob","n":2}`, "a2", "c2")
	r.held.Delete("names", "2")
	r.add(`{"v.name":"Bob","n":1}`, "a")
	r.add(``, "c")
}

// TestMissedDeletions: compaction removes a row with its deletion before the query has read it. The query finds out when
// it goes on, and also if that happens while it runs.
func TestMissedDeletions(t *testing.T) {
	t.Parallel()
	for spec, want := range map[string][2]string{
		`"select":{"id":"key()","x":"x"}`: {
			`{"id":"a","x":1} {"id":"b","x":2} {"id":"c","x":3}`, `{"id":"b","x":2} {"id":"c","x":5} {"id":"d","x":4}`,
		},
		`"aggregate":{"n":"count()","s":"sum(x)"}`: {`{"n":3,"s":6}`, `{"n":3,"s":11}`},
	} {
		r := newTableRun(t, spec)
		r.add(want[0], "a1", "b2", "c3")
		if err := r.Trim("events", 0, 1); err != nil {
			t.Fatal(err)
		}
		r.RemoveDeletions("events", 4)
		r.add(want[1], "d4", "c5")
	}
}

// TestEditedTop: after an edit of "top" or "select", the results have the first groups of the new spec, although no
// group has changed.
func TestEditedTop(t *testing.T) {
	t.Parallel()
	spec := func(score, top string) string {
		return `"group_by":["x"],"aggregate":{"n":"count()"},"select":{"x":"x","score":"` + score + `"},"top":` + top
	}
	r := newTableRun(t, spec("n", `{"by":"-score","n":1}`))
	r.add(`{"x":2,"score":2}`, "a1", "b2", "c2", "d3")
	for _, edit := range []struct{ score, top, want string }{
		{"n", `{"by":"-score","n":2}`, `{"x":1,"score":1} {"x":2,"score":2}`},
		{"n", `{"by":"score","n":2}`, `{"x":1,"score":1} {"x":3,"score":1}`},
		{"n - x", `{"by":"score","n":1}`, `{"x":3,"score":-2}`},
		{"x - n", `{"by":"score","n":1}`, `{"x":1,"score":0}`},
		{"x - n", `{"by":"-x","n":1,"per":"score"}`, `{"x":2,"score":0} {"x":3,"score":2}`},
	} {
		r.plan = newTableRun(t, spec(edit.score, edit.top)).plan
		r.add(edit.want)
	}
}
