package definitions

import (
	"context"
	"fmt"
	"slices"

	"leat/queries/adhoc/statements"
	"leat/queries/engine/monitor"
	"leat/queries/source/store"
)

// An object can match its file and still not work, as after a migration. That is a warning and no refusal, so that it
// does not block other changes.

// warnOfMisfits adds a warning for each table, view and query of the files that does not fit its inputs after the
// trial. Unlike the status of a query, this does not depend on whether its job has reached a migration yet.
func (t *trial) warnOfMisfits(ctx context.Context, steps []*step) {
	audience := statements.AudienceOf(t.Guard, t.site.queries)
	for _, s := range steps {
		var reason string
		switch kind := s.identity().kind; {
		case s.file == nil || s.unchecked || t.actionOn(s.identity()) == Create:
		case kind == Table:
			reason = t.site.trial.DryRun.DeclarationProblem(ctx, s.name)
		case kind == Query:
			reason = t.site.trial.DryRun.QueryProblem(ctx, s.name)
		}
		if reason != "" {
			t.warn(audience.Text(fmt.Sprintf("%s %q in %s no longer matches its input: %s", s.kind, s.name, s.file.Path,
				reason)))
		}
	}
}

// actionOn returns what the plan does to an object, "" if nothing.
func (r *run) actionOn(id identity) Action {
	if at, changes := r.changed[id]; changes {
		return r.result.Changes[at].Action
	}
	return ""
}

// warnOfStoppedTables adds a warning for each used table that its source has stopped following.
func (r *run) warnOfStoppedTables() {
	for _, u := range r.sources {
		status, _ := r.config.Sources.Get(u.name) // a deleted source has no tables
		for _, table := range status.Tables {
			if table.State == store.Stopped && slices.Contains(u.topics, table.Topic) {
				r.warn(fmt.Sprintf("source %q has stopped following table %q: %s", u.name, table.Topic, table.Reason))
			}
		}
	}
}

// warnOfQueries adds a warning for each query of the files that does not follow its inputs, or has left out rows.
func (r *run) warnOfQueries(ctx context.Context, cluster *site) {
	audience := statements.AudienceOf(r.Guard, cluster.queries)
	for _, name := range r.defined {
		status, err := cluster.queries.Status.Get(ctx, name)
		if err != nil || audience.Hides(name) { // a dry run has not created it
			continue
		}
		isReplaced := r.actionOn(identity{Query, name}) == Rebuild || slices.Contains(r.result.Rebuilding, name)
		switch stale := status.Stale; {
		case status.State == "failed":
			r.warn(audience.Text(fmt.Sprintf("query %q has failed: %s", name, status.Error)))
			continue
		case status.State == "paused":
			r.warn(fmt.Sprintf("query %q is paused", name))
		case stale != nil && !stale.Delays() && !isReplaced:
			r.warn(audience.Text(fmt.Sprintf("query %q is stale: %s; %s", name, stale.Message, stale.Advice)))
		}
		for _, text := range cluster.queries.Changes.ReplacementWarnings(name) {
			r.warn(audience.Text(fmt.Sprintf("query %q: %s", name, text)))
		}
		if q, err := cluster.queries.SQL.Query(ctx, name); err == nil && status.Rebuild == nil {
			for _, text := range monitor.Messages(monitor.LeftOut(monitor.SubjectOf(q), &status.Rows)) {
				r.warn(text)
			}
		}
	}
}
