package queries

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"leat/codecs"
	"leat/internal/testenv"
	"leat/log"
	"leat/operators/aggregates"
	"leat/queries/engine"
	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/querytest/fetchtest"
)

// TestRandomEditsOfAggregates edits the aggregates of a query twice while it has state. The reference is a query that
// is never edited, runs in memory, and has all aggregates from the start. Each record has the number of edits before
// it, so a filter gives the reference the rows that an added aggregate gets.
func TestRandomEditsOfAggregates(t *testing.T) {
	t.Parallel()
	const changes = `"emit":"changes"`
	for _, groups := range []string{
		`"window":{"tumbling":"60ms"}`, `"window":{"hopping":160,"every":10}`, `"window":{"session":12}`, `"ttl":12`,
		`"window":{"tumbling":"60ms"},` + changes, `"window":{"hopping":90,"every":30},` + changes,
		`"window":{"session":12},` + changes, `"ttl":12,` + changes, `"max_disk_bytes":"1GiB",` + changes,
	} {
		for _, spills := range []bool{false, true} {
			t.Run(fmt.Sprint(strings.ReplaceAll(groups, `"`, ""), ",spills:", spills), func(t *testing.T) {
				t.Parallel()
				r := testenv.Rand(t)
				for round := range 3 {
					run := aggregateEdits{
						T: t, rand: r, groups: groups, spills: spills, keyed: round > 0,
						changes: strings.Contains(groups, changes), windowed: strings.Contains(groups, "window"),
					}
					synctest.Test(t, run.run)
				}
			})
		}
	}
}

// aggregateEdits is one run of TestRandomEditsOfAggregates.
type aggregateEdits struct {
	*testing.T
	rand                             *rand.Rand
	groups                           string // the fields of the spec that choose the window
	spills, keyed, changes, windowed bool

	specs [3][]editedCall // before the edits, and after each
}

// editedCall is an aggregate in one version of the spec.
type editedCall struct {
	name  string
	call  string // its fields in the list form
	added int    // the edit since which it has been in the spec
}

// reference is the name of the field of the reference that has the same value.
func (c editedCall) reference() string {
	return fmt.Sprintf("r%d_%x", c.added, codecs.KeyHash([]byte(c.call)))
}

func (e *aggregateEdits) someCall() string {
	f := aggregates.Functions[e.rand.IntN(len(aggregates.Functions))]
	if e.rand.IntN(3) == 0 { // these change how the state is divided and how it spills
		f = aggregates.Named([]string{"count", "sum", "stddev", "count_distinct", "percentile"}[e.rand.IntN(5)])
	}
	field := []string{"v", "w"}[e.rand.IntN(2)]
	switch {
	case f.Only == codecs.Bool:
		field = "b"
	case f.Only == codecs.String:
		field = "s"
	}
	call := fmt.Sprintf(`"fn":%q,"field":%q`, f.Name, field)
	switch second := f.Second; {
	case second == nil:
		return call
	case second.IsExpr():
		return call + fmt.Sprintf(`,%q:"t"`, second.Name)
	case second.IsText:
		return call + fmt.Sprintf(`,%q:"-"`, second.Name)
	default:
		return call + fmt.Sprintf(`,%q:%d`, second.Name, 1+e.rand.IntN(9))
	}
}

// chooseSpecs removes, adds, alters, renames and reorders aggregates. A call may return after it was removed.
func (e *aggregateEdits) chooseSpecs() {
	for edit := range e.specs {
		var calls []string
		var before []editedCall
		if edit > 0 {
			before = e.specs[edit-1]
		}
		for _, c := range slices.Concat(e.specs[:edit]...) {
			if e.rand.IntN(3) > 0 {
				calls = append(calls, c.call)
			}
		}
		for range 1 + e.rand.IntN(3) {
			calls = append(calls, e.someCall())
		}
		e.rand.Shuffle(len(calls), func(i, j int) { calls[i], calls[j] = calls[j], calls[i] })
		for i, call := range calls {
			c := editedCall{name: fmt.Sprint("a", i), call: call, added: edit}
			if !e.windowed { // a running aggregate cannot take the name of another one
				c.name = fmt.Sprint("a", i, "_", edit)
			}
			if at := slices.IndexFunc(before, func(old editedCall) bool { return old.call == call }); at >= 0 {
				c.added = before[at].added
			}
			e.specs[edit] = append(e.specs[edit], c)
		}
	}
}

func (e *aggregateEdits) specOf(key string, list []string) string {
	delay, groupBy := 100, ""
	if e.changes {
		delay = 1000 // all groups stay open
	}
	if e.keyed {
		groupBy = fmt.Sprintf(`"group_by":[{%q:"k"}],`, key)
	}
	return named("q", fmt.Sprintf(`"source":{"topic":"in","event_time":"t","max_out_of_orderness":%d},%s%s,`+
		`"aggregate":[%s]`, delay, groupBy, e.groups, strings.Join(list, ",")))
}

func (e *aggregateEdits) editedSpec(edit int) string {
	var list []string
	for _, c := range e.specs[edit] {
		list = append(list, fmt.Sprintf(`{%s,"as":%q}`, c.call, c.name))
	}
	return e.specOf(fmt.Sprint("k", edit), list)
}

func (e *aggregateEdits) referenceSpec() string {
	list := map[string]bool{`{"fn":"min","field":"edits","as":"born"}`: true}
	for _, c := range slices.Concat(e.specs[:]...) {
		list[fmt.Sprintf(`{%s,"as":%q,"filter":"edits >= %d"}`, c.call, c.reference(), c.added)] = true
	}
	return e.specOf("k0", slices.Sorted(maps.Keys(list)))
}

