package oracle

import (
	"fmt"
	"slices"
	"testing"
)

// defaultOverGraphs is enough for each function to be the first one of a graph, over a stream and over a table.
const defaultOverGraphs = 160

// TestOver holds queries with "over" against the oracle. LEAT_ORACLE_CASES says over how many graphs, LEAT_SEED which
// one is the first.
func TestOver(t *testing.T) {
	t.Parallel()
	want := []string{"a list", "a filter", "groups in its stage", "a reader", "a descending order", "peers in a stream"}
	for _, ofTable := range []bool{false, true} {
		for _, part := range slices.Concat(overFunctions(ofTable), []string{"rows", "range", "groups", "exclude"}) {
			want = append(want, overPart(part, ofTable))
		}
	}
	graphTest{generate: GenerateOverGraph, usual: defaultOverGraphs, withdrawsEvery: 20, parts: overParts, want: want}.run(t)
}

// TestPostponedChanges runs a graph whose job backs off before its last changes, because a percentile has spilled.
func TestPostponedChanges(t *testing.T) {
	t.Parallel()
	if err := checkGraph(t.Context(), GenerateOverGraph(631555171), &graphTally{}); err != nil {
		t.Error(err)
	}
}

func overPart(name string, ofTable bool) string {
	if ofTable {
		return name + " over a table"
	}
	return name + " over a stream"
}

// overParts names the functions, the frames and the other features of "over" in a graph.
func overParts(g *Graph) (parts []string) {
	note := func(name string, has bool) {
		if has {
			parts = append(parts, name)
		}
	}
	for _, s := range g.stages() {
		for _, o := range s.Overs {
			rows := g.lastOutcome().stages[s].rows
			times := slices.CompactFunc(slices.Clone(rows), func(a, b flowRow) bool { return a.t == b.t })
			note("a list", len(s.Overs) > 1)
			note("a filter", o.Filter != nil)
			note("groups in its stage", s.grouped())
			note("a reader", s != g.Root)
			note("a descending order", slices.ContainsFunc(o.By, func(k SortKey) bool { return k.Descending }))
			note("peers in a stream", !o.OfTable && len(times) < len(rows))
			for _, c := range o.Calls {
				parts = append(parts, overPart(c.Fn, o.OfTable))
				note(overPart(c.frame().Unit, o.OfTable), c.hasFrame() && c.Frame != nil)
				note(overPart("exclude", o.OfTable), c.hasFrame() && c.frame().Exclude != "")
			}
		}
	}
	return parts
}

// TestEvaluateOver checks the oracle itself, with results that have been worked out by hand.
func TestEvaluateOver(t *testing.T) {
	t.Parallel()
	sumOver := func(unit string, start, end int64, exclude string) OverCall {
		frame := &Frame{Unit: unit, Start: &start, End: &end, Exclude: exclude}
		return OverCall{Aggregate: Aggregate{Fn: "sum", Arg: field("a")}, Frame: frame}
	}
	for _, c := range []struct {
		call OverCall
		want string
	}{
		{OverCall{Aggregate: Aggregate{Fn: "sum", Arg: field("a")}}, "[1 7 7 15 31]"},
		{sumOver("rows", -1, 0, ""), "[1 3 6 12 24]"},
		{sumOver("range", -1, 0, ""), "[1 7 7 8 16]"},
		{sumOver("range", 1, 2, ""), "[6 8 8 null 16]"},
		{sumOver("groups", -1, 0, "ties"), "[1 3 5 14 24]"},
		{sumOver("groups", 0, 1, "group"), "[6 8 8 16 null]"},
		{OverCall{Aggregate: Aggregate{Fn: "rank"}}, "[1 2 2 4 5]"},
		{OverCall{Aggregate: Aggregate{Fn: "dense_rank"}}, "[1 2 2 3 4]"},
		{OverCall{Aggregate: Aggregate{Fn: "percent_rank"}}, "[0 0.25 0.25 0.75 1]"},
		{OverCall{Aggregate: Aggregate{Fn: "cume_dist"}}, "[0.2 0.6 0.6 0.8 1]"},
		{OverCall{Aggregate: Aggregate{Fn: "ntile", Param: 3}}, "[1 1 2 2 3]"},
		{OverCall{Aggregate: Aggregate{Fn: "lead", Arg: field("a"), Param: 2}, Default: lit(ofInt(0))}, "[4 8 16 0 0]"},
	} {
		c.call.Name = "v"
		o := &Over{OfTable: true, By: []SortKey{{Expr: field("x")}}, Calls: []*OverCall{&c.call}}
		var table flow
		for i, x := range []string{"1", "2", "2", "4", "null"} {
			table.rows = append(table.rows, flowRow{record: parse(fmt.Appendf(nil, `{"x":%s,"a":%d}`, x, 1<<i))})
		}
		var got []string
		for _, r := range (steps{}).over(o, table).rows {
			got = append(got, r.record.member("v").json())
		}
		if fmt.Sprint(got) != c.want {
			t.Errorf("%s gives %v, want %s", o.json(), got, c.want)
		}
	}
}
