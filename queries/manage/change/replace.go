package change

import (
	"context"
	"reflect"
	"slices"
	"strings"

	"leat/internal/fault"
	"leat/internal/feature"
	"leat/internal/howto"
	"leat/log/bus"
	"leat/queries/plan"
	"leat/queries/results/sweep"
	"leat/queries/spec"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

// Replace is like Rebuild, but the new version takes over where the current one ends, see handover.go. The results and
// the sinks without a key therefore get no row twice, and miss none. A paused query is replaced too, and stays paused.
//
// If the query already has the spec, nothing is rebuilt, and a rebuild with another spec is cancelled. One of the
// warnings then satisfies SaysNotRebuilt.
//
// Besides the errors of Rebuild, there are two of kind Conflict. "rows_lost" means that rows would be lost or repeated;
// a context from AllowingLoss turns that into warnings. "not_replaceable" means that no handover is possible.
func (s *Service) Replace(
	ctx context.Context, body []byte,
) (name string, warnings spec.Warnings, existing bool, err error) {
	sequence := s.catalogue.Sequence()
	next, text, warnings, err := s.compiler.compileLatest(ctx, body)
	if err != nil {
		return s.handleResend(ctx, resendRebuild, body, err)
	}
	if node := requestedNode(ctx); node != "" {
		return "", nil, false, fault.New(fault.Invalid, "invalid_parameter", "a query is replaced on its present node: "+
			"%s moves it", howto.MoveQuery.For(next.Name, node)).With("parameter", "node")
	}
	if err := s.require(ctx, feature.Edits); err != nil {
		return "", nil, false, err
	}
	var notes spec.Warnings
	replace := func(t *bus.Txn, ids *catalogue.IDs, q *catalogue.Query) (bool, error) {
		isNext := func(v *catalogue.Query) bool {
			return spec.Differences(v.Spec, text) == nil && !s.isOutdated(ctx, v, next)
		}
		notes, existing = nil, true
		switch building := s.rebuildOf(q); {
		case building == nil && isNext(q):
			notes = spec.Warnings{alreadyRuns}
			return putText(t, q, body)
		case building == q && isNext(q):
			return putText(t, q, body)
		case isNext(q):
			e := s.withoutRebuild(t, q)
			e.Text, notes = originalText(body), spec.Warnings{rebuildCancelled}
			return false, catalogue.Put(t, e)
		case s.isSwitching(q):
			return true, errNotReplaceable(q, "its last rebuild is still switching to the new version: try again when "+
				howto.ShowQuery.For(q.Name)+" no longer shows a rebuild")
		case building != nil && building.Handover != nil && isNext(building) && !s.statuses.HasFailed(building):
			h := *building.Handover
			s.describeRequest(ctx, q, &h)
			e := withHandover(q, &h)
			e.Rebuild.Text = originalText(body)
			return reflect.DeepEqual(e.Rebuild, q.Entry.Rebuild), catalogue.Put(t, e)
		}
		existing = false
		v, next, err := s.newVersion(ctx, next, text, body, sequence)
		if err != nil {
			return true, err
		}
		v.ID, v.Shard = ids.Next(), q.Shard
		if err := s.readerGuard.checkReadersFit(ctx, q.WithVersion(v, catalogue.Building)); err != nil {
			return true, err
		}
		if notes, err = s.addHandover(ctx, q, &v, next); err != nil {
			return true, err
		}
		e := s.withoutRebuild(t, q)
		e.Rebuild = &v
		return false, catalogue.Put(t, e)
	}
	if err := s.catalogue.Alter(ctx, "replace", next.Name, replace); err != nil {
		return "", nil, false, err
	}
	return next.Name, append(warnings, notes...), existing, nil
}

// addHandover makes v, whose plan is next, take over from the current version of q. It returns an error if that is
// impossible, or loses rows without the caller's consent.
func (s *Service) addHandover(
	ctx context.Context, q *catalogue.Query, v *catalogue.Version, next *plan.Plan,
) (warnings spec.Warnings, err error) {
	h, losses, err := s.planHandover(ctx, q, q.WithVersion(*v, catalogue.Building), next)
	if err == nil {
		err = checkLosses(q, h, losses)
	}
	if err != nil {
		return nil, err
	}
	v.Handover = h
	for _, loss := range losses {
		warnings = append(warnings, sweep.Warning(q.Name, loss.Text))
	}
	return append(warnings, s.typeWarnings(ctx, q, next)...), nil
}

// planHandover returns the handover from q to the version built, whose plan is next, and what it would lose.
func (s *Service) planHandover(
	ctx context.Context, q, built *catalogue.Query, next *plan.Plan,
) (h *catalogue.Handover, losses sweep.LossList, _ error) {
	if obstacle, err := s.handoverObstacle(q, built, next); err != nil {
		return nil, nil, err
	} else if obstacle != "" {
		return nil, nil, errNotReplaceable(q, obstacle+": "+howto.RebuildWithSpec.For(q.Name)+" computes all rows again")
	}
	old, err := s.catalogue.Compile(ctx, q)
	if err != nil {
		return nil, nil, err
	}
	v := built.Version
	h = handoverBetween(q, built, old, next)
	s.describeRequest(ctx, q, h)
	if h.Readers, err = s.handsOverReaders(ctx, q, built); err != nil {
		return nil, nil, err
	}
	v.Handover = h
	losses = s.losses.OfHandover(q, q.WithVersion(v, catalogue.Building), next)
	if saved, _, err := checkpoint.Load(s.docs, q.Shard, q.ID); err != nil {
		return nil, nil, err
	} else if saved.Draining && h.Halt {
		losses = append(losses, sweep.Repetition(catalogue.StoppedInOutput))
	}
	if old.PairsOnArrival != next.PairsOnArrival && h.SameTime && !next.Changes {
		losses = append(losses, sweep.Loss{Repeats: old.PairsOnArrival, Text: "only one of the two specs has a join that " +
			"emits pairs without waiting for the watermark, so the newest pairs would be missing or repeated"})
	}
	return h, losses, nil
}

// checkLosses returns an error if a handover of q has losses that the caller has not accepted.
func checkLosses(q *catalogue.Query, h *catalogue.Handover, losses sweep.LossList) error {
	if len(losses) == 0 || h.AllowLoss {
		return nil
	}
	return fault.New(fault.Conflict, "rows_lost", "replacing query %q would lose or repeat rows: %s; to replace it "+
		"anyway, add %s", q.Name, strings.Join(losses.Texts(), "; "), howto.AllowLoss).With("losses", losses.Texts())
}

// handoverObstacle says why the version built, whose plan is next, cannot take over from q, or returns "".
func (s *Service) handoverObstacle(q, built *catalogue.Query, next *plan.Plan) (string, error) {
	if q.Unreadable != nil {
		return "its stored spec cannot be read", nil
	}
	isBounded := func(source *spec.Source) bool { return source.UntilEnd }
	writer, err := s.catalogue.Outdated(q)
	switch {
	case len(next.Sources) == 0 || slices.ContainsFunc(slices.Concat(q.Parsed.Topics(), built.Parsed.Topics()), isBounded):
		return "a query that ends with its input has no point at which another can take over", err
	case next.FollowsSource():
		return "it follows the tables of a database", err
	case writer != "" || q.Truncated != nil:
		return "one of its inputs has just been rebuilt, restarted or truncated", err
	}
	return "", err
}

func errNotReplaceable(q *catalogue.Query, why string) error {
	return fault.New(fault.Conflict, "not_replaceable", "query %q cannot be replaced, because %s", q.Name, why)
}

// handoverBetween returns the parts of a handover that follow from the two versions and their plans.
func handoverBetween(q, built *catalogue.Query, old, next *plan.Plan) *catalogue.Handover {
	h := &catalogue.Handover{}
	for _, source := range built.Parsed.Topics() {
		hasOtherStart := func(s *spec.Source) bool {
			return s.Topic == source.Topic && !reflect.DeepEqual(s.Start, source.Start)
		}
		if source.Start.Kind != spec.StartLatest && slices.ContainsFunc(q.Parsed.Topics(), hasOtherStart) {
			h.OwnStart = append(h.OwnStart, source.Topic)
		}
	}
	oldWaits, _ := old.Waits()
	nextWaits, _ := next.Waits()
	h.SameTime = oldWaits && nextWaits && haveSameEventTimes(q, built)
	return h
}

// haveSameEventTimes reports whether two versions share a topic, and take the same event times from each shared one.
func haveSameEventTimes(q, built *catalogue.Query) (shared bool) {
	for _, source := range built.Parsed.Topics() {
		hasTopic := func(s *spec.Source) bool { return s.Topic == source.Topic }
		hasTime := func(s *spec.Source) bool {
			// Each parsed spec has its own time.Location, so the zones are compared by name.
			return hasTopic(s) && eventTimeOf(s) == eventTimeOf(source) && s.Instants.Unit == source.Instants.Unit &&
				s.Instants.Zone.String() == source.Instants.Zone.String()
		}
		if slices.ContainsFunc(q.Parsed.Topics(), hasTime) {
			shared = true
		} else if slices.ContainsFunc(q.Parsed.Topics(), hasTopic) {
			return false
		}
	}
	return shared
}

func eventTimeOf(s *spec.Source) string {
	if s.EventTime == nil {
		return ""
	}
	return s.EventTime.Text
}

// describeRequest sets the parts of a handover that depend on the request and on the present state of q. A query that
// is paused or has failed is halted at once, so that resuming it does not let the old spec process more records.
func (s *Service) describeRequest(ctx context.Context, q *catalogue.Query, h *catalogue.Handover) {
	h.AllowLoss = h.AllowLoss || ctx.Value(allowLossKey{}) != nil
	h.Halt = h.Halt || q.Paused || s.statuses.HasFailed(q)
	if q.Paused {
		h.PausedAt = new(q.Resumes)
	}
}

// withHandoverIfNeeded returns the entry of q, whose spec the change replaces. The new version gets a handover if a
// plain rebuild would be refused because it repeats rows in a sink, and a handover loses nothing.
func (c *cascade) withHandoverIfNeeded(q *catalogue.Query) (catalogue.Entry, error) {
	if c.change.AllowLoss || !c.losses.Repeats(q, q.Rebuild) || c.isSwitching(q) {
		return q.Entry, nil
	}
	v := *q.Entry.Rebuild
	err := c.require(c.ctx, feature.Edits)
	if fault.CodeOf(err) == "not_ready" {
		return q.Entry, nil
	}
	if err == nil {
		_, err = c.addHandover(c.ctx, q, &v, c.rootPlan)
	}
	// The cascade predicts plain rebuilds for the dependents.
	if fault.KindOf(err) == fault.Conflict || isRefusal(err) || err == nil && v.Handover.Readers {
		return q.Entry, nil
	}
	return withHandover(q, v.Handover), err
}