// records returns records that are not late. One key has so many values that they get entries of their own.
func (e *aggregateEdits) records(edits int) (list []string) {
	for range 150 {
		key, r := 0, e.rand
		if r.IntN(2) == 0 {
			key = 1 + r.IntN(8+8*edits)
		}
		list = append(list, fmt.Sprintf(`{"edits":%d,"t":%d,"k":%d,"v":%d,"w":%d,"b":%t,"s":"s%d"}`,
			edits, 1000+40*edits+r.IntN(100), key, r.IntN(1e9), r.IntN(5), r.IntN(9) > 0, r.IntN(50)))
	}
	return list
}

func (e *aggregateEdits) run(t *testing.T) {
	e.T = t
	e.chooseSpecs()
	b, other := querytest.Bus(t, nil, nil), querytest.Bus(t, nil, nil)
	copies := withCopies(b)
	start := func() *managed {
		return startManager(t, b, "any", copies, func(c *manage.ManagerConfig) {
			c.Options = engine.Options{Workers: 1 + e.rand.IntN(3), RewriteBytes: int64(e.rand.IntN(2) * 2000)}
			if e.spills {
				c.Options.KeyedMemory = []int64{1, 20_000}[e.rand.IntN(2)]
			}
		})
	}
	m, reference := start(), startManager(t, other, "any")
	defer func() { m.stop(); reference.stop() }()
	m.create(e.editedSpec(0))
	reference.create(e.referenceSpec())
	var read log.Offset
	for edit := range e.specs {
		produce := func(partition int32) {
			records := e.records(edit)
			querytest.Append(t, b, partition, records...)
			querytest.Append(t, other, partition, records...)
		}
		if e.rand.IntN(2) == 0 {
			m.mustEdit(e.editedSpec(edit))
		} else { // the new spec begins with a backlog
			m.stop()
			m.mustEdit(e.editedSpec(edit))
			produce(0)
			m = start()
		}
		e.compare(edit, m, reference, &read)
		for step := range int32(4) {
			produce(step % 2)
			settle()
			if e.rand.IntN(3) == 0 {
				m.stop()
				m = start()
			}
		}
		e.compare(edit, m, reference, &read)
	}
	for partition := range int32(2) {
		querytest.Append(t, b, partition, `{"edits":2,"t":9000,"k":0}`)
		querytest.Append(t, other, partition, `{"edits":2,"t":9000,"k":0}`)
	}
	if rows := e.compare(len(e.specs)-1, m, reference, &read); rows == 0 {
		t.Error("no rows have been compared")
	}
}

// rows returns the final rows of a query from an offset on, by their order and group. For a query that emits changes,
// it returns the last row of each group that has not been withdrawn.
func (e *aggregateEdits) rows(m *managed, from log.Offset) map[string]map[string]any {
	settle()
	if e.changes {
		from = 0
	}
	if s := m.status("q"); s.State != stateRunning || s.Error != "" || s.Rows.Late > 0 {
		e.Fatalf("the query is %s, with the rows %+v: %s", s.State, s.Rows, s.Error)
	}
	var texts []json.RawMessage
	for more := true; more; {
		page, err := fetchtest.Results(m.Logs, "q", from, 1000)
		if err != nil {
			e.Fatal(err)
		}
		texts, from, more = append(texts, page.Rows...), page.Next, len(page.Rows) > 0
	}
	byGroup := map[string]map[string]any{}
	for i, text := range texts {
		var row map[string]any
		if err := json.Unmarshal(text, &row); err != nil {
			e.Fatal(err)
		}
		group := fmt.Sprint(cmp.Or(row["k0"], row["k1"], row["k2"]), " at ", row["window_start"])
		if !e.changes {
			group += fmt.Sprint(" in row ", i)
		}
		byGroup[group] = row
		if row["withdrawn"] != nil {
			delete(byGroup, group)
		}
	}
	return byGroup
}

// compare checks the rows that have been written since the offset read, and returns their number.
func (e *aggregateEdits) compare(edit int, m, reference *managed, read *log.Offset) int {
	got, want := e.rows(m, *read), e.rows(reference, *read)
	*read += log.Offset(len(want))
	if len(got) != len(want) {
		e.Fatalf("after %d edits, there are %d rows instead of %d: %v", edit, len(got), len(want), e.specs)
	}
	for group, row := range want {
		if _, found := got[group][fmt.Sprint("k", edit)]; found != e.keyed {
			e.Fatalf("after %d edits, group %s has the row %v", edit, group, got[group])
		}
		for _, c := range e.specs[edit] {
			value := row[c.reference()]
			if e.windowed && row["born"].(float64) < float64(c.added) {
				value = nil
			}
			if own, found := got[group][c.name]; !found || !nearlyEqual(own, value, c.added > 0) {
				e.Fatalf("after %d edits, %v is %v instead of %v in %v: %v", edit, c, own, value, got[group], e.specs)
			}
		}
	}
	return len(want)
}

// nearlyEqual compares two values. mayRound allows for the rounding of an aggregate that was added to a pane with runs.
func nearlyEqual(a, b any, mayRound bool) bool {
	x, isNumber := a.(float64)
	y, isOtherNumber := b.(float64)
	return reflect.DeepEqual(a, b) || mayRound && isNumber && isOtherNumber && math.Abs(x-y) <= 1e-12*max(1, math.Abs(y))
}
