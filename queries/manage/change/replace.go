package change

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"

	"leat/codecs"
	"leat/codecs/formats"
	"leat/internal/fault"
	"leat/internal/feature"
	"leat/internal/howto"
	"leat/internal/loss"
	"leat/log/bus"
	"leat/queries/plan"
	"leat/queries/results/sweep"
	"leat/queries/sink"
	"leat/queries/spec"
	"leat/queries/stored/authz"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

// lookupsRepeated is a warning and not a loss, because the present values are often the wanted ones.
const lookupsRepeated = "the new spec looks up the present values for all earlier records, so its rows may differ " +
	"where keys have been changed or deleted since"

// prepareReplace is the transaction of ByReplace. That is a rebuild whose new version takes over where the current one
// ends, see handover.go. A paused query is replaced too, and stays paused.
//
// If the query already has the spec, a rebuild with another spec is cancelled. Otherwise the query is replaced only if
// that may change its rows and loses none.
//
// Besides the errors of prepareRebuild, it returns Conflict "not_replaceable" if no handover is possible.
func (r *request) prepareReplace(
	ctx context.Context, t *bus.Txn, ids *catalogue.IDs, q *catalogue.Query,
) (done bool, err error) {
	building, isSame := r.rebuildOf(q), r.isNext(ctx, q)
	r.existing = true
	differs := building != nil || !isSame
	if !differs {
		if differs, err = r.mayComputeOtherRows(ctx, q); err != nil {
			return true, err
		}
	}
	switch {
	case !differs:
		r.notes = spec.Warnings{alreadyRuns}
		return putText(t, q, r.body)
	case building == q && isSame:
		r.rebuilds = true
		return putText(t, q, r.body)
	case q.Rebuild != nil && isSame && spec.Differences(q.Rebuild.Spec, r.text) != nil:
		e := r.withoutRebuild(t, q)
		e.Text, r.notes = originalText(r.body), spec.Warnings{rebuildCancelled}
		return false, catalogue.Put(t, e)
	case r.isSwitching(q):
		return true, errSwitching(q)
	case building != nil && building.Handover != nil && r.isNext(ctx, building) && !r.statuses.HasFailed(building):
		e := withHandover(q, r.repeatedHandover(ctx, q))
		e.Rebuild.Text, r.rebuilds = originalText(r.body), true
		return reflect.DeepEqual(e.Rebuild, q.Entry.Rebuild), catalogue.Put(t, e)
	}
	var f plannedLosses
	v, next, err := r.nextVersion(ctx, ids, q.Shard)
	if err == nil {
		err = r.readerGuard.checkReadersFit(ctx, q.WithVersion(v, catalogue.Building))
	}
	if err == nil {
		f, err = r.planReplacement(ctx, q, &v, next)
	}
	if err != nil {
		return true, err
	}
	r.lost = f.all()
	if err := f.check(ctx, ""); err != nil && (!isSame || q.Rebuild != nil || fault.Retryable(err)) {
		return true, err
	} else if err != nil {
		r.notes = notRebuiltWarning(err)
		return putText(t, q, r.body)
	}
	r.notes, r.warnings = f.warnings, r.withoutSeeded(r.warnings, v.Handover, next)
	r.existing, r.rebuilds = false, true
	e := r.withoutRebuild(t, q)
	e.Rebuild = &v
	return false, catalogue.Put(t, e)
}

// keptKeysWarning returns a warning if the sink of built has the latest row of each key, and does not sweep those of q.
func keptKeysWarning(q, built *catalogue.Query) spec.Warnings {
	if !built.SharesKeysWith(q) || built.Sweeps() || built.AppendingSink() != nil {
		return nil
	}
	return spec.Warnings{fmt.Sprintf("the new spec has no view, so its sink (%s) keeps the keys that only the old spec "+
		"has written: delete them yourself, or give the sink another target", built.KeyedSink())}
}

