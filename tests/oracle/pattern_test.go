package oracle

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"leat/internal/testenv"
)

// TestPatterns holds queries with "pattern" against the oracle. LEAT_ORACLE_CASES says over how many graphs, LEAT_SEED
// which one is the first.
func TestPatterns(t *testing.T) {
	t.Parallel()
	want := []string{"a join", "a stage before", "a reader", "lag", "a condition on values", "an optional step",
		"a repeating last step", "a row that fails", "a cleared alarm", "an expired alarm"}
	graphTest{generate: GeneratePatternGraph, usual: defaultCases / 2, withdrawsEvery: 50, parts: patternParts,
		want: want}.run(t)
}

func patternStage(g *Graph) *Stage {
	stages := g.stages()
	return stages[slices.IndexFunc(stages, func(s *Stage) bool { return s.Pattern != nil })]
}

// patternParts names the features of the pattern in a graph.
func patternParts(g *Graph) (parts []string) {
	note := func(name string, has bool) {
		if has {
			parts = append(parts, name)
		}
	}
	s, outcome := patternStage(g), g.lastOutcome()
	note("a join", s.Join != nil)
	note("a stage before", s.Inputs[0].Stage != nil)
	note("a reader", s != g.Root)
	note("lag", s.Lag != nil)
	note("a row that fails", slices.ContainsFunc(outcome.Dead, func(l Letter) bool { return l.Operator == "pattern" }))
	for i, step := range s.Pattern.Steps {
		note("a condition on values", s.Pattern.readsValues(step.When))
		note("an optional step", step.Rows == 0)
		note("a repeating last step", step.Repeats && i == len(s.Pattern.Steps)-1)
	}
	for _, r := range outcome.stages[s].rows {
		note("a cleared alarm", r.record.member("state").s == "cleared")
		note("an expired alarm", r.record.member("state").s == "expired")
	}
	return parts
}

// TestEditsOfPatterns edits "when", "within", "for" and "clear" between two rounds of records, while nodes are killed.
// Attempts and alarms have to continue under the new conditions.
func TestEditsOfPatterns(t *testing.T) {
	t.Parallel()
	var tally editTally
	cases := eachSeedInBubble(t, uint64(testenv.Count(8, defaultCases/4)), func(t *testing.T, seed uint64) error {
		r := &graphEditRun{random: newGenerator(seed, 76, leaves{}), tally: &tally}
		hasWindows := func(s *Stage) bool { return s.Window > 0 && !s.Running } // the edit would make the open ones null
		for r.g == nil || r.g.UntilEnd || r.g.isTimed() || slices.ContainsFunc(r.g.stages(), hasWindows) {
			r.g = GeneratePatternGraph(r.random.Uint64N(1 << 30))
		}
		r.c = &Case{Seed: r.g.Seed, Query: &Query{}, Topics: r.g.Topics, Logs: r.g.Logs}
		r.fed = make([]int, len(r.g.Logs))
		r.node = startBubbleNode(t, r.c, &tally)
		defer r.node.close()
		if err := r.runWithEditOfPattern(); err != nil {
			return fmt.Errorf("%w\n%s\n%s", err, strings.Join(r.steps, "\n"), r.g)
		}
		return nil
	})
	tally.check(t, cases, []string{"kills", "other rows than without the edit"})
}

func (r *graphEditRun) runWithEditOfPattern() error {
	rowsAt := func(end int64) []string { return byValue(slices.Concat(r.g.Evaluate(end).Rows...)) }
	round := func(end int64) error {
		want := rowsAt(end)
		if err := r.feed(r.g.logsUntil(end), 1); err != nil {
			return err
		}
		return r.node.await(func() error { return r.compare(want) })
	}
	first, last, s := r.g.Rounds[0], r.g.Rounds[1], patternStage(r.g)
	if err := errors.Join(r.begin(), round(first)); err != nil {
		return fmt.Errorf("before the edit: %w", err)
	}
	unedited := rowsAt(last)
	s.Pattern = r.random.editPattern(s.Pattern, r.g.Evaluate(first).stages[s].watermark)
	r.g.outcomes, r.g.unlimited = nil, true
	if _, err := r.put(changeCall{state: "keep"}); mixesSpecs(err) {
		return nil
	} else if err != nil {
		return err
	}
	if !slices.Equal(unedited, rowsAt(last)) {
		r.tally.add("other rows than without the edit")
	}
	r.node.runFor(time.Minute) // so that the old version reads no further record
	return round(last)
}

