package change

import (
	"context"
	"slices"
	"time"

	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/manage/internal/runner"
	"leat/queries/sql/sqlstate"
	"leat/queries/stored/catalogue"
)

// Rebuilding returns the named queries that have not yet switched to their new version, in dependency order. It ignores
// deleted queries, and those that wait to be resumed. If a rebuild has failed, the error has the SQLSTATE
// ObjectNotInPrerequisiteState.
func (s *Service) Rebuilding(names []string) (pending []string, _ error) {
	list, err := s.inDependencyOrder(names)
	if err != nil {
		return nil, err
	}
	// Check the queries in dependency order, to avoid a race. If an upstream query switches to its new version during the
	// loop, either it or its downstream query is still reported as pending.
	for _, q := range list {
		if q, err = s.catalogue.Find(q.Name); fault.KindOf(err) == fault.NotFound || err == nil && awaitsResume(q) {
			continue
		} else if err != nil {
			return nil, err
		}
		outdated, err := s.catalogue.Outdated(newest(q))
		if err != nil {
			return nil, err
		}
		follows := outdated != "" || newest(q).Truncated != nil ||
			slices.ContainsFunc(q.WriterNames(), func(writer string) bool { return slices.Contains(pending, writer) })
		if cause := s.failureOf(q.Rebuild); cause != "" && !follows {
			return nil, errRebuildFailed(q.Name, cause)
		}
		if follows || s.rebuildOf(q) != nil {
			pending = append(pending, q.Name)
		}
	}
	return pending, nil
}

// awaitsResume reports whether q is paused, and has no replacement that runs during the pause.
func awaitsResume(q *catalogue.Query) bool {
	return q.Paused && (q.Rebuild == nil || !q.Rebuild.RunsWhilePaused())
}

// Refusal returns the Conflict "rows_lost" if the replacement of one of the named queries has been refused. It quotes
// that spec, so it is only for the caller who has just changed these queries.
func (s *Service) Refusal(names []string) error {
	for _, name := range names {
		if q, err := s.catalogue.Find(name); err == nil && q.RefusalError() != nil {
			return q.RefusalError()
		}
	}
	return nil
}

// WithWriters returns name, followed by the names of all queries that the named query reads, directly or indirectly.
func (s *Service) WithWriters(name string) []string {
	names := []string{name}
	for i := 0; i < len(names); i++ {
		q, err := s.catalogue.Find(names[i])
		if err != nil { // the query has been deleted, so there is no rebuild to wait for
			continue
		}
		for _, writer := range q.WriterNames() {
			if !slices.Contains(names, writer) {
				names = append(names, writer)
			}
		}
	}
	return names
}

// inDependencyOrder returns the named queries, each after the queries that it reads. It skips unknown names.
func (s *Service) inDependencyOrder(names []string) ([]*catalogue.Query, error) {
	wanted := map[string]bool{}
	for _, name := range names {
		wanted[name] = true
	}
	list, err := s.catalogue.WithDependents(names)
	return slices.DeleteFunc(list, func(q *catalogue.Query) bool { return !wanted[q.Name] }), err
}

// Unsettled returns the names of the queries that are being rebuilt, or that still run with an outdated definition. The
// set also includes all queries, views and tables that these queries depend on.
func (s *Service) Unsettled() (map[string]bool, error) {
	all, err := s.catalogue.All()
	byName, names := map[string]*catalogue.Query{}, map[string]bool{}
	for _, q := range all {
		byName[q.Name] = q
	}
	var add func(q *catalogue.Query)
	add = func(q *catalogue.Query) {
		if q == nil {
			return
		}
		delete(byName, q.Name)
		names[q.Name] = true
		if pins := newest(q).SQL; pins != nil {
			for _, d := range pins.Tables {
				names[d.Name] = true
			}
		}
		for _, writer := range q.WriterNames() {
			add(byName[writer])
		}
	}
	for _, q := range all {
		if !s.isSettled(q) {
			add(byName[q.Name])
		}
	}
	return names, err
}

// isSettled reports whether q is up to date: it is not being rebuilt, and none of its direct inputs has been redefined,
// rebuilt or truncated since q was planned.
func (s *Service) isSettled(q *catalogue.Query) bool {
	writer, err := s.catalogue.Outdated(q)
	return err == nil && writer == "" && q.Rebuild == nil && q.Refusal == nil && q.Truncated == nil &&
		s.compiler.tables.Outdated(q) == ""
}

func errRebuildFailed(name, cause string) error {
	return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState, "the rebuild of materialized view %q has failed: %s",
		name, cause).WithHint("The view keeps running with its earlier definition. Remove the cause and repeat the " +
		"change, or go back to the earlier definition.")
}

// AwaitSwitch waits until at least one of the named queries is no longer waiting to switch to a new version (see
// Rebuilding). It returns the queries that are still pending. If ctx ends first, it returns all of them, and no error.
func (s *Service) AwaitSwitch(ctx context.Context, names []string) (pending []string, err error) {
	// Poll, because the catalogue does not change when a rebuild fails or when the old version's logs are closed.
	const failureCheck = 50 * time.Millisecond
	if err := s.topics.Barrier(ctx, bus.MetaShard); err != nil && ctx.Err() == nil {
		return nil, err
	}
	for {
		changed := s.catalogue.Changed()
		if pending, err = s.Rebuilding(names); err != nil || len(pending) < len(names) || len(names) == 0 {
			return pending, err
		}
		select {
		case <-changed:
		case <-s.clock.After(failureCheck + time.Duration(len(names))*time.Millisecond):
		case <-ctx.Done():
			return pending, nil
		}
	}
}

// failureOf returns the error of the job of a new version, or "" if it has not failed. v may be nil. A replacement that
// misses deleted records does not count, because it is about to be refused.
func (s *Service) failureOf(v *catalogue.Query) string {
	if v == nil {
		return ""
	}
	if st, err := s.statuses.StatusOf(v, false); err == nil && st.State == runner.StateFailed &&
		!s.awaitsRefusal(v) {
		return st.Error
	}
	return ""
}
