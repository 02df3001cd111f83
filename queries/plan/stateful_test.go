package plan

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"leat/internal/fault"
	"leat/queries/plan/statecompat"
)

func compileStateful(t *testing.T, members string, stored []statecompat.StatefulNode) *Plan {
	t.Helper()
	text := tablesOfKeys.Replace(`{"name":"q",` + members + `}`)
	p, _, problems := Names{Topics: specTopics{}, StatefulNodes: stored}.Compile(t.Context(), []byte(text))
	if p == nil {
		t.Fatalf("%s: %s", members, problems)
	}
	return p
}

const joinOfTables = `"join":{"on":[["a","id"]],"left":ORDERS,"right":CUSTOMERS},"filter":"left.b == 1","select":{"c":"right.c"}`

// TestStatefulNodes: stored queries have these lists, so a change of one keeps them from running.
func TestStatefulNodes(t *testing.T) {
	t.Parallel()
	const stream = `"source":{"topic":"orders"}`
	for _, c := range []struct{ members, want string }{
		{stream, ""},
		{stream + `,"group_by":["a"],"window":{"tumbling":"1h"},"aggregate":{"n":"count()"},"top":{"by":"n","n":1}`,
			"4 window: a, n, window_start, window_end; 5 top: a, n, window_start, window_end"},
		{stream + `,"lag":{"by":"a","values":{"p":"b"},"within":"1h"},"distinct":{"by":"a + 1","within":"1h"}`,
			"4 lag: a, b, , lag p, computed a + 1; 7 distinct: a, b, , lag p, computed a + 1"},
		{stream + `,"filter":"t > now()","select":{"a":"a"}`, `0 source: ["(number)"], t, a`},
		{stream + `,"filter":"f == 1","top":{"by":"a","n":2},"select":{"a":"a","b":"c + 1"}`,
			"0 ranked.top: ; 1 ranked.rows: column 3, column 1, b"},
		{`"source":ORDERS,"lookup":{"kv":"x","key":"offset()","as":"v"},"select":{"v":"v.w"}`,
			"3 source: id, meta offset(); 4 lookup: id, meta offset(), lookup v w"},
		{`"with":{"s":{` + stream + `}},"source":{"query":"s","table":{"key":"a"}},"group_by":["b"]`,
			"0 source: a, b; 1 source#2: a, b; 2 window: b"},
		{joinOfTables, "4 left: id, a, b; 8 right: id, c; 9 join: left.b, right.c, left.id if left.b == 1"},
	} {
		var got []string
		for _, n := range compileStateful(t, c.members, nil).StatefulNodes() {
			text := fmt.Sprintf("%d %s: %s", n.Number, n.ID, strings.Join(n.Columns, ", "))
			got = append(got, strings.Join(append([]string{text}, n.Filters...), " if "))
		}
		if strings.Join(got, "; ") != c.want {
			t.Errorf("%s:\n got %q\nwant %q", c.members, strings.Join(got, "; "), c.want)
		}
	}
}

// TestStateIsFoundByID: operators get their stored numbers, and never the state of other rows.
func TestStateIsFoundByID(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change func(stored []statecompat.StatefulNode) []statecompat.StatefulNode
		want   []int // nil: the state does not fit
	}{
		"as stored":   {func(s []statecompat.StatefulNode) []statecompat.StatefulNode { return s }, []int{10, 11, 12}},
		"other order": {func(s []statecompat.StatefulNode) []statecompat.StatefulNode { slices.Reverse(s); return s }, []int{10, 11, 12}},
		"one less":    {func(s []statecompat.StatefulNode) []statecompat.StatefulNode { return s[1:] }, nil},
		"one more": {func(s []statecompat.StatefulNode) []statecompat.StatefulNode {
			return append(s, statecompat.StatefulNode{ID: "top"})
		}, nil},
		"other ID":      {func(s []statecompat.StatefulNode) []statecompat.StatefulNode { s[0].ID = "source"; return s }, nil},
		"other columns": {func(s []statecompat.StatefulNode) []statecompat.StatefulNode { slices.Reverse(s[2].Columns); return s }, nil},
		"other format":  {func(s []statecompat.StatefulNode) []statecompat.StatefulNode { s[2].Format++; return s }, nil},
		"no format":     {func(s []statecompat.StatefulNode) []statecompat.StatefulNode { s[2].Format = 0; return s }, []int{10, 11, 12}},
		"no filter":     {func(s []statecompat.StatefulNode) []statecompat.StatefulNode { s[2].Filters = nil; return s }, nil},
	} {
		stored := compileStateful(t, joinOfTables, nil).StatefulNodes()
		for i := range stored {
			stored[i].Number = 10 + i
		}
		built, err := compileStateful(t, joinOfTables, c.change(stored)).Build([]Partitions{{4, 4}, {4, 2}}, nil, nil)
		switch {
		case c.want == nil && fault.KindOf(err) != fault.Conflict, c.want != nil && err != nil:
			t.Errorf("%s: error %v", name, err)
		case c.want != nil && !slices.Equal(built.Graph.StateNumbers(), c.want):
			t.Errorf("%s: numbers %v", name, built.Graph.StateNumbers())
		}
	}
}

