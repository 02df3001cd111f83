package change

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"leat/internal/fault"
	"leat/internal/feature"
	"leat/log/bus"
	"leat/queries/plan"
	"leat/queries/spec"
	"leat/queries/stored/authz"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

// A version whose state stems from an earlier plan.Revision has no job. The rebuilder brings it up to date with the
// first of these steps that applies:
//
//	continue  the state fits the plan, and is empty or expires with the watermark
//	replace   a handover loses nothing; the new version reads the log, or the stored rows of the tables
//	inherit   the state fits the plan, so its values remain as they were computed, and the status says so
//	replace   a handover has only losses that need no consent
//	stop      the job fails with "state_incompatible"; all that the query has stored remains
//
// Each step is one transaction, which depends only on stored data. So a crash repeats it. A handover that is refused
// later, or whose job fails, leads to the remaining steps.
//
// Readers go first, because a handover needs their jobs. They are handed over again after the query that they read.

// upgrader takes these steps. Only the goroutine of the rebuilder uses it.
type upgrader struct {
	*Service
	// lasting has the versions that cannot take the step "continue", by ID. They wait without being planned again.
	lasting map[string]bool
}

// advance takes the next step for q. It reports whether q has been changed or has to wait for a step.
func (up *upgrader) advance(ctx context.Context, q *catalogue.Query) (pending bool, err error) {
	if !q.AwaitsUpgrade() && !newest(q).AwaitsUpgrade() {
		return false, nil
	}
	if has, err := up.compiler.clusterHas(ctx, feature.Revisions); !has {
		return true, err
	}
	u := &upgrade{upgrader: up, ctx: authz.Unrestricted(ctx), q: q}
	if q.Rebuild != nil && !q.Rebuild.NeedsUpgrade() && !up.statuses.HasFailed(q.Rebuild) &&
		(q.Rebuild.Handover != nil || up.lasting[q.ID]) {
		return false, nil // the new version is going to follow the stored one
	}
	if up.lasting[q.ID] { // takeStep would find the same, but only after planning the query
		if wait, err := u.awaitsOthers(); wait || err != nil {
			return true, err
		}
	}
	if err := up.topics.Barrier(ctx, q.Shard); err != nil {
		return true, err
	}
	step := ""
	err = up.catalogue.Change(ctx, func(t *bus.Txn, ids *catalogue.IDs) (done bool, err error) {
		step = ""
		if now, err := up.catalogue.Find(q.Name); err != nil || now.Revision != q.Revision {
			return true, nil // the rebuilder notices the change, and examines the query again
		}
		u.txn, u.ids, u.entry = t, ids, q.Entry
		if step, err = u.takeStep(); step == "" || err != nil {
			return true, err
		}
		return false, catalogue.Put(t, u.entry)
	})
	if step != "" && err == nil {
		up.rebuilder.node.Logger.Info("queries: a query of an earlier release is "+step, "query", q.Name)
	}
	return true, err
}

// upgrade is one attempt to take a step for q.
type upgrade struct {
	*upgrader
	ctx context.Context
	q   *catalogue.Query

	txn   *bus.Txn
	ids   *catalogue.IDs
	entry catalogue.Entry // the result
}

// takeStep changes u.entry. step completes "the query is", and is "" if the query has to wait.
func (u *upgrade) takeStep() (step string, _ error) {
	q := u.q
	if q.Rebuild != nil && q.Rebuild.NeedsUpgrade() {
		return "rebuilt from the beginning", u.restartRebuild()
	}
	saved, version, err := checkpoint.Load(u.docs, q.Shard, q.ID)
	if err != nil {
		return "", err
	}
	if saved.Completed {
		u.entry.Stamp = catalogue.NewStamp(q.Semantics())
		return "complete", nil
	}
	replanned := q.Version
	renewed, err := u.compiler.replan(u.ctx, q, &replanned)
	if fault.Retryable(err) {
		return "", err
	}
	if renewed != nil && (version == 0 || renewed.IsStateless() && len(q.StatefulNodes) == 0) {
		u.entry.Version = replanned
		return "continued", nil
	}
	p, misfit, err := u.fit(renewed)
	if err != nil {
		return "", err
	}
	if misfit == "" && p.StateExpires() {
		return "continued", u.keepState(p, "")
	}
	u.lasting[q.ID] = true
	if wait, err := u.awaitsOthers(); wait || err != nil || q.Rebuild != nil && !u.statuses.HasFailed(q.Rebuild) {
		return "", err
	}
	return u.replaceInheritOrStop(p, misfit)
}

// replaceInheritOrStop is the rest of takeStep. p and misfit are the results of fit.
func (u *upgrade) replaceInheritOrStop(p *plan.Plan, misfit string) (step string, _ error) {
	q := u.q
	next, losses, minor, err := u.replacement()
	if err != nil {
		return "", err
	}
	if losses == "" && (minor == "" || misfit != "") {
		u.entry.Rebuild = next
		return "replaced", nil
	}
	if q.Rebuild != nil && q.Rebuild.IsUpgrade() {
		u.entry = u.withoutRebuild(u.txn, q)
	}
	u.entry.Refusal = nil
	if misfit == "" {
		return "continued with its old values", u.keepState(p, losses+minor)
	}
	if p != nil {
		misfit = fmt.Sprintf("%s, and it cannot be replaced (%s)", misfit, losses)
	}
	u.entry.Stop = &catalogue.Stop{Reason: misfit, Resumes: q.Resumes}
	return "stopped", nil
}

