package definitions

import (
	"cmp"
	"context"
	"slices"

	"leat/internal/howto"
)

// checkHandovers finds appending sinks that pass from one query to another while a name is reused, as when two queries
// swap their names. That is no rename, so the sink would start over.
func (t *trial) checkHandovers(ctx context.Context, cluster *site) error {
	leaving, arriving, err := t.sinkChanges(ctx, cluster)
	if err != nil {
		return err
	}
	var problems []Problem
	for _, to := range arriving {
		for _, from := range leaving {
			switch n := (renaming{from, to}); {
			case !n.resendsToAddress():
			case t.FromNow && t.actionOf(to.Name) == Alter: // it continues at its position
			case t.actionOf(from.Name) == Drop && t.actionOf(to.Name) == Create: // see checkSuccessors
			case cluster.hasResults(ctx, from.Name):
				problems = append(problems, t.checkLoss(ctx, n.repetition("to rename a query, use "+howto.Prune+
					" and a free name, and reuse its old name in a later run"))...)
			}
		}
	}
	return refusal(problems)
}

// sinkChanges returns the queries of the cluster that give up an appending sink, and those of the trial that gain one.
func (t *trial) sinkChanges(ctx context.Context, cluster *site) (leaving, arriving []*candidate, _ error) {
	before, err := t.appenders(ctx, cluster)
	after, other := t.appenders(ctx, t.site)
	without := func(list, others []*candidate) []*candidate {
		return slices.DeleteFunc(slices.Clone(list), func(a *candidate) bool {
			return slices.ContainsFunc(others, func(b *candidate) bool {
				x, y := a.AppendingSink(), b.AppendingSink()
				return a.Name == b.Name && x.String() == y.String() && x.Address == y.Address
			})
		})
	}
	return without(before, after), without(after, before), cmp.Or(err, other)
}

// appenders returns the queries of a site that have an appending sink, and that the run changes.
func (t *trial) appenders(ctx context.Context, at *site) (list []*candidate, _ error) {
	all, err := at.queries.SQL.Queries(ctx)
	for _, q := range all {
		if v := cmp.Or(q.Rebuild, q); t.actionOf(q.Name) != "" && canBeRenamed(v) && v.AppendingSink() != nil {
			list = append(list, newCandidate(v))
		}
	}
	return list, err
}

// actionOf returns what the run does to a query, or "".
func (r *run) actionOf(query string) Action {
	if at, changes := r.changed[identity{Query, query}]; changes {
		return r.result.Changes[at].Action
	}
	return ""
}