// tableKeyWarning returns a warning if built writes to the database table of q with another key. No sink changes the
// key of a table.
func tableKeyWarning(q, built *catalogue.Query) spec.Warnings {
	to := built.KeyedSink()
	if to == nil || !to.Columns || to.InFiles {
		return nil
	}
	hasOtherKey := func(old sink.Sink) bool {
		isNew := func(p codecs.Path) bool { return !slices.ContainsFunc(old.Paths, p.Equal) }
		return old.String() == to.String() && (len(old.Paths) != len(to.Paths) || slices.ContainsFunc(to.Paths, isNew))
	}
	if !slices.ContainsFunc(q.Sinks, hasOtherKey) {
		return nil
	}
	return spec.Warnings{fmt.Sprintf("the sink (%s) gets another key, and writes nothing until its table has that key: "+
		"change the table as the status of the query then says, or give the sink another table", to)}
}

// mayComputeOtherRows reports whether a new version with the spec of q may have other rows than q. That is so if q has
// been edited or has failed, or keeps earlier choices, values, schemas or table definitions.
func (r *request) mayComputeOtherRows(ctx context.Context, q *catalogue.Query) (bool, error) {
	if q.Edited || q.Columns != nil || q.StateNumbers != nil || r.statuses.HasFailed(q) {
		return true, nil
	}
	v, err := r.compiler.versionOf(ctx, r.plan, r.text)
	if err != nil {
		return false, err
	}
	pins := r.plan.SourcePins()
	for i, own := range q.SourceFormats() {
		if i < len(pins) && formats.IsLaterPin(pins[i], own) {
			return true, nil
		}
	}
	differ := func(a, b any) bool { return !bytes.Equal(bus.EncodeDoc(a), bus.EncodeDoc(b)) }
	return differ(v.Stamp, q.Stamp) || len(v.Zones) > 0 && differ(v.Zones, q.Zones) ||
		len(v.Tables) > 0 && differ(v.Tables, q.Tables), nil
}

// planHandover returns the handover from q to the version built, whose plan is next, and what it would lose. The
// minor losses get a warning, and need no consent: they reach no sink without a key.
func (s *Service) planHandover(
	ctx context.Context, q, built *catalogue.Query, next *plan.Plan,
) (h *catalogue.Handover, losses, minor sweep.LossList, _ error) {
	if obstacle, err := s.handoverObstacle(q); err != nil {
		return nil, nil, nil, err
	} else if obstacle != "" {
		return nil, nil, nil, errNotReplaceable(q, obstacle+": "+s.adviceOnObstacle(q))
	}
	if err := storedRefusal(q, built, next); err != nil && !loss.Allowed(ctx) {
		return nil, nil, nil, err
	}
	old, err := s.planOfState(ctx, q)
	if fault.Retryable(err) {
		return nil, nil, nil, err
	} else if err != nil { // the query can no longer run, but its checkpoint says where it has stopped
		old = next
	}
	saved, _, err := checkpoint.Load(s.docs, q.Shard, q.ID)
	if err != nil {
		return nil, nil, nil, err
	}
	v := built.Version
	h = handoverBetween(q, built, old, next)
	h.NewTables = s.tablesHaveChanged(ctx, old) && readsSourceTables(next)
	s.describeRequest(ctx, q, h)
	keepsWatermark := !s.dropsWatermark(q, built, &saved)
	h.SameTime = h.SameTime && keepsWatermark
	if h.Readers = keepsWatermark && haveSameEventTimes(q, built) && !(h.NewTables && next.Changes); h.Readers {
		if h.Except, err = s.exceptedReaders(ctx, q); err != nil {
			return nil, nil, nil, err
		}
	}
	if h.Difference, err = s.compiler.differenceBetween(ctx, q, built); err != nil {
		return nil, nil, nil, err
	}
	h.Alarms, losses = continuedAlarms(q, old, next)
	if old == next && h.Alarms != nil && slices.Contains(spec.ChangedMembers(q.Spec, built.Spec), "pattern") {
		h.Alarms, losses = nil, sweep.LossList{{Text: "the old spec is no longer valid, so its alarms cannot be cleared"}}
	}
	v.Handover = h
	built = q.WithVersion(v, catalogue.Building)
	missing, err := s.planSeeds(ctx, q, built, old, next)
	if err != nil {
		return nil, nil, nil, err
	}
	losses = append(losses, missing...)
	losses = append(losses, s.compiler.lossesBySchemas(ctx, q, next)...)
	if repeats, err := s.repeatsAfterWriter(built); err != nil {
		return nil, nil, nil, err
	} else if repeats {
		losses = append(losses, sweep.Repetition("a query that it depends on is being rebuilt, and a sink would get all "+
			"rows a second time unless that has finished first"))
	}
	losses = append(losses, lossesOfHalt(q, built, old, &saved)...)
	if old.PairsOnArrival != next.PairsOnArrival && h.SameTime && !next.Changes && saved.Rows.In > 0 {
		losses = append(losses, sweep.Loss{Repeats: old.PairsOnArrival, Text: "only one of the two specs has a join that " +
			"emits pairs without waiting for the watermark, so the newest pairs would be missing or repeated"})
	}
	rows, periods := seams(old, next, h, &saved)
	gaps := append(s.gapsInOutput(q, &saved, next, h), rows...)
	if appends, err := s.feedsAppendingSink(built); appends || err != nil {
		losses = slices.Concat(losses, gaps, otherWindows(old, next, &saved, periods))
		return h, losses, omittedWithdrawals(q, built), err
	}
	return h, losses, append(gaps, periods...), nil
}

