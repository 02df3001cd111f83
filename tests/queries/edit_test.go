package queries

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/fault"
	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/stored/checkpoint"
)

// edit changes the spec of "q".
func (m *managed) edit(spec string) (existing bool, err error) {
	m.t.Helper()
	_, _, existing, err = m.Changes.Edit(m.t.Context(), []byte(spec))
	synctest.Wait()
	return existing, err
}

// TestSemantics13EditKeepsState: the new spec processes the rows after the last epoch, also after restarts. A window
// with rows of two filters is null. The operators are numbered differently in the two plans.
func TestSemantics13EditKeepsState(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`, `{"t":2,"k":"a"}`, `{"t":12,"k":"a"}`, `{"t":13,"k":"a"}`})
		m := startManager(t, b, "one")
		m.create(liveSpec)
		m.wantResults(firstRow)
		edited := strings.Replace(liveSpec, `"group_by"`, `"filter":"v != 9","select":{"k":"k","rows":"n"},"group_by"`, 1)
		if existing, err := m.edit(edited); err != nil || existing {
			t.Fatal(existing, err)
		}
		if existing, err := m.edit(edited); err != nil || !existing {
			t.Errorf("the same again: %t, %v", existing, err)
		}
		querytest.Append(t, b, 0, `{"t":14,"k":"a","v":9}`, `{"t":15,"k":"a","v":1}`)
		synctest.Wait()
		m.stop()
		m = startManager(t, b, "two")
		querytest.Append(t, b, 0, `{"t":22,"k":"a","v":1}`)
		second := `{"k":"a","rows":null}`
		m.wantResults(firstRow, second)
		if s := m.status("q"); s.State != stateRunning || s.Rows.In != 7 || s.Rows.Filtered != 1 || !strings.Contains(string(s.Spec), "v != 9") {
			t.Errorf("status %+v", s)
		}
		if _, err := m.edit(liveSpec); err != nil { // back again
			t.Fatal(err)
		}
		m.stop()
		m = startManager(t, b, "three")
		querytest.Append(t, b, 0, `{"t":23,"k":"a","v":9}`, `{"t":32,"k":"a"}`)
		m.wantResults(firstRow, second, `{"k":"a","n":null,"window_start":20,"window_end":30}`)
		plan, err := m.Status.Plan(t.Context(), "q", "text")
		if err != nil {
			t.Fatal(err)
		}
		for _, want := range []string{"source: 9 rows in, 9 out, ", "window: 8 rows in, 3 out, ", "results: 3 rows in, 3 out, "} {
			if !strings.Contains(string(plan), want) {
				t.Errorf("%s\nwithout %q", plan, want)
			}
		}
		m.stop()
	})
}

// TestSemantics13EditRefused: the error names the parts of the spec that the state does not fit, and nothing changes.
func TestSemantics13EditRefused(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`})
		m := startManager(t, b, "one")
		m.create(liveSpec)
		for _, c := range []struct{ old, replacement, pointer string }{
			{`"tumbling":10`, `"tumbling":20`, "/window"},
			{`["k"]`, `["t"]`, "/group_by"},
			{`"event_time":"t"`, `"event_time":"u"`, "/source"},
			{`"group_by"`, `"emit":"changes","group_by"`, "/emit"},
			{`"group_by"`, `"distinct":{"by":["k"],"within":5},"group_by"`, "/distinct"},
		} {
			_, err := m.edit(strings.Replace(liveSpec, c.old, c.replacement, 1))
			f := fault.As(err)
			if f == nil || f.Code != "state_incompatible" || !strings.Contains(f.Message, c.pointer) || !strings.Contains(f.Message, "state=replace") {
				t.Errorf("%s: %v, want %s", c.replacement, err, c.pointer)
			}
		}
		if s := m.status("q"); string(s.Spec) != liveSpec || s.Checkpoint.Generation != 1 {
			t.Errorf("status %+v", s)
		}
		if _, err := m.edit(strings.Replace(liveSpec, `"q"`, `"other"`, 1)); fault.KindOf(err) != fault.NotFound {
			t.Errorf("a query that is not there: %v", err)
		}
		m.stop()
	})
}

