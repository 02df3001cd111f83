package change

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"leat/internal/fault"
	"leat/internal/howto"
	"leat/queries/catalogue"
	"leat/queries/monitor"
	"leat/queries/plan"
	"leat/queries/plan/tablechange"
	"leat/queries/runner"
	"leat/queries/runner/failure"
	"leat/queries/sink"
	"leat/queries/spec"
)

// A job stops when a table no longer fits its plan, so the query keeps its last result. The node that runs the job then
// does the first of these that is possible:
//
//   - If the change does not affect the rows so far, the query gets the present description of the table and continues
//     with its state, see adopt.go. That holds for columns that it only passes on, for a longer varchar, and for a
//     further label of an enum.
//   - If the spec still has its meaning and nothing is lost by computing the results again, the query is rebuilt.
//   - If the state fits the new type, the query continues with it, and only the further rows get that type.
//   - The status says what the user has to edit.

// tableFollower takes the steps above for the jobs of this node. Only the goroutine of the rebuilder calls it, so this
// node never adapts a query and advances its rebuild at the same time.
type tableFollower struct {
	runs         runner.Runs
	readerGuard  *readerGuard
	startRebuild func(ctx context.Context, q *catalogue.Query) error
	logger       *slog.Logger
	docs         Documents
	catalogue    *catalogue.Catalogue
	compiler     *compiler
}

// blockedMonitor returns the monitor of a version whose job waits on this node because of a change of its tables, or
// nil.
func (tf *tableFollower) blockedMonitor(v *catalogue.Query) *monitor.Monitor {
	if r := tf.runs.Find(v.ID); r != nil && r.Monitor().TablesHaveChanged() {
		return r.Monitor()
	}
	return nil
}

// followTables acts on a change of the tables of a query. changed is true if the catalogue may have another entry now.
func (tf *tableFollower) followTables(ctx context.Context, q *catalogue.Query) (changed bool, err error) {
	advice := "it is being rebuilt, and then continues by itself"
	if v := newest(q); tf.blockedMonitor(v) != nil {
		if advice, err = tf.followChange(ctx, q, v); advice == "" {
			return true, err
		}
	} else if failure.Exists(tf.docs, q.Rebuild) {
		subject := monitor.SubjectOf(q)
		advice = fmt.Sprintf(`its rebuild has failed, and %s says why: correct the %s with %s`,
			howto.ShowQuery.For(q.Name), subject.Definition(), subject.Rebuild())
	} else if v.Shard != q.Shard && tf.runs.Find(v.ID) == nil {
		advice = fmt.Sprintf(`it is being rebuilt on another node, and %s says how that goes`, howto.ShowQuery.For(q.Name))
	}
	for _, v := range q.Jobs() {
		if held := tf.blockedMonitor(v); held != nil {
			held.AdviseOnChange(advice)
		}
	}
	return false, nil
}

// followChange makes version v of a query follow its tables, or returns what the user has to do.
func (tf *tableFollower) followChange(ctx context.Context, q, v *catalogue.Query) (advice string, err error) {
	old, err := tf.catalogue.Compile(ctx, v)
	if err != nil {
		return "", err
	}
	present, err := old.PresentTables(tf.compiler.currentTables(ctx))
	if err != nil {
		return "", err
	}
	change := old.ChangeOfTables(present, false)
	obstacle, subject := "it names that value", monitor.SubjectOf(q)
	switch {
	case change.Effect == tablechange.Unaffected: // it has been undone
		return "", nil
	case change.MixesLabels:
		return fmt.Sprintf("it reads old records too, which keep their label, so name both labels in the %s with %s",
			subject.Definition(), subject.Rebuild()), nil
	case change.Effect != tablechange.Relabeled:
		if obstacle, err = tf.followColumns(ctx, q, old, present, change); obstacle == "" {
			return "", err
		}
	}
	return fmt.Sprintf("undo that change, or adapt the %s with %s; the query does not follow by itself, because %s",
		subject.Definition(), subject.Rebuild(), obstacle), nil
}

// followColumns makes the newest version of a query follow a change of columns or keys, or returns the reason why it
// cannot. old is its plan.
func (tf *tableFollower) followColumns(
	ctx context.Context, q *catalogue.Query, old *plan.Plan, present spec.PinnedTables, change tablechange.Change,
) (obstacle string, err error) {
	v := newest(q)
	dependents, err := tf.catalogue.Dependents(q.Name)
	if err != nil {
		return "", err
	}
	needsTypes := dependents != nil || slices.ContainsFunc(v.Sinks, func(s sink.Sink) bool { return s.HasTypes() })
	mayAdopt := !(change.Retypes && needsTypes) &&
		(change.Effect <= tablechange.Retyped || change.Effect == tablechange.Converted && old.IsStateless())
	var refusal error
	if mayAdopt && !change.Rewrites {
		if refusal = tf.adoptTables(ctx, q, old, present); !isRefusal(refusal) {
			return "", refusal
		}
	}
	if obstacle, err = tf.compiler.checkSpec(ctx, v, old); obstacle == "" && err == nil {
		obstacle, err = tf.rebuildForChange(ctx, q, change, dependents)
	} else if change.Effect == tablechange.Converted {
		mayAdopt = false
	}
	if obstacle != "" && mayAdopt && change.Rewrites {
		if refusal = tf.adoptTables(ctx, q, old, present); !isRefusal(refusal) {
			return "", refusal
		}
	}
	if obstacle != "" && refusal != nil && !strings.Contains(obstacle, whyNotAdopted(refusal)) {
		obstacle = whyNotAdopted(refusal) + ", and " + obstacle
	}
	return obstacle, err
}

// rebuildForChange rebuilds a query whose spec fits the present tables, or returns the reason why that may do harm.
func (tf *tableFollower) rebuildForChange(
	ctx context.Context, q *catalogue.Query, change tablechange.Change, dependents []*catalogue.Query,
) (obstacle string, err error) {
	if change.Converts && dependents != nil {
		return fmt.Sprintf("query %q reads its results, and may need the former type", dependents[0].Name), nil
	}
	for _, one := range append([]*catalogue.Query{newest(q)}, dependents...) {
		if loss := lossByRebuild(one, change); loss != "" {
			return fmt.Sprintf("query %q would have to be rebuilt, and %s", one.Name, loss), nil
		}
	}
	if err = tf.startRebuild(ctx, q); isRefusal(err) { // such as a schema that the topic of the sink does not accept
		return err.Error(), nil
	}
	if err == nil {
		tf.logger.Info("queries: a query is rebuilt", "query", q.Name, "reason", change.String())
	}
	return "", err
}

// isRefusal reports whether an error says that a spec cannot be used, so that another attempt would not help.
func isRefusal(err error) bool {
	f := fault.As(err)
	return f != nil && (f.Kind == fault.Invalid || f.Kind == fault.Unprocessable || f.Code == codeHasReaders)
}

// lossByRebuild returns the reason why a rebuild may not lead to the results that a version would have had, or "".
func lossByRebuild(v *catalogue.Query, change tablechange.Change) string {
	if v.Parsed == nil {
		return "" // it does not run
	}
	for _, s := range v.Parsed.Topics() {
		if s.Table == nil || s.Described == nil && (s.Writer == nil || s.Writer.Sources == nil) {
			return "it reads records that may be gone by now"
		}
	}
	if v.Parsed.Sink != nil && !v.Sweeps() {
		return "its sink would get all rows a second time"
	}
	if change.Retypes && slices.ContainsFunc(v.Sinks, func(s sink.Sink) bool { return s.Parquet }) {
		return `the files of its sink have the former type, so the sink needs another "path"`
	}
	return ""
}
