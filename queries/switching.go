package queries

import (
	"context"
	"fmt"
	"slices"
	"time"

	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/catalogue"
	"leat/queries/spec"
	"leat/queries/sql/sqlstate"
)

// Rebuilding returns those of some queries that have yet to switch to a new version, each after those that it reads. A
// query that is paused or has been deleted does not count. If a rebuild has failed, the error has the state
// ObjectNotInPrerequisiteState.
func (r *redefiner) Rebuilding(names []string) (pending []string, _ error) {
	list, err := r.inOrder(names)
	if err != nil {
		return nil, err
	}
	// A writer is looked at before its readers, so a switch in between is seen in one of them.
	for _, q := range list {
		if q, err = r.catalogue.Find(q.Name); fault.KindOf(err) == fault.NotFound || err == nil && q.Paused {
			continue
		} else if err != nil {
			return nil, err
		}
		outdated, err := r.catalogue.Outdated(newest(q))
		if err != nil {
			return nil, err
		}
		follows := outdated != "" ||
			slices.ContainsFunc(q.WriterNames(), func(writer string) bool { return slices.Contains(pending, writer) })
		if q.Rebuild != nil && !follows {
			if s, err := r.status(q.Rebuild, false); err == nil && s.State == stateFailed {
				return nil, errRebuildFailed(q.Name, s.Error)
			}
		}
		if follows || r.editor.rebuildOf(q) != nil {
			pending = append(pending, q.Name)
		}
	}
	return pending, nil
}

// inOrder returns those of some queries that exist, each after those that it reads.
func (r *redefiner) inOrder(names []string) ([]*catalogue.Query, error) {
	wanted := map[string]bool{}
	for _, name := range names {
		wanted[name] = true
	}
	list, err := r.catalogue.WithDependents(names)
	return slices.DeleteFunc(list, func(q *catalogue.Query) bool { return !wanted[q.Name] }), err
}

// IsSettled reports whether a query runs with the present definitions of itself and of all that it reads directly.
func (r *redefiner) IsSettled(q *catalogue.Query) bool {
	writer, err := r.catalogue.Outdated(q)
	return err == nil && writer == "" && q.Rebuild == nil && r.compiler.tables.Outdated(q) == ""
}

func errRebuildFailed(name, cause string) error {
	return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState, "the rebuild of materialized view %q has failed: %s",
		name, cause).WithHint("The view keeps running with its earlier definition. Remove the cause and repeat the " +
		"change, or go back to the earlier definition.")
}

// AwaitSwitch waits until fewer of some queries are Rebuilding, and returns the remaining ones. If ctx ends first, it
// returns them all, without an error.
func (r *redefiner) AwaitSwitch(ctx context.Context, names []string) (pending []string, err error) {
	const failureCheck = 50 * time.Millisecond // neither a failure nor the end of the old logs changes the catalogue
	if err := r.compiler.topics.Barrier(ctx, bus.MetaShard); err != nil && ctx.Err() == nil {
		return nil, err
	}
	for {
		changed := r.catalogue.Changed()
		if pending, err = r.Rebuilding(names); err != nil || len(pending) < len(names) || len(names) == 0 {
			return pending, err
		}
		select {
		case <-changed:
		case <-r.editor.clock.After(failureCheck + time.Duration(len(names))*time.Millisecond):
		case <-ctx.Done():
			return pending, nil
		}
	}
}

// BrokenViews returns a warning for each view that mentions a query, and does not work with the newest version of that
// query or without it. It leaves out the names that the caller may not read.
func (r *redefiner) BrokenViews(ctx context.Context, query string) (warnings spec.Warnings) {
	views, _ := r.compiler.tables.ViewsMentioning(query) // the change has been made, so an error is no reason to fail
	if views == nil {
		return nil
	}
	future := r.compiler.forecast()
	if q, err := r.catalogue.Find(query); err == nil && future.switchTo(ctx, q, newest(q).Version) != nil {
		return nil
	}
	for _, d := range views {
		misfit := future.checkView(withoutAccess(ctx), d.Name)
		if misfit == nil || fault.Retryable(misfit) || ctx.Err() != nil {
			continue
		}
		text := fmt.Sprintf("view %q no longer works: %s; replace it or drop it", d.Name, reasonOf(misfit))
		if fault.KindOf(future.checkView(ctx, d.Name)) == fault.Forbidden {
			text = "a view that the token does not cover no longer works"
		}
		if !slices.Contains(warnings, text) {
			warnings = append(warnings, text)
		}
	}
	return warnings
}

// addDefinitions adds what the status says about the definitions and the name of the current version of a query.
func (sr *statusReader) addDefinitions(s *Status, q *catalogue.Query) {
	s.Outdated = sr.env.outdated(q)
	if s.Outdated == "" && s.Rebuild != nil && s.Rebuild.State == stateFailed && q.SQL != nil {
		s.Outdated = fmt.Sprintf(`view %q is outdated, because its rebuild has failed; "rebuild" in its status has the error`,
			q.Name)
	}
	if topic, exists := sr.topics.Topic(q.Name); exists && !topic.Internal {
		s.NameWarning = q.NameWarning(topic)
	}
	for _, text := range []string{s.Outdated, s.NameWarning} {
		if text != "" {
			s.Warnings = append(slices.Clip(s.Warnings), text)
		}
	}
}