// lossesOfHalt says what built repeats or misses if q, whose plan is old, never continues from the checkpoint saved.
func lossesOfHalt(q, built *catalogue.Query, old *plan.Plan, saved *checkpoint.Checkpoint) (losses sweep.LossList) {
	_, isCertain := counterparts(q, built)
	waits, _ := old.Waits()
	switch {
	case !built.Handover.Halt:
	case saved.IsWithinOutput():
		losses = append(losses, sweep.Repetition(catalogue.StoppedInOutput))
	case !isCertain && !saved.ReadsEvenly() && (old.PairsOnArrival || !waits && !old.Changes):
		losses = append(losses, sweep.Repetition("it has stopped at different offsets in two sources with the same topic, "+
			"and may repeat or miss rows unless it is resumed first"))
	}
	return losses
}

// planSeeds completes the handover of built with the tables that start from the stored rows of q. It returns the losses
// of sweep.Losses.OfHandover that remain.
func (s *Service) planSeeds(
	ctx context.Context, q, built *catalogue.Query, old, next *plan.Plan,
) (sweep.LossList, error) {
	has, err := s.compiler.clusterHas(ctx, feature.Seeds)
	var obstacles map[int]error
	if has {
		h := built.Handover
		h.Seeds, obstacles = s.losses.Seeds(ctx, q, built, old, next)
		h.SeedsReaders = h.Readers
	}
	return s.losses.OfHandover(ctx, q, built, next, obstacles), err
}

// withoutSeeded removes the warnings that a table of next lacks rows, if it gets these from its predecessor.
func (s *Service) withoutSeeded(warnings spec.Warnings, h *catalogue.Handover, next *plan.Plan) spec.Warnings {
	seeded := h.Seeds.MissingBeginnings(next, s.topics)
	return slices.DeleteFunc(warnings, func(text string) bool { return slices.Contains(seeded, text) })
}

// planOfState returns the plan of q. If an upgrade has made the sink of q invalid, it is the plan without that sink,
// which has the same tables.
func (s *Service) planOfState(ctx context.Context, q *catalogue.Query) (*plan.Plan, error) {
	p, err := s.catalogue.Compile(ctx, q)
	var members map[string]json.RawMessage
	if !isRefusal(err) || !q.NeedsUpgrade() || json.Unmarshal(q.Spec, &members) != nil {
		return p, err
	}
	delete(members, "sink")
	v := q.Version
	v.Spec, v.Formats = bus.EncodeDoc(members), q.SourceFormats()
	return s.catalogue.Compile(ctx, q.WithVersion(v, q.Role))
}

