package change

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"leat/internal/fault"
	"leat/internal/loss"
	"leat/queries/plan/sourcetable"
	"leat/queries/plan/tablechange"
	"leat/queries/source/store"
	"leat/queries/spec"
	"leat/queries/sql/sqlstate"
	"leat/queries/stored/authz"
)

// DryRun provides the extra operations that are needed to simulate changes. It wraps a Service that writes only to
// in-memory overlays of the documents and topics, and whose queries never run.
type DryRun struct{ service *Service }

// NewDryRun puts s into dry-run mode, in which it changes nothing on Kafka brokers and does not wait for jobs. It has
// to be called before s is used.
func NewDryRun(s *Service) DryRun {
	s.runsNoJobs, s.compiler.planned, s.compiler.brokers.dryRun = true, plannedTables{}, true
	s.rebuilder.runsNoJobs = true
	return DryRun{s}
}

// plannedTables maps topics to the definitions that their source tables would have after the simulated changes. The
// value is nil for a table that would be removed.
type plannedTables map[string]*store.Table

// dryRunTables implements spec.SourceTables.
type dryRunTables struct {
	planned plannedTables
	present spec.SourceTables
}

func (t dryRunTables) SourceTable(name string) (*spec.SourceTable, error) {
	switch table, changes := t.planned[name]; {
	case !changes:
		return t.present.SourceTable(name)
	case table == nil:
		return nil, sqlstate.Errorf(sqlstate.UndefinedTable, "its source no longer follows %q", name)
	default:
		return sourcetable.Describe(name, table), nil
	}
}

// ChangeTables simulates replacing the definitions of a source's tables with those in newTables; a nil value stands for
// a removed table. The real source is unaffected, but the rest of the dry run sees the new definitions. If they would
// break a view or a query, ChangeTables discards them, and the error has the SQLSTATE DependentObjectsStillExist.
func (t DryRun) ChangeTables(ctx context.Context, source string, newTables map[string]*store.Table) error {
	topics, planned := slices.Sorted(maps.Keys(newTables)), t.service.compiler.planned
	before, err := t.brokenDependents(ctx, topics)
	if err != nil {
		return err
	}
	maps.Copy(planned, newTables)
	after, err := t.brokenDependents(ctx, topics)
	for _, dependent := range slices.Sorted(maps.Keys(after)) {
		if before[dependent] == "" && err == nil {
			err = sqlstate.Errorf(sqlstate.DependentObjectsStillExist, "cannot change source %q, because that would break %s",
				source, after[dependent]).WithHint("First change it so that it works with both definitions, or drop it.")
		}
	}
	if err != nil {
		maps.DeleteFunc(planned, func(topic string, _ *store.Table) bool { return slices.Contains(topics, topic) })
	}
	return err
}

// brokenDependents finds the views and queries that read the given topics and do not compile. It returns a map from an
// opaque key, which identifies the view or query across calls, to a description for the user.
func (t DryRun) brokenDependents(ctx context.Context, topics []string) (map[string]string, error) {
	found, all := map[string]string{}, authz.Unrestricted(ctx)
	note := func(kind, name, reason string, access error) {
		found[kind+name] = fmt.Sprintf("%s %q: %s", kind, name, reason)
		if fault.KindOf(access) == fault.Forbidden {
			found[kind+name] = "a " + kind + " that the token does not cover"
		}
	}
	views, err := t.service.compiler.tables.ViewsMentioning(topics...)
	if err != nil {
		return nil, err
	}
	for _, view := range views {
		if compileErr := t.service.compiler.checkView(all, view); compileErr != nil {
			note("view", view, errorMessage(compileErr), t.service.compiler.checkView(ctx, view))
		}
	}
	readers, err := t.service.dependencies.TopicReaders(topics)
	for _, name := range readers {
		q, err := t.service.catalogue.Find(name)
		if err != nil {
			return nil, err
		}
		old, err := t.service.catalogue.Compile(all, newest(q))
		if err != nil { // the query is broken regardless of the simulated table change
			continue
		}
		if reason, err := t.service.compiler.checkSpec(all, newest(q), old); err != nil {
			return nil, err
		} else if reason != "" {
			note("query", name, reason, authz.CheckQuery(ctx, q))
		}
	}
	return found, err
}

// DeclarationProblem says why a table or a non-materialized view could not be read after the changes simulated so far.
// It returns "" if the table or view could be read, or if the check itself fails.
func (t DryRun) DeclarationProblem(ctx context.Context, name string) string {
	err := t.service.compiler.checkView(ctx, name)
	if err == nil || ctx.Err() != nil || fault.Retryable(err) || fault.KindOf(err) == fault.Forbidden {
		return ""
	}
	return errorMessage(err)
}

// QueryProblem describes a real or simulated change of a source table that is incompatible with the named query and
// requires the user to edit the query. It returns "" if there is no such change, or if the query cannot be examined.
func (t DryRun) QueryProblem(ctx context.Context, name string) string {
	q, err := t.service.catalogue.Find(name)
	if err != nil || authz.CheckQuery(ctx, q) != nil || len(newest(q).Tables)+len(newest(q).Reads) == 0 {
		return ""
	}
	old, err := t.service.catalogue.Compile(ctx, newest(q))
	if err != nil {
		return ""
	}
	// The error is safe to ignore: source tables whose definitions cannot be loaded count as unchanged.
	present, _ := old.PresentTables(t.service.compiler.currentTables(ctx))
	change := old.ChangeOfTables(present, false)
	if change.Effect == tablechange.Relabeled {
		return change.String()
	}
	if change.Effect >= tablechange.Converted {
		if obstacle, _ := t.service.compiler.checkSpec(ctx, newest(q), old); obstacle != "" {
			return change.String() + ", and " + obstacle
		}
	}
	return ""
}

// Switch simulates the completion of the named queries' rebuilds: within the dry run, each query switches to its new
// version at once, as if that version had caught up.
func (t DryRun) Switch(ctx context.Context, names []string) error {
	ctx = loss.WithConsent(ctx, false) // the real rebuilder runs outside the caller's request
	list, err := t.service.inDependencyOrder(names)
	for i := 0; i < len(list) && err == nil; i++ {
		q := list[i]
		if _, err = t.service.rebuilder.followWriters(authz.Unrestricted(ctx), q); err == nil {
			q, err = t.service.catalogue.Find(q.Name)
		}
		if err == nil && q.Rebuild != nil {
			err = t.service.rebuilder.replace(ctx, q)
		}
	}
	return err
}