// mixesSpecs reports whether an edit of a pattern was refused because waiting rows lack a field that it tests, or
// because a later step would combine the matches of both specs.
func mixesSpecs(err error) bool {
	reasons := []string{
		"which the waiting rows lack", "tests a value that is null", "the filter of a side of a join",
		"would give partial windows", "changes which rows precede a row", "computes a field from a value that is null",
	}
	return errors.Is(err, errIncompatible) &&
		slices.ContainsFunc(reasons, func(reason string) bool { return strings.Contains(err.Error(), reason) })
}

// TestEvaluatePatterns checks the oracle itself, with results that have been worked out from the manual.
func TestEvaluatePatterns(t *testing.T) {
	t.Parallel()
	x := func(operator string, n int64) *Expr { return op(operator, field("x"), lit(ofInt(n))) }
	since := []Aggregate{{Name: "since", Fn: "first", Arg: field("t")}}
	for _, c := range []struct {
		name    string
		pattern Pattern
		rows    string // t:x
		want    string // event time:since, and the state
	}{
		{"a match spans less than within", Pattern{Within: 10, Steps: []*PatternStep{
			{When: x("==", 0), Rows: 3, Repeats: true, Values: since}, {When: x("==", 1), Rows: 1},
		}}, "0:0 5:0 6:0 8:0 10:1 11:0 12:0 13:0 14:2 15:1", "10:5"},
		{"a repeating last step", Pattern{Within: 10, Steps: []*PatternStep{
			{When: x("==", 0), Rows: 2, Repeats: true, Values: since},
		}}, "0:0 1:0 2:0 3:1 4:0 5:0 14:0", "3:0 14:4"},
		{"a match waits for an earlier attempt", Pattern{Within: 10, Steps: []*PatternStep{
			{Rows: 1, Values: since}, {When: op(">", field("x"), field("since")), Rows: 1, Repeats: true},
			{When: x("==", 1), Rows: 1},
		}}, "0:5 1:5 2:5 3:1", "10:1"},
		{"absence", Pattern{For: 15, Steps: []*PatternStep{
			{When: x("==", 0), Rows: 1, Values: since}, {When: x("!=", 1), Repeats: true},
		}}, "0:0 14:1 20:0 21:2 35:1", "35:20"},
		{"alarms", Pattern{Within: 60, For: 5, Clear: x("<", 80), Steps: []*PatternStep{
			{When: x(">", 90), Rows: 1, Repeats: true, Values: since},
		}}, "0:95 2:85 3:92 6:97 9:85 10:99 12:70 20:95 30:85", "8:3firing 12:3cleared 25:20firing 90:20expired"},
	} {
		in := flow{watermark: ended}
		for text := range strings.FieldsSeq(c.rows) {
			at, x, _ := strings.Cut(text, ":")
			record := parse(fmt.Appendf(nil, `{"t":%s,"x":%s}`, at, x))
			in.rows = append(in.rows, flowRow{record: record, t: record.member("t").i, watermark: unmoved})
		}
		var got []string
		for _, r := range (steps{s: &Stage{Pattern: &c.pattern}}).pattern(in).rows {
			got = append(got, fmt.Sprintf("%d:%d%s", r.t, r.record.member("since").i, r.record.member("state").s))
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: got %v, want %s", c.name, got, c.want)
		}
	}
}