func readsSourceTables(p *plan.Plan) bool {
	return slices.ContainsFunc(p.Sources, func(s plan.Source) bool { return s.Cuts && s.Table })
}

// gapsInOutput says what the results and a sink without a key would miss or repeat after q has ended, or after a change
// of its tables. next is the plan that takes over at the checkpoint saved.
func (s *Service) gapsInOutput(
	q *catalogue.Query, saved *checkpoint.Checkpoint, next *plan.Plan, h *catalogue.Handover,
) (losses sweep.LossList) {
	if h.NewTables && next.Changes && h.Difference == nil {
		losses = append(losses, sweep.Loss{Text: "its tables have changed, so its results and sinks without a key would " +
			"miss the changes since then"})
	}
	readsOn := func(source plan.Source) bool {
		at := slices.IndexFunc(q.Parsed.Topics(), func(old *spec.Source) bool { return old.Topic == source.Topic })
		if !source.UntilEnd || source.Static || at < 0 || at >= len(saved.Sources) {
			return !source.UntilEnd
		}
		for number, read := range saved.Sources[at].Partitions {
			if p, err := s.topics.Partition(source.Topic, int32(number)); err != nil || p.Acknowledged() > read.Offset {
				return true
			}
		}
		return false
	}
	waits, _ := next.Waits()
	keepsRows := waits || !next.Changes && next.Window != nil
	if saved.HasEnded() && saved.Rows.Out > 0 && keepsRows && slices.ContainsFunc(next.Sources, readsOn) {
		losses = append(losses, sweep.Repetition("the end of its input has closed its last groups and windows, which the "+
			"new spec would write again with further records"))
	}
	return losses
}

// handoverObstacle says why no version can take over from q, or returns "".
func (s *Service) handoverObstacle(q *catalogue.Query) (string, error) {
	if q.Unreadable != nil {
		return "its stored spec cannot be read", nil
	}
	writer, err := s.catalogue.Outdated(q)
	if writer != "" || q.Truncated != nil {
		return "one of its inputs has just been rebuilt, restarted or truncated", err
	}
	return "", err
}

// adviceOnObstacle says what to do about the result of handoverObstacle.
func (s *Service) adviceOnObstacle(q *catalogue.Query) string {
	if s.followsReplacement(q) {
		return "try again when " + howto.ShowQuery.For(q.Name) + " no longer shows a rebuild"
	}
	return howto.RebuildWithSpec.For(q.Name) + " computes all rows again"
}

// followsReplacement reports whether q is being handed over, or is about to be, after a query that it reads.
func (s *Service) followsReplacement(q *catalogue.Query) bool {
	return q.Rebuild != nil && q.Rebuild.Handover != nil && !s.statuses.HasFailed(q.Rebuild) ||
		s.rebuilder.replacedWriter(q) != nil
}

func errNotMoved(name, node string) error {
	return fault.New(fault.Invalid, "invalid_parameter", "a query is changed on its present node: %s moves it",
		howto.MoveQuery.For(name, node)).With("parameter", "node")
}

func errSwitching(q *catalogue.Query) error {
	return errNotReplaceable(q, "its last rebuild is still switching to the new version: try again when "+
		howto.ShowQuery.For(q.Name)+" no longer shows a rebuild")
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
	h.Counterparts, _ = counterparts(q, built)
	oldWaits, _ := old.Waits()
	nextWaits, _ := next.Waits()
	h.SameTime = oldWaits && nextWaits && haveSameEventTimes(q, built)
	return h
}