// TestEditsOfStoredColumns: a stage keeps its state as long as its operators store the columns that later steps read.
func TestEditsOfStoredColumns(t *testing.T) {
	t.Parallel()
	const (
		ranked = `"with":{"s":{"source":{"topic":"orders"},"filter":"f == 1","top":{"by":"a","n":2},` +
			`"max_state_bytes":1000000,"select":{"a":"a","x":"b","y":"d + 1"}}},"source":{"query":"s"}`
		merged = `"with":{"s":{"source":{"topic":"orders"},"distinct":{"by":"d","within":"1h"},"select":{"a":"a","d":"d"}}},` +
			`"source":[{"query":"s"},{"topic":"orders"}],"filter":"a == 1","select":{"x":"d"}`
	)
	for _, c := range []struct{ members, old, next, want string }{
		{ranked, `f == 1`, `g == 2`, ""},
		{ranked, `"n":2`, `"n":3`, ""},
		{ranked, `"by":"a"`, `"by":"x"`, "/with/s/top"},
		{ranked, `"by":"a"`, `"by":"-a"`, "/with/s/top"},
		{ranked, `"by":"a"`, `"by":"a","per":"x"`, "/with/s/top"},
		{ranked, `f == 1`, `f == g`, "/with/s/filter"},
		{ranked, `"x":"b"`, `"x":"c"`, ""},
		{ranked, `d + 1`, `d * b`, ""},
		{ranked, `d + 1`, `c * 2`, ""},
		{ranked + `,"select":{"x":"x"}`, `"a","n":2},"max_state_bytes":1000000,"select":{"a"`,
			`"r","n":2},"max_state_bytes":1000000,"select":{"r"`, ""},
		{merged, `a == 1`, `a == 2`, ""},
		{merged, `a == 1`, `d == 1`, "/filter"},
	} {
		old, next := compileStateful(t, c.members, nil), compileStateful(t, strings.Replace(c.members, c.old, c.next, 1), nil)
		if got := strings.Join(Compare(old, next, false).Obstacles(), " "); got != c.want {
			t.Errorf("%s in place of %s: differences %q, want %q", c.next, c.old, got, c.want)
		}
	}
}

// TestStateNumbersOfAnEdit: a query without a list of operators keeps the numbers that its first edit has stored.
func TestStateNumbersOfAnEdit(t *testing.T) {
	t.Parallel()
	const text = `{"name":"q","source":{"topic":"in"},"window":{"tumbling":10},"aggregate":{"n":"count()"}}`
	for _, numbers := range [][]int{{9}, {9, 10}} {
		p, _, problems := Names{Topics: everyTopic{}, StateNumbers: numbers}.Compile(t.Context(), []byte(text))
		if problems != nil {
			t.Fatal(problems)
		}
		if fits := len(numbers) == 1; fits != (p.CheckState() == nil) || fits && p.StatefulNodes()[0].Number != 9 {
			t.Errorf("with %v, the plan has %v: %v", numbers, p.StatefulNodes(), p.CheckState())
		}
	}
}
