package definitions

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"leat/queries/manage/change"
	"leat/queries/sql/sqlstate"
)

// planWithRenames returns the trial to execute. The first trial drops and creates queries whose names have changed. If
// that would lose or repeat rows, a second one begins by renaming them.
func (s *Service) planWithRenames(ctx context.Context, request Request, cluster *site) (*trial, error) {
	first, refused := s.planRepeatedly(ctx, request, cluster, nil)
	if first.site == nil || isTemporary(ctx, refused) {
		return first, cmp.Or(refused, ctx.Err())
	}
	orphans, created, err := first.candidates(ctx, cluster)
	if err != nil {
		return first, cmp.Or(refused, err)
	}
	check := func(t *trial) error {
		return refusal(append(t.checkSuccessors(ctx, cluster, orphans, created), t.checkDrops(ctx, cluster)...))
	}
	var renames []renaming
	if request.Prune && created != nil {
		// Queries that compute different rows are paired only with FromNow, or if dropping and creating them fails.
		renames = pair(slices.DeleteFunc(slices.Clone(orphans), func(c *candidate) bool {
			return cluster.queries.Changes.IsReproducible(c.Query)
		}), created, request.FromNow || refused != nil)
	}
	switch {
	case renames == nil && refused != nil:
		return first, refused
	case renames == nil:
		return first, check(first)
	}
	second, err := s.planRepeatedly(ctx, request, cluster, renames)
	switch {
	case err == nil:
		return second, check(second)
	case isTemporary(ctx, err):
		return second, err
	case refused != nil:
		return second, second.explainRenames(err)
	}
	if lost := check(first); lost != nil {
		return second, refusal(append(problemsOf(second.explainRenames(err)), problemsOf(lost)...))
	}
	for _, n := range renames {
		first.warn(fmt.Sprintf("query %q is dropped, and %q is computed from the records that are left, because renaming "+
			"fails: %v", n.from.Name, n.to.Name, err))
	}
	return first, nil
}

// explainRenames adds the inferred renames to a refusal, whose problems name queries that do not exist yet.
func (r *run) explainRenames(err error) error {
	problems := problemsOf(err)
	if problems == nil {
		return err
	}
	for _, n := range r.renames {
		problems = append(problems, Problem{
			Message: fmt.Sprintf("%q is treated as the new name of query %q", n.to.Name, n.from.Name),
			Hint:    "Apply the rename separately. If they are different queries, drop the old one first.",
		})
	}
	return refusal(problems)
}

func (n renaming) show(ctx context.Context, at *site) (string, error) {
	return at.showQuery(ctx, n.to.Name)
}

// apply also succeeds if a concurrent run has made the same rename.
func (n renaming) apply(ctx context.Context, at *site) (change.Redefined, error) {
	err := at.queries.Changes.Rename(ctx, n.from.Name, n.to.Name)
	if err != nil {
		if q, missing := at.queries.SQL.Query(ctx, n.to.Name); missing == nil && cmp.Or(q.Rebuild, q).ID == n.from.ID {
			err = nil
		}
	}
	return change.Redefined{}, err
}

// rename makes the renames in the trial, and notes the changes of these queries and of the specs that read them.
func (t *trial) rename(ctx context.Context, cluster *site) error {
	var affected []string
	newNames := map[string]string{}
	for _, n := range t.renames {
		s := &step{name: n.to.Name, object: n}
		s.kind, _ = t.site.queryText(ctx, n.to.Query)
		readers, err := cluster.queries.Dependencies.Readers(n.from.Name)
		if slices.ContainsFunc(readers, func(name string) bool { return !t.has(Query, name) }) {
			err = fmt.Errorf("a query whose name does not begin with %q reads query %q", t.Prefix, n.from.Name)
		}
		if err == nil {
			_, err = n.apply(ctx, t.site)
		}
		if isTemporary(ctx, err) {
			return temporary(ctx, err)
		}
		if err != nil {
			return refusal([]Problem{problemOf(s, err)})
		}
		t.needed = append(t.needed, s)
		t.change(s, Alter).RenamedFrom = n.from.Name
		t.unsettled[n.to.Name] = t.unsettled[n.from.Name]
		newNames[n.from.Name] = n.to.Name
		affected = append(append(affected, n.from.Name), readers...)
	}
	for _, name := range affected {
		s := &step{kind: Query, name: cmp.Or(newNames[name], name)}
		before, err := cluster.showQuery(ctx, name)
		after, other := t.site.showQuery(ctx, s.name)
		if err = cmp.Or(err, other); err != nil {
			return err
		}
		if before != after && before != "" { // a concurrent run may have renamed it
			t.note(s, before, after)
		}
	}
	return nil
}

// checkOldNames refuses a trial that ends with SQL which still has the old name of a query.
func (t *trial) checkOldNames(ctx context.Context, cluster *site) error {
	var problems []Problem
	for _, n := range t.renames {
		from, to := n.from.Name, n.to.Name
		known := slices.Concat(cluster.queries.Changes.BrokenViews(ctx, from), cluster.queries.Changes.BrokenViews(ctx, to))
		broken := slices.Concat(t.site.queries.Changes.BrokenViews(ctx, from), t.site.queries.Changes.BrokenViews(ctx, to))
		for _, name := range t.site.queries.Dependencies.QueriesNaming(to) {
			q, err := t.site.queries.SQL.Query(ctx, name)
			if err != nil {
				return err
			}
			for _, old := range cmp.Or(q.Rebuild, q).SQL.OldNames() {
				broken = append(broken, fmt.Sprintf("query %q still reads %q", name, old))
			}
		}
		for _, text := range broken {
			if !slices.Contains(known, text) {
				problems = append(problems, Problem{Message: text, SQLState: sqlstate.DependentObjectsStillExist})
			}
		}
	}
	return refusal(problems)
}