// counterparts returns Handover.Counterparts, which matter only if q reads a topic several times. Sources with the
// same filter correspond to each other, and the remaining ones correspond in their order. isCertain is false if their
// order has decided.
func counterparts(q, built *catalogue.Query) (list []int, isCertain bool) {
	old, next := q.Parsed.Topics(), built.Parsed.Topics()
	list, isCertain = slices.Repeat([]int{-1}, len(next)), true
	isAlike := func(a, b *spec.Source) bool {
		return filterOf(a) == filterOf(b) && eventTimeOf(a) == eventTimeOf(b) && (a.Table == nil) == (b.Table == nil)
	}
	for _, matches := range []func(a, b *spec.Source) bool{isAlike, func(_, _ *spec.Source) bool { return true }} {
		for i, source := range next {
			var free []int
			for k := range old {
				if list[i] < 0 && old[k].Topic == source.Topic && matches(old[k], source) && !slices.Contains(list, k) {
					free = append(free, k)
				}
			}
			if free != nil {
				list[i], isCertain = free[0], isCertain && len(free) == 1
			}
		}
	}
	return list, isCertain
}

func filterOf(s *spec.Source) string {
	if s.Filter == nil {
		return ""
	}
	return s.Filter.Expr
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

// dropsWatermark reports whether a record from the future has moved the watermark of q, and built has another limit for
// such records. With that watermark, built would find all further records late.
func (s *Service) dropsWatermark(q, built *catalogue.Query, saved *checkpoint.Checkpoint) bool {
	hasOtherLimit := func(source *spec.Source) bool {
		return slices.ContainsFunc(q.Parsed.Topics(), func(old *spec.Source) bool {
			return old.Topic == source.Topic && old.MaxAhead != source.MaxAhead
		})
	}
	return saved.ClosedBefore(0) > s.clock.Now().UnixMilli() && slices.ContainsFunc(built.Parsed.Topics(), hasOtherLimit)
}

func eventTimeOf(s *spec.Source) string {
	if s.EventTime == nil {
		return ""
	}
	return s.EventTime.Text
}

// repeatedHandover returns the handover of q.Rebuild, or nil, with the consent of a request that repeats its spec.
func (s *Service) repeatedHandover(ctx context.Context, q *catalogue.Query) *catalogue.Handover {
	if q.Rebuild.Handover == nil {
		return nil
	}
	h := *q.Rebuild.Handover
	s.describeRequest(ctx, q, &h)
	return &h
}

// describeRequest sets the parts of a handover that depend on the request and on the present state of q. A query that
// is paused or has failed is halted at once, so that resuming it does not let the old spec process more records.
func (s *Service) describeRequest(ctx context.Context, q *catalogue.Query, h *catalogue.Handover) {
	h.AllowLoss = h.AllowLoss || loss.Allowed(ctx)
	h.Halt = h.Halt || q.Paused || q.NeedsUpgrade() || s.statuses.HasFailed(q)
	if q.Paused {
		h.PausedAt = new(q.Resumes)
	}
}

// addHandoverIfNeeded gives v, the new version of the dependent q with the plan next, a handover if a plain rebuild
// would be refused, and a handover loses nothing: it repeats no rows in a sink, and can start from stored rows. That is
// so with consent too, which may be meant for another dependent.
func (c *cascade) addHandoverIfNeeded(q *catalogue.Query, v *catalogue.Version, next *plan.Plan) error {
	built := q.WithVersion(*v, catalogue.Building)
	repeats := c.losses.Repeats(q, built)
	if c.change.Erase != nil || !repeats && c.losses.MissingRecords(q) == "" || c.isSwitching(q) {
		return nil
	}
	if err := storedRefusal(q, built, next); err != nil && repeats && !loss.Allowed(c.ctx) && c.isAuthorized(q) {
		return err
	}
	h, losses, minor, err := c.planHandover(authz.Unrestricted(c.ctx), q, built, next)
	if fault.KindOf(err) == fault.Conflict || isRefusal(err) {
		return nil
	}
	if err != nil || len(losses) > 0 || !repeats && h.Seeds == nil {
		return err
	}
	v.Handover = h
	if c.isAuthorized(q) {
		c.accepted = append(c.accepted, minor.Warnings(q.Name)...)
	}
	return nil
}
