package statements

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"leat/codecs"
	"leat/internal/usertext"
	"leat/queries/engine"
	"leat/queries/plan"
	"leat/queries/plan/explain"
	"leat/queries/results/snapshot"
	"leat/queries/spec/sqltable"
	"leat/queries/sql"
	"leat/queries/sql/sqlstate"
)

// analysis has the figures of the SELECT in an EXPLAIN ANALYZE. Any other statement has a nil one, which measures
// nothing.
type analysis struct {
	plan  *plan.Plan                  // the last one that has run; nil if the rows have needed none
	runs  int                         // of plan
	steps map[string]engine.StepTotal // by name, summed over these runs

	planning, waiting, sorting, execution time.Duration
	sorted, rows                          int64
}

// analyze executes EXPLAIN ANALYZE.
func (e *execution) analyze(ctx context.Context, s *sql.Select) error {
	defer func() { e.analysis = nil }()
	for attempt := 1; ; attempt++ {
		a, began := new(analysis), time.Now()
		e.analysis = a
		q, err := e.bindAnswer(ctx, s)
		if err != nil {
			return err
		}
		if q.Subscription != nil || q.Sets != nil {
			return sqlstate.Errorf(sqlstate.FeatureNotSupported, "EXPLAIN ANALYZE of subscribe() or set_config() is not "+
				"supported").WithHint("Write plain EXPLAIN, or select from the view itself.")
		}
		a.planning = time.Since(began) - a.waiting
		a.rows, err = e.rows(ctx, q, func([]codecs.Value) error { return nil })
		a.execution = time.Since(began) - a.planning
		if err != nil && attempt < maxBindings && e.isReplaced(q) {
			continue
		} else if err != nil {
			return err
		}
		return e.sendPlan(a.describe(q))
	}
}

// now reads the clock only if a is not nil.
func (a *analysis) now() (t time.Time) {
	if a != nil {
		t = time.Now()
	}
	return t
}

// waitedSince records a wait for the tables, which began at a result of now.
func (a *analysis) waitedSince(began time.Time) {
	if a != nil {
		a.waiting += time.Since(began)
	}
}

// watch makes a run add its figures. Those of another plan, which has been given up, are dropped.
func (a *analysis) watch(run *snapshot.Run) {
	if a == nil {
		return
	}
	if a.plan != run.Plan {
		a.plan, a.runs, a.steps = run.Plan, 0, map[string]engine.StepTotal{}
	}
	run.Steps = func(totals map[string]engine.StepTotal) {
		a.runs++
		for name, t := range totals {
			sum := a.steps[name]
			a.steps[name] = engine.StepTotal{In: sum.In + t.In, Out: sum.Out + t.Out, Busy: sum.Busy + t.Busy}
		}
	}
}

// finish is output.finish, and measures it.
func (a *analysis) finish(ctx context.Context, out *output) error {
	if a == nil {
		return out.finish(ctx)
	}
	began := time.Now()
	defer func() { a.sorting = time.Since(began) }()
	a.sorted = int64(len(out.sorter.entries))
	return out.finish(ctx)
}

// describe returns the lines of the answer. As in plain EXPLAIN, each step has its inputs below it.
func (a *analysis) describe(q bound) string {
	var b strings.Builder
	depth := 0
	if q.Limit > 0 { // it ends the run, so it gets no more rows than it passes on
		writeStep(&b, depth, fmt.Sprint("limit ", q.Limit), engine.StepTotal{In: a.rows, Out: a.rows})
		depth++
	}
	if q.Order != nil {
		writeStep(&b, depth, "sort", engine.StepTotal{In: a.sorted, Out: a.rows, Busy: a.sorting})
		depth++
	}
	if a.plan == nil {
		fmt.Fprintf(&b, "%s%s\n", strings.Repeat("  ", depth), withoutSteps(q))
	} else {
		a.writeSteps(&b, a.plan.Once().Nodes(), depth)
	}
	if a.runs > 1 {
		fmt.Fprintf(&b, "Runs: %d, whose figures are added up\n", a.runs)
	}
	fmt.Fprintf(&b, "Rows: %s\nPlanning Time: %s\nWaiting Time: %s\nExecution Time: %s\n", usertext.Thousands(a.rows),
		milliseconds(a.planning), milliseconds(a.waiting), milliseconds(a.execution))
	return b.String()
}

// withoutSteps says how a SELECT got its rows without a plan.
func withoutSteps(q bound) string {
	switch {
	case q.Limit == 0:
		return "read nothing, because no row is needed"
	case q.Uses == nil:
		return "compute constants"
	}
	return "look up rows of " + q.tables()[0].Name + " by key"
}

// writeSteps writes the tree of some steps, each of which comes after its inputs. A step that several others read has
// its figures and its inputs only once.
func (a *analysis) writeSteps(b *strings.Builder, steps []explain.Node, depth int) {
	written := map[string]bool{}
	internal := strings.NewReplacer("topic "+sqltable.ViewPrefix, "view ", "topic "+sqltable.NamespacePrefix,
		"namespace ", "\n", " ")
	var write func(s explain.Node, depth int)
	write = func(s explain.Node, depth int) {
		text := internal.Replace(stepLabel(s))
		if written[s.ID] {
			fmt.Fprintf(b, "%s%s  (as above)\n", strings.Repeat("  ", depth), text)
			return
		}
		written[s.ID] = true
		writeStep(b, depth, text, a.steps[s.ID])
		for _, id := range s.Inputs {
			write(steps[slices.IndexFunc(steps, func(other explain.Node) bool { return other.ID == id })], depth+1)
		}
	}
	last := steps[len(steps)-1]
	last.Text = "return the rows" // its own text is about the results of a continuous query
	write(last, depth)
}

// stepLabel returns the text of a step, after a verb if that text has none.
func stepLabel(s explain.Node) string {
	switch s.Kind {
	case "source", "input":
		return "read " + s.Text
	case "filter":
		return "filter " + s.Text
	case "project":
		return "select " + s.Text
	}
	return s.Text
}

func writeStep(b *strings.Builder, depth int, text string, t engine.StepTotal) {
	fmt.Fprintf(b, "%s%s  (%s in, %s out, %s)\n", strings.Repeat("  ", depth), text, usertext.Thousands(t.In),
		usertext.Thousands(t.Out), milliseconds(t.Busy))
}

func milliseconds(d time.Duration) string { return fmt.Sprintf("%.3f ms", d.Seconds()*1000) }
