package change

import (
	"cmp"
	"context"
	"slices"
	"time"

	"leat/internal/fault"
	"leat/internal/feature"
	"leat/internal/howto"
	"leat/internal/loss"
	"leat/internal/usertext"
	"leat/queries/plan"
	"leat/queries/results/difference"
	"leat/queries/spec"
	"leat/queries/sql/sqlstate"
	"leat/queries/stored/catalogue"
)

// A plain PUT, "leat query edit", "leat apply" and CREATE OR REPLACE promise the rows of a fresh run of the new spec.
// Each is a Redefinition, and takes the first of these methods that keeps the promise:
//
//	none     the query has the spec, or is being computed with it
//	edit     the edit is exact, or the caller has asked for one with FromNow
//	replace  a handover is possible
//	rebuild  it is not, as after a rebuild of an input
//
// The last two are refused if they lose or repeat rows, see losses.go.

// changeCheaply is Change for the method Cheapest.
func (s *Service) changeCheaply(ctx context.Context, body []byte) (Changed, error) {
	change, err := s.redefinitionOf(ctx, body)
	if err != nil {
		return Changed{}, err
	}
	result, err := s.Redefine(ctx, change)
	if err != nil {
		return Changed{Method: result.Method}, asConflict(err)
	}
	if q, err := s.catalogue.Find(change.Name); err == nil && result.Method == Unchanged {
		warnings, _ := s.Validate(ctx, usertext.PlainJSON(body)) // the query has the spec, so it is no error
		result.Warnings = slices.Concat(warnings, s.placer.notMovedWarning(ctx, q), result.Warnings)
	}
	existing := result.Method != ByEdit && !slices.Contains(result.Rebuilt, change.Name)
	return Changed{change.Name, result.Method, result.Warnings, existing}, nil
}

// redefinitionOf returns the Redefinition for a plain PUT of body.
func (s *Service) redefinitionOf(ctx context.Context, body []byte) (Redefinition, error) {
	_, root := spec.NewReader(usertext.PlainJSON(body))
	name := root.Member("name")
	if name == nil {
		_, _, _, err := s.compiler.compileLatest(ctx, body)
		return Redefinition{}, err
	}
	return Redefinition{
		Name: name.Value.Str, Spec: body, keepsText: true, fromNowAdvice: howto.EditWithSpec.For(name.Value.Str),
	}, nil
}

// asConflict returns the error of loss.Check in place of a refusal that has only a SQLSTATE.
func asConflict(err error) error {
	e, code := sqlstate.As(err), loss.CodeRows
	if e == nil || fault.As(err) != nil {
		return err
	}
	if e.Code == sqlstate.DependentObjectsStillExist {
		code = loss.CodeDependents
	}
	return fault.New(fault.Conflict, code, "%s. %s", e.Message, e.Hint)
}

// choose returns the catalogue entry of q with text as its newest spec, and sets c.result.Method unless that is
// Unchanged or follows from a rebuild in progress.
func (c *cascade) choose(q *catalogue.Query, text []byte) (e catalogue.Entry, err error) {
	reworded := func(v *catalogue.Query) (_ []byte, same bool) {
		own := spec.Reworded(v.Spec, text)
		return own, spec.Differences(own, text) == nil
	}
	retries := q.Rebuild != nil && q.Rebuild.Handover != nil && c.statuses.HasFailed(q.Rebuild)
	own, same := reworded(newest(q))
	if same && !retries {
		e = q.Entry
		if e.Rebuild != nil {
			e = withHandover(q, c.repeatedHandover(c.ctx, q))
		}
		cmp.Or(e.Rebuild, &e.Version).Spec = own
		e.Refusal, c.result.DropsRefusal = nil, q.Refusal != nil
		return e, nil
	}
	e = c.withoutRebuild(c.txn, q)
	if own, isCurrent := reworded(q); isCurrent && !same { // that cancels the rebuild
		e.Spec = own
		return e, nil
	}
	if node := requestedNode(c.ctx); node != "" {
		return e, errNotMoved(q.Name, node)
	}
	// A rebuild with the current spec has a reason that an edit would not remove.
	mayEdit := !hasSpecOf(q.Rebuild, q)
	next, text, warnings, refusal := c.compiler.compile(c.ctx, c.change.Spec)
	if isRefusal(refusal) { // the newest schemas may have renamed a field, which an edit reads under its old name
		next, text, warnings, err = c.compiler.compileWithOwnNames(c.ctx, c.change.Spec)
	} else if refusal == nil {
		err = c.compiler.checkRebuildsOfWriters(c.ctx, next, text)
	}
	if next == nil || err != nil {
		return e, cmp.Or(err, refusal)
	}
	c.result.Warnings, c.rootPlan = warnings, next
	if e, ok := c.withNewNames(q, text); ok {
		return e, nil
	}
	if mayEdit && (c.change.FromNow || !c.adaptsToMigration(q, text)) {
		if edited, ok, err := c.editInPlace(q.WithEntry(e), text, refusal == nil); ok || err != nil {
			c.result.Method = ByEdit
			return edited, err
		}
	}
	if refusal != nil {
		return e, refusal
	}
	e.Rebuild, err = c.recompute(q, text, next)
	return e, err
}

