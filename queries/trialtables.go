package queries

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"leat/internal/fault"
	"leat/queries/plan/sourcetable"
	"leat/queries/plan/tablechange"
	"leat/queries/source/store"
	"leat/queries/spec"
	"leat/queries/sql/sqlstate"
)

// plannedTables has the tables of sources as they will be, by their topics. A table that is removed is nil.
type plannedTables map[string]*store.Table

// tablesOfTrial implements spec.SourceTables.
type tablesOfTrial struct {
	planned plannedTables
	present spec.SourceTables
}

func (t tablesOfTrial) SourceTable(name string) (*spec.SourceTable, error) {
	switch table, changes := t.planned[name]; {
	case !changes:
		return t.present.SourceTable(name)
	case table == nil:
		return nil, sqlstate.Errorf(sqlstate.UndefinedTable, "its source no longer follows %q", name)
	default:
		return sourcetable.Describe(name, table), nil
	}
}

// ChangeTables gives the existing tables of a source other columns, or removes those that are nil. If that would break
// a view or a query, it changes nothing, and the error has the state DependentObjectsStillExist.
func (t Trial) ChangeTables(ctx context.Context, source string, next map[string]*store.Table) error {
	topics, planned := slices.Sorted(maps.Keys(next)), t.compiler.planned
	before, err := t.misfits(ctx, topics)
	if err != nil {
		return err
	}
	maps.Copy(planned, next)
	after, err := t.misfits(ctx, topics)
	for _, dependent := range slices.Sorted(maps.Keys(after)) {
		if before[dependent] == "" && err == nil {
			err = sqlstate.Errorf(sqlstate.DependentObjectsStillExist, "cannot change source %q, because that would break %s",
				source, after[dependent]).WithHint("First change it so that it fits both definitions, or drop it.")
		}
	}
	if err != nil {
		maps.DeleteFunc(planned, func(topic string, _ *store.Table) bool { return slices.Contains(topics, topic) })
	}
	return err
}

// misfits describes the views and queries over some topics that do not work. Its keys are only for comparing results.
func (t Trial) misfits(ctx context.Context, topics []string) (map[string]string, error) {
	found, all := map[string]string{}, withoutAccess(ctx)
	note := func(kind, name, reason string, access error) {
		found[kind+name] = fmt.Sprintf("%s %q: %s", kind, name, reason)
		if fault.KindOf(access) == fault.Forbidden {
			found[kind+name] = "a " + kind + " that the token does not cover"
		}
	}
	views, err := t.tables.ViewsMentioning(topics...)
	if err != nil {
		return nil, err
	}
	for _, view := range views {
		if misfit := t.compiler.checkView(all, view); misfit != nil {
			note("view", view, reasonOf(misfit), t.compiler.checkView(ctx, view))
		}
	}
	readers, err := t.TopicReaders(topics)
	for _, name := range readers {
		q, err := t.catalogue.Find(name)
		if err != nil {
			return nil, err
		}
		old, err := t.catalogue.Compile(all, newest(q))
		if err != nil { // it does not run now either
			continue
		}
		if reason, err := t.compiler.checkSpec(all, newest(q), old); err != nil {
			return nil, err
		} else if reason != "" {
			note("query", name, reason, checkAccess(ctx, name, touched(q)))
		}
	}
	return found, err
}

// DeclarationMisfit says why a table or a plain view cannot be read. It returns "" if it can, or if that is unknown.
func (t Trial) DeclarationMisfit(ctx context.Context, name string) string {
	err := t.compiler.checkView(ctx, name)
	if err == nil || ctx.Err() != nil || fault.Retryable(err) || fault.KindOf(err) == fault.Forbidden {
		return ""
	}
	return reasonOf(err)
}

// QueryMisfit describes the migration because of which the spec of a query has to be edited. It returns "" if there is
// none, or if the query cannot be examined.
func (t Trial) QueryMisfit(ctx context.Context, name string) string {
	q, err := t.Query(ctx, name)
	if err != nil || len(newest(q).Tables)+len(newest(q).Reads) == 0 {
		return ""
	}
	old, err := t.catalogue.Compile(ctx, newest(q))
	if err != nil {
		return ""
	}
	present, _ := old.PresentTables(t.compiler.presentTables(ctx)) // after an error there is nothing to compare
	change := old.ChangeOfTables(present, false)
	if change.Effect == tablechange.Relabeled {
		return change.String()
	}
	if change.Effect >= tablechange.Converted {
		if obstacle, _ := t.compiler.checkSpec(ctx, newest(q), old); obstacle != "" {
			return change.String() + ", and " + obstacle
		}
	}
	return ""
}
