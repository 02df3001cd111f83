package change

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"leat/internal/fault"
	"leat/internal/howto"
	"leat/queries/engine/monitor"
	"leat/queries/plan"
	"leat/queries/plan/tablechange"
	"leat/queries/sink"
	"leat/queries/spec"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/storedfailure"
)

// When a source table changes so that it no longer matches the plan of a job, the job stops, and the query keeps its
// last result. The node that runs the job then takes the first of these actions that applies:
//
//   - If the change does not affect existing rows, the query adopts the new table definition and keeps its state; see
//     adopt.go. Examples are a longer varchar, a new enum label, and a change of a column that the query only copies.
//   - If the spec still has the same meaning and recomputing the results loses no rows, the query is rebuilt.
//   - If a column's type has changed and the query's state is compatible with the new type, the query keeps its state.
//     Only later rows get the new type.
//   - Otherwise the query's status tells the user what to edit.

// blockedMonitor returns the monitor of version v if its job is blocked on this node by a table change. Otherwise it
// returns nil.
func (rb *rebuilder) blockedMonitor(v *catalogue.Query) *monitor.Monitor {
	if r := rb.runner.Find(v.ID); r != nil && r.Monitor().TablesHaveChanged() {
		return r.Monitor()
	}
	return nil
}

// followTables adapts q if a schema change in a source table has blocked its job. If q cannot be adapted, followTables
// adds advice for the user to the query's status. It reports whether q's catalogue entry may have been updated.
func (rb *rebuilder) followTables(ctx context.Context, q *catalogue.Query) (changed bool, err error) {
	advice := "it is being rebuilt, and then continues by itself"
	if v := newest(q); rb.blockedMonitor(v) != nil {
		if advice, err = rb.followChange(ctx, q, v); advice == "" {
			return true, err
		}
	} else if storedfailure.Exists(rb.docs, q.Rebuild) {
		subject := monitor.SubjectOf(q)
		advice = fmt.Sprintf(`its rebuild has failed, and %s says why: correct the %s with %s`,
			howto.ShowQuery.For(q.Name), subject.Definition(), subject.Recompute())
	} else if v.Shard != q.Shard && rb.runner.Find(v.ID) == nil {
		advice = fmt.Sprintf(`it is being rebuilt on another node, and %s shows the progress`, howto.ShowQuery.For(q.Name))
	}
	for _, v := range q.Jobs() {
		if held := rb.blockedMonitor(v); held != nil {
			held.AdviseOnChange(advice)
		}
	}
	return false, nil
}

// followChange adapts version v of q to its changed tables. If it cannot, it returns advice for the user.
func (rb *rebuilder) followChange(ctx context.Context, q, v *catalogue.Query) (advice string, err error) {
	old, err := rb.catalogue.Compile(ctx, v)
	if err != nil {
		return "", err
	}
	present, err := old.PresentTables(rb.compiler.currentTables(ctx))
	if err != nil {
		return "", err
	}
	change := old.ChangeOfTables(present, false)
	obstacle, subject := "it names that value", monitor.SubjectOf(q)
	switch {
	case change.Effect == tablechange.Unaffected: // the table change has been undone
		return "", nil
	case change.Effect == tablechange.Interrupted:
		return fmt.Sprintf("it reads each change, so its results would be incomplete: to accept that, use %s",
			subject.Recompute()), nil
	case change.MixesLabels:
		return fmt.Sprintf("it reads old records too, which keep their label, so name both labels in the %s with %s",
			subject.Definition(), subject.Recompute()), nil
	case change.Effect != tablechange.Relabeled:
		if obstacle, err = rb.followColumns(ctx, q, old, present, change); obstacle == "" {
			return "", err
		}
	}
	return fmt.Sprintf("undo that change, or adapt the %s with %s; the query does not adapt automatically, because %s",
		subject.Definition(), subject.Recompute(), obstacle), nil
}

// followColumns adapts the newest version of q to changed columns or keys, or returns the reason why it cannot. old is
// the plan of that version.
func (rb *rebuilder) followColumns(
	ctx context.Context, q *catalogue.Query, old *plan.Plan, present spec.PinnedTables, change tablechange.Change,
) (obstacle string, err error) {
	v := newest(q)
	dependents, err := rb.catalogue.Dependents(q.Name)
	if err != nil {
		return "", err
	}
	needsTypes := dependents != nil || slices.ContainsFunc(v.Sinks, func(s sink.Sink) bool { return s.HasTypes() })
	mayAdopt := !(change.Retypes && needsTypes) &&
		(change.Effect <= tablechange.Retyped || change.Effect == tablechange.Converted && old.IsStateless())
	var refusal error
	if mayAdopt && !change.Rewrites {
		if refusal = rb.adoptTables(ctx, q, old, present); !isRefusal(refusal) {
			return "", refusal
		}
	}
	if obstacle, err = rb.compiler.checkSpec(ctx, v, old); obstacle == "" && err == nil {
		obstacle, err = rb.rebuildForChange(ctx, q, change, dependents)
	} else if change.Effect == tablechange.Converted {
		mayAdopt = false
	}
	if obstacle != "" && mayAdopt && change.Rewrites {
		if refusal = rb.adoptTables(ctx, q, old, present); !isRefusal(refusal) {
			return "", refusal
		}
	}
	if obstacle != "" && refusal != nil && !strings.Contains(obstacle, whyNotAdopted(refusal)) {
		obstacle = whyNotAdopted(refusal) + ", and " + obstacle
	}
	return obstacle, err
}

// rebuildForChange starts a rebuild of q, whose spec must be compatible with the current table schemas. If a rebuild is
// rejected, or might lose or duplicate rows or break a downstream query, it returns the reason instead.
func (rb *rebuilder) rebuildForChange(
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
	// A rebuild can be refused, for example because the sink's topic rejects the new schema.
	if err = rb.startRebuild(ctx, q); isRefusal(err) {
		return err.Error(), nil
	}
	if err == nil {
		rb.node.Logger.Info("queries: a query is rebuilt", "query", q.Name, "reason", change.String())
	}
	return "", err
}

// isRefusal reports whether err rejects a spec permanently, so that a retry would not help.
func isRefusal(err error) bool {
	f := fault.As(err)
	return f != nil && (f.Kind == fault.Invalid || f.Kind == fault.Unprocessable || f.Code == codeHasReaders)
}

// lossByRebuild returns the reason why rebuilding version v might lose or duplicate rows, or "".
func lossByRebuild(v *catalogue.Query, change tablechange.Change) string {
	if v.Parsed == nil {
		return "" // a version whose spec cannot be parsed does not run, so it has nothing to lose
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