// adaptsToMigration reports whether a migration has stopped q, and text changes more than its limits. Such a change may
// have the same plan over the tables that q has stored, and would then count as an exact edit.
func (c *cascade) adaptsToMigration(q *catalogue.Query, text []byte) bool {
	if q.Tables == nil && q.Reads == nil || spec.DiffersInLimits(spec.Reworded(q.Spec, text), text) {
		return false
	}
	return c.isStoppedByMigration(c.ctx, q)
}

// recompute returns the version that computes q again with the spec text, whose plan is next.
func (c *cascade) recompute(q *catalogue.Query, text []byte, next *plan.Plan) (*catalogue.Version, error) {
	c.result.Method = ByReplace
	v, err := c.compiler.versionOf(c.ctx, next, text)
	if err != nil {
		return nil, err
	}
	v.ID, v.Shard, c.recomputesRoot = c.ids.Next(), q.Shard, true
	var f plannedLosses
	switch possible, err := c.canHandOver(c.ctx, q, q.WithVersion(v, catalogue.Building)); {
	case err != nil:
		return nil, err
	case possible:
		if f, err = c.planReplacement(c.ctx, q, &v, next); err != nil {
			return nil, err
		}
		c.result.Warnings = c.withoutSeeded(c.result.Warnings, v.Handover, next)
	default:
		c.result.Method, f = ByRebuild, c.planRebuild(c.ctx, q, q.WithVersion(v, catalogue.Building), next)
	}
	c.rootLosses, c.rootRefusal = f.all(), f.check(c.ctx, c.editRemedy())
	c.result.Warnings = append(c.result.Warnings, f.warnings...)
	return &v, nil
}

// canHandOver reports whether built can take over from q. It returns an error if that is only a matter of time.
func (s *Service) canHandOver(ctx context.Context, q, built *catalogue.Query) (bool, error) {
	// During an upgrade the results get no difference. A rebuild corrects them too, but it repeats the rows of sinks.
	if q.Unreadable == nil && difference.Between(q, built) != nil && !s.losses.Repeats(q, built) {
		if has, err := s.compiler.clusterHas(ctx, feature.Changes); !has {
			return false, err
		}
	}
	if s.isSwitching(q) {
		return false, errSwitching(q)
	}
	obstacle, err := s.handoverObstacle(q)
	return obstacle == "" || s.followsReplacement(q), err // planHandover then says when to try again
}

// awaitHandovers waits up to startTimeout while the named query is switching to a new version, or a query that it reads
// is being computed again. So a change that directly follows another one finds the query ready to be replaced.
func (s *Service) awaitHandovers(ctx context.Context, name string) {
	const interval = 10 * time.Millisecond
	isBusy := func() bool {
		q, err := s.catalogue.Find(name)
		if err != nil || q.Paused {
			return false
		}
		writers, _ := s.Rebuilding(s.WithWriters(name)[1:]) // a rebuild that has failed holds nothing up
		outdated, _ := s.catalogue.Outdated(q)
		return writers != nil || s.isSwitching(q) || outdated != "" && s.followsReplacement(q)
	}
	for end := s.clock.Now().Add(startTimeout); !s.runsNoJobs && isBusy() && s.clock.Now().Before(end); {
		select {
		case <-s.clock.After(interval):
		case <-ctx.Done():
			return
		}
	}
}