// TestEditDistinct: rows that wait for deduplication survive an edit, unless the new spec uses fields that they lack.
func TestEditDistinct(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a","v":1}`, `{"t":3,"k":"a","v":2}`, `{"t":3,"k":"b","v":3}`})
		m := startManager(t, b, "one")
		const spec = `{"name":"q","source":{"topic":"in","event_time":"t"},"distinct":{"by":["k"],"within":10},"select":{"k":"k","v":"v"}}`
		m.create(spec)
		m.wantResults(`{"k":"a","v":1}`)
		if s := m.status("q"); s.Rows != (checkpoint.RowCounts{In: 3, Used: 3, Out: 1, Waiting: 2}) {
			t.Errorf("rows %+v", s.Rows)
		}
		for _, other := range []string{`"w"`, `"append_time"`, `"header(\"a\")"`} {
			_, err := m.edit(strings.Replace(spec, `"v":"v"`, `"v":"v","o":`+other, 1))
			if err == nil || !strings.Contains(err.Error(), "/select") {
				t.Errorf("the held rows do not have %s: %v", other, err)
			}
		}
		if _, err := m.edit(strings.Replace(spec, `"select":{"k":"k","v":"v"}`, `"filter":"v != nil","select":{"k":"k","v":"v * 2"}`, 1)); err != nil {
			t.Fatal(err)
		}
		querytest.Append(t, b, 0, `{"t":11,"k":"a","v":4}`, `{"t":20,"k":"c","v":5}`)
		m.wantResults(`{"k":"a","v":1}`, `{"k":"b","v":6}`, `{"k":"a","v":8}`)
		if s := m.status("q"); s.Rows != (checkpoint.RowCounts{In: 5, Used: 4, Filtered: 1, Out: 3, Waiting: 1}) {
			t.Errorf("rows %+v", s.Rows)
		}
		m.stop()
	})
}

// TestEditLag: rows that wait, and the last values of their keys, survive an edit that reads the fields in another
// order.
func TestEditLag(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a","v":1}`, `{"t":3,"k":"a","v":2}`, `{"t":3,"k":"b","v":3}`})
		m := startManager(t, b, "one")
		const spec = `{"name":"q","source":{"topic":"in","event_time":"t"},"lag":{"by":["k"],"values":{"before":"v + 1"},"within":10},` +
			`"select":{"k":"k","v":"v","before":"before"}}`
		m.create(spec)
		first := `{"k":"a","v":1,"before":null}`
		m.wantResults(first)
		edited := strings.Replace(spec, `"lag"`, `"filter":"v != before","lag"`, 1)
		if _, err := m.edit(strings.Replace(edited, `"select":{"k":"k","v":"v",`, `"select":{"v":"v * 10","k":"k",`, 1)); err != nil {
			t.Fatal(err)
		}
		m.stop()
		m = startManager(t, b, "two")
		querytest.Append(t, b, 0, `{"t":12,"k":"a","v":5}`, `{"t":13,"k":"b","v":6}`, `{"t":20,"k":"c","v":7}`)
		m.wantResults(first, `{"v":50,"k":"a","before":3}`)
		if _, err := m.edit(strings.Replace(spec, `"within":10`, `"within":20`, 1)); err == nil || !strings.Contains(err.Error(), "/lag") {
			t.Errorf("another span: %v", err)
		}
		if s := m.status("q"); s.Rows != (checkpoint.RowCounts{In: 6, Used: 3, Filtered: 3, Out: 2, Waiting: 1}) {
			t.Errorf("rows %+v", s.Rows)
		}
		m.stop()
	})
}

