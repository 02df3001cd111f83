package definitions

import (
	"context"
	"fmt"
	"slices"

	"leat/internal/howto"
	"leat/internal/loss"
	"leat/queries/manage/status"
)

// This file checks what a run does to the rows of the queries that have no file: a new query may repeat them in their
// sink, and pruning deletes them.

// checkSuccessors refuses the new queries that would append rows to a sink which has got them from an orphan.
func (r *run) checkSuccessors(ctx context.Context, cluster *site, orphans, created []*candidate) (problems []Problem) {
	for _, to := range created {
		for _, from := range orphans {
			n := renaming{from, to}
			isRenamed := func(other renaming) bool { return other.from == from || other.to == to }
			if !n.resends() || slices.ContainsFunc(r.renames, isRenamed) {
				continue
			}
			remedy := "to rename a query, use " + howto.Prune + ", and change it only in a later run"
			switch {
			case r.Prune && !cluster.hasResults(ctx, from.Name):
				continue
			case !r.Prune && !n.resendsToAddress(): // both run, and each has its own webhook
				continue
			case !r.Prune:
				remedy += fmt.Sprintf("; to run both, add a file for query %q", from.Name)
			case !r.FromNow && n.resendsToAddress():
				remedy += ", or add " + howto.FromNow
			}
			problems = append(problems, r.checkLoss(ctx, n.repetition(remedy))...)
		}
	}
	return problems
}

// repetition returns the damage of letting n.to start over in the sink of n.from.
func (n renaming) repetition(remedy string) loss.Damage {
	return loss.Damage{
		Action: fmt.Sprintf("starting query %q", n.to.Name), Remedy: remedy,
		Losses: []string{fmt.Sprintf("query %q reads its input from the start, so its sink may get rows that query %q "+
			"has sent", n.to.Name, n.from.Name)},
	}
}

// checkDrops refuses to prune a query whose rows could not be computed again. Events that a sink has got are not lost.
func (r *run) checkDrops(ctx context.Context, cluster *site) (problems []Problem) {
	for _, c := range r.result.Changes {
		if c.Action != Drop || c.Kind == View {
			continue
		}
		q, err := cluster.queries.SQL.Query(ctx, c.Name)
		// After an error, a concurrent run has dropped or renamed the query, or its step will report that error.
		if err != nil || q.Unreadable != nil || q.AppendingSink() != nil && !q.Parsed.Rows.HasView() {
			continue
		}
		if missing := cluster.queries.Changes.MissingRecords(q); missing != "" {
			problems = append(problems, r.checkLoss(ctx, loss.Damage{
				Action: fmt.Sprintf("dropping query %q, which has no file,", q.Name),
				Losses: []string{fmt.Sprintf("the rows of query %q cannot be computed again: %s", q.Name, missing)},
				Remedy: "restore its file, or, to rename it, change nothing but its name in this run",
			})...)
		}
	}
	return problems
}

// hasResults reports whether a query may have given rows to its sink.
func (s *site) hasResults(ctx context.Context, name string) bool {
	now, err := s.queries.Status.Get(ctx, name)
	hasRows := func(to status.SinkStatus) bool { return to.Written > 0 || to.Lag > 0 }
	return err != nil || now.Rows.Out > 0 || now.ResultsFrom > 0 || slices.ContainsFunc(now.Sinks, hasRows)
}