// restartRebuild gives the rebuild in progress a new version.
func (u *upgrade) restartRebuild() error {
	v := u.q.Rebuild
	u.entry.Rebuild = successor(v, u.ids.Next())
	u.entry.Rebuild.Handover = v.Handover
	u.catalogue.PutCleanup(u.txn, v)
	return u.compiler.refreshDependencies(u.ctx, v, u.entry.Rebuild)
}

// fit returns today's plan for the stored version, and the reason why it cannot continue the state, or "". The plan is
// nil if the spec is no longer valid. renewed is the result of replan, or nil.
func (u *upgrade) fit(renewed *plan.Plan) (_ *plan.Plan, misfit string, _ error) {
	p, err := u.catalogue.Compile(u.ctx, u.q)
	if err != nil {
		return nil, "its spec is no longer valid: " + errorMessage(err), retryableOnly(err)
	}
	if err := p.CheckState(); err != nil {
		return p, "its stored state does not match its plan", nil
	}
	return p, u.catalogue.OldValuesConflict(u.ctx, u.q, p, cmp.Or(renewed, p)), nil
}

// keepState gives the stored version, whose plan is p, the present revision. inherited is Stamp.Inherited.
func (u *upgrade) keepState(p *plan.Plan, inherited string) error {
	s := u.q.Semantics()
	if s.KeySchemas == nil { // the joins have stored undecoded keys, so only the tables get key schemas
		present, err := p.Semantics(u.ctx)
		if err != nil {
			return err
		}
		s.KeySubjects = present.KeySubjects
		if !p.StateExpires() {
			s.LooseKeysBefore = u.clock.Now().UnixMilli()
		}
	}
	u.entry.Stamp = catalogue.NewStamp(s)
	u.entry.Inherited = inherited
	if u.entry.StatefulNodes == nil {
		u.entry.StatefulNodes = p.StatefulNodes()
	}
	return nil
}

// awaitsOthers reports whether a handover has to wait: for the upgrade or the rebuild of a dependent, or for the
// handover of another query that a dependent reads.
func (u *upgrade) awaitsOthers() (bool, error) {
	dependents, err := u.catalogue.Dependents(u.q.Name)
	if err != nil {
		return false, err
	}
	for _, r := range dependents {
		if r.AwaitsUpgrade() && r.Rebuild == nil || u.isChanging(r) {
			return true, nil
		}
		for _, name := range r.WriterNames() {
			if w, err := u.catalogue.Find(name); err != nil || name != u.q.Name && u.isChanging(w) {
				return true, err
			}
		}
	}
	return u.isSwitching(u.q), nil
}

// isChanging reports whether q is getting a new version without further requests.
func (u *upgrade) isChanging(q *catalogue.Query) bool {
	if q.Rebuild != nil {
		return runsRebuild(q) && !u.statuses.HasFailed(q.Rebuild)
	}
	writer, _ := u.catalogue.Outdated(q)
	return writer != "" || u.isSwitching(q) && !u.statuses.HasFailed(q) && (!q.Paused || q.RunsWhilePaused())
}

// replacement returns a version that can take over from the stored one. losses says why it must not, and minor what
// else it would lose; at most one of them is set.
func (u *upgrade) replacement() (v *catalogue.Version, losses, minor string, err error) {
	q := u.q
	switch {
	case q.Rebuild != nil:
		return nil, "its rebuild has failed", "", nil
	case q.Refusal != nil && spec.Differences(q.Refusal.Spec, q.Spec) == nil:
		return nil, strings.Join(q.Refusal.Losses, "; "), "", nil
	}
	v = successor(q, u.ids.Next())
	p, err := u.compiler.replan(u.ctx, q, v)
	var f plannedLosses
	if err == nil {
		f, err = u.planReplacement(u.ctx, q, v, p)
	}
	switch {
	case isRefusal(err) || fault.KindOf(err) == fault.Conflict:
		return nil, errorMessage(err), "", nil
	case err != nil:
		return nil, "", "", err
	case len(f.losses) > 0:
		return nil, strings.Join(f.losses.Texts(), "; "), "", f.losses.Err()
	}
	v.Handover.Upgrades = true
	if slices.ContainsFunc(v.Handover.Seeds, func(s plan.Seed) bool { return q.HasRoundedCells(&p.Sources[s.Source]) }) {
		v.Inherited = "its records are gone, and the stored rows may have rounded numbers in jsonb"
	}
	return v, "", strings.Join(f.minor.Texts(), "; "), nil
}

// upgradePoll is the interval at which a request looks whether a query has been brought up to date.
const upgradePoll = 20 * time.Millisecond

// awaitUpgrade waits until the named query and its dependents have been brought up to date, or have stopped. A change
// would otherwise cancel their replacement, or be judged by state that is about to go.
func (s *Service) awaitUpgrade(ctx context.Context, name string) error {
	isPending := func(q *catalogue.Query) bool {
		if q.Rebuild == nil {
			return q.AwaitsUpgrade() || q.IsUpgrade() && s.isSwitching(q)
		}
		return q.Rebuild.NeedsUpgrade() || q.Rebuild.IsUpgrade() && !s.statuses.HasFailed(q.Rebuild) && runsRebuild(q)
	}
	for !s.runsNoJobs {
		list, err := s.catalogue.WithDependents([]string{name})
		if err != nil || !slices.ContainsFunc(list, isPending) {
			return err
		}
		select {
		case <-s.clock.After(upgradePoll):
		case <-ctx.Done():
			return fault.New(fault.Unavailable, "not_ready", "query %q is being brought up to date after an upgrade, "+
				"which needs all nodes to run the new release: try again when that has finished", name)
		}
	}
	return nil
}