// TestEditDistinctOrder: waiting rows store fields of the record, of the unnested element and of lookups. Any edit that
// needs only these fields is allowed.
func TestEditDistinctOrder(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a","l":[{"x":1,"y":2},{"x":3,"y":4}]}`, `{"t":3,"k":"b","l":[{"x":5,"y":6}]}`})
		values := &fakebus.Values{}
		values.Put("names", "a", `{"n":"A","m":7}`)
		values.Put("names", "b", `{"n":"B","m":8}`)
		start := func(owner string) *managed {
			return startManager(t, b, owner, func(c *manage.ManagerConfig) { c.Values = values })
		}
		m := start("one")
		const fields = `"k":"k","x":"e.x","y":"e.y","n":"o.n","m":"o.m","h":"header(\"h\")","a":"append_time == 0"`
		const spec = `{"name":"q","source":{"topic":"in","event_time":"t"},"unnest":{"path":"l","as":"e"},` +
			`"lookup":{"kv":"names","key":"k","as":"o"},"distinct":{"by":["e.x + 1"],"within":10},"select":{` + fields + `}}`
		m.create(spec)
		rows := []string{`{"k":"a","x":1,"y":2,"n":"A","m":7,"h":null,"a":true}`, `{"k":"a","x":3,"y":4,"n":"A","m":7,"h":null,"a":true}`}
		m.wantResults(rows...)
		turned := strings.Split(fields, ",")
		slices.Reverse(turned)
		if _, err := m.edit(strings.Replace(spec, `"select":{`+fields, `"filter":"o.m > 0 and e.y > 0","select":{`+strings.Join(turned, ","), 1)); err != nil {
			t.Fatal(err)
		}
		querytest.Append(t, b, 0, `{"t":5,"k":"a","l":[{"x":7,"y":8}]}`)
		rows = append(rows, `{"a":true,"h":null,"m":8,"n":"B","y":6,"x":5,"k":"b"}`)
		m.wantResults(rows...)
		m.stop()
		m = start("two")
		if _, err := m.edit(spec); err != nil {
			t.Fatal(err)
		}
		querytest.Append(t, b, 0, `{"t":7,"k":"b","l":[{"x":9,"y":8}]}`)
		m.wantResults(append(rows, `{"k":"a","x":7,"y":8,"n":"A","m":7,"h":null,"a":true}`)...)
		if _, err := m.edit(strings.Replace(spec, "o.m", "o.z", 1)); err == nil || !strings.Contains(err.Error(), "/select") {
			t.Errorf("the rows do not have o.z: %v", err)
		}
		m.stop()
	})
}

// TestEditJoin: rows that wait in the state of joins survive edits that use the same fields in another order.
func TestEditJoin(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"x","a":1,"b":2}`, `{"t":2,"k":"x","a":3,"b":4}`})
		m := startManager(t, b, "one")
		side := `{"topic":"in","event_time":"t"}`
		const first = `"select":{"a":"left.a","b":"right.b","c":"third.a","k":"right.k"}`
		spec := `{"name":"q","join":[{"on":[["k","k"]],"window":{"tumbling":10},"left":` + side + `,"right":` + side + `},` +
			`{"on":[["right.k","k"]],"window":{"tumbling":10},"right":` + side + `,"as":"third"}],` + first + `}`
		m.create(spec)
		edit := func(members string) {
			t.Helper()
			if _, err := m.edit(strings.Replace(spec, first, members, 1)); err != nil {
				t.Error(err)
			}
		}
		edit(`"filter":"third.a == 3 and right.b == 4",` + first)
		m.stop()
		m = startManager(t, b, "two")
		querytest.Append(t, b, 0, `{"t":11,"k":"x","a":5,"b":6}`)
		rows := []string{`{"a":1,"b":4,"c":3,"k":"x"}`, `{"a":3,"b":4,"c":3,"k":"x"}`}
		m.wantResults(rows...)
		edit(`"select":{"k":"right.k","c":"third.a","b":"right.b","a":"left.a"}`)
		querytest.Append(t, b, 0, `{"t":21,"k":"x","a":7,"b":8}`)
		rows = append(rows, `{"k":"x","c":5,"b":6,"a":5}`)
		m.wantResults(rows...)
		edit(first)
		querytest.Append(t, b, 0, `{"t":31,"k":"x","a":7,"b":8}`)
		m.wantResults(append(rows, `{"a":7,"b":8,"c":7,"k":"x"}`)...)
		edit(strings.Replace(first, "left.a", "left.b", 1)) // the row that waits does not have it
		querytest.Append(t, b, 0, `{"t":41,"k":"x","a":9,"b":9}`)
		m.wantResults(append(rows, `{"a":7,"b":8,"c":7,"k":"x"}`, `{"a":null,"b":8,"c":7,"k":"x"}`)...)
		m.stop()
	})
}

// TestEditText: the spec is returned as it was written. Another text of the same spec neither restarts the job nor ends
// a rebuild.
func TestEditText(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`, `{"t":2,"k":"a"}`, `{"t":12,"k":"a"}`})
		m := startManager(t, b, "one")
		want := func(text string, generation uint64) {
			t.Helper()
			s := m.status("q")
			if s.Text != text || s.Checkpoint.Generation != generation || s.State != stateRunning {
				t.Errorf("text %q, generation %d, %s; want %q, %d", s.Text, s.Checkpoint.Generation, s.State, text, generation)
			}
			if listed := m.Status.List(t.Context()); len(listed) != 1 || listed[0].Text != "" || !json.Valid(listed[0].Spec) {
				t.Errorf("listed as %+v", listed)
			}
		}
		edit := func(text string, existed bool) {
			t.Helper()
			if existing, err := m.edit(text); err != nil || existing != existed {
				t.Fatalf("%s: %t, %v", text, existing, err)
			}
		}
		commented := "// delays\r\n" + liveSpec + " /* € */\n"
		m.create(commented)
		m.wantResults(firstRow)
		want(commented, 1)
		m.create(liveSpec) // the same query again does not change it
		want(commented, 1)
		spaced := strings.Replace(liveSpec, ",", ",\n ", 1)
		edit(spaced, true)
		want(spaced, 1)
		edit(strings.Replace(liveSpec, ",", ", ", 1), true)
		want("", 1)
		changed := "// less\n" + strings.Replace(liveSpec, `"group_by"`, `"filter":"v != 9","group_by"`, 1)
		edit(changed, false)
		want(changed, 2)
		m.stop()
		m = startManager(t, b, "two")
		want(changed, 3)
		if err := m.Changes.Pause(t.Context(), "q"); err != nil {
			t.Fatal(err)
		}
		rebuilt := strings.Replace(changed, `"tumbling":10`, `"tumbling":5`, 1)
		for _, text := range []string{rebuilt, "// five\n" + rebuilt} {
			if _, _, _, err := m.Changes.Rebuild(t.Context(), []byte(text)); err != nil {
				t.Fatal(err)
			}
			if s := m.status("q"); s.Text != changed || s.Rebuild == nil || s.Rebuild.Text != text {
				t.Errorf("status during a rebuild: %+v", s)
			}
		}
		if err := m.Changes.Resume(t.Context(), "q"); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		time.Sleep(time.Second)
		synctest.Wait()
		if s := m.status("q"); s.Text != "// five\n"+rebuilt || s.Rebuild != nil {
			t.Errorf("status after a rebuild: %+v", s)
		}
		m.stop()
	})
}

// TestStatefulNodesAreStored: each version with new state lists its operators, and an edit keeps their numbers.
func TestStatefulNodesAreStored(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, nil), "one")
		defer m.stop()
		number := func(err error) int {
			t.Helper()
			q, failure := m.catalogue.Find("q")
			if err != nil || failure != nil || len(newest(q).StatefulNodes) != 1 || newest(q).StateNumbers != nil {
				t.Fatalf("entry %+v, errors %v, %v", q, err, failure)
			}
			return newest(q).StatefulNodes[0].Number
		}
		m.create(liveSpec)
		first := number(nil)
		filtered := strings.Replace(liveSpec, `"group_by"`, `"filter":"v != 9","group_by"`, 1)
		if _, err := m.edit(filtered); number(err) != first {
			t.Error("the edit has changed the number")
		}
		if number(m.Changes.Restart(t.Context(), "q")) != first+1 {
			t.Error("the restart has not numbered the operators again")
		}
		if _, _, _, err := m.Changes.Rebuild(t.Context(), []byte(liveSpec)); number(err) != first {
			t.Error("the rebuild has not numbered the operators again")
		}
	})
}

// TestEditOfWaitingRows: the first rows of a stream are stored with only the fields that the old spec uses. So an edit
// may use another field only after all of them have been emitted.
func TestEditOfWaitingRows(t *testing.T) {
	t.Parallel()
	for emit, accepted := range map[string]bool{"": true, `,"emit":{"changes":{"every":"1h"}}`: false} {
		synctest.Test(t, func(t *testing.T) {
			b := querytest.Bus(t, []string{`{"a":3,"c":10,"d":20}`})
			m := startManager(t, b, "one")
			defer m.stop()
			text := named("q", `"with":{"s":{"source":{"topic":"in"},"top":{"by":"a","n":2},"max_state_bytes":1000000,`+
				`"select":{"a":"a","y":"d + 1"}}},"source":{"query":"s"}`+emit)
			m.create(text)
			if _, err := m.edit(strings.Replace(text, "d + 1", "c * 2", 1)); (err == nil) != accepted {
				t.Fatalf("with %q: error %v", emit, err)
			}
			querytest.Append(t, b, 0, `{"a":1,"c":30,"d":40}`)
			if got := strings.Join(m.tableOf("q"), ""); accepted && got != `{"a":1,"y":60}{"a":3,"y":21}` {
				t.Errorf("the view has %s", got)
			}
		})
	}
}
