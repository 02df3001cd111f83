package view

import (
	"context"
	"slices"

	"leat/queries/output"
	"leat/queries/relation"
	"leat/queries/results"
	"leat/queries/stored/authz"
	"leat/queries/stored/catalogue"
)

// A subscription outlives a replacement if the difference between the two versions is that between their views. It is
// not if some rows are final or have windows, and it would not help a subscriber whose keys have another meaning.
// After an upgrade, both versions have the same spec, so the results lead from one view to the other in any case.

// continuesView reports whether that is so for a version next that follows old.
func continuesView(old, next *catalogue.Query) bool {
	isTable := func(v *catalogue.Query) bool {
		return v.Parsed != nil && v.Parsed.Rows.Changes != relation.AppendOnly && !v.Parsed.Rows.Windowed
	}
	if next.IsUpgrade() {
		return !next.HasDifference() || !next.Handover.Difference.Rekeyed
	}
	return next.HasDifference() && !next.Handover.Difference.Rekeyed && isTable(old) && isTable(next) &&
		readsNothingNew(old, next)
}

// readsNothingNew reports whether a token that covers old also covers next. That is not known if next reads another
// query, whose inputs may have changed.
func readsNothingNew(old, next *catalogue.Query) bool {
	covered := authz.TouchedByVersion(old).Topics
	isNew := func(topic string) bool { return !slices.Contains(covered, topic) }
	return len(next.Reads) == 0 && !slices.ContainsFunc(authz.TouchedByVersion(next).Topics, isNew)
}

// resumableVersion returns the version of q with an ID, or nil unless that is q or only upgrades have followed it.
// Other versions may have rows that the subscriber's token does not cover.
func resumableVersion(q *catalogue.Query, id string) *catalogue.Query {
	for _, v := range slices.Backward(q.WithEarlier()) {
		if v.ID == id {
			return v
		}
		if !v.IsUpgrade() {
			break
		}
	}
	return nil
}

// passReplacement passes on the last changes of the subscription's version and the difference of the next one, and
// moves the mark to that version of q. If the difference is not done, it sets s.awaitsDifference instead.
func (s *Subscription) passReplacement(ctx context.Context, q *catalogue.Query, take func(Change) error) error {
	at := slices.IndexFunc(q.Earlier, func(v *catalogue.Query) bool { return v.ID == s.at.id })
	if at < 0 || !continuesView(q.Earlier[at], q.WithEarlier()[at+1]) {
		return errGone(q.Name, becauseReplaced)
	}
	old, next, docs := q.Earlier[at], q.WithEarlier()[at+1], s.views.config.Docs
	d, _, err := results.LoadDifference(docs, next)
	s.awaitsDifference = !d.Done
	if err != nil || !d.Done {
		return err
	}
	last, err := old.Bounds(docs)
	if err != nil {
		return err
	}
	own, err := next.Bounds(docs)
	if s.awaitsDifference = next.AwaitsTakeover(&own); err != nil || s.awaitsDifference {
		return err
	}
	if last.Ends == nil || own.TookOver == nil {
		return errGone(q.Name, becauseReplaced)
	}
	for _, r := range []output.Range{
		output.Results.Range(old.ID, s.at.offset, last.Ends[output.Results]),
		output.Results.Range(catalogue.DifferenceID(next.ID), d.From, d.End),
	} {
		l := s.views.logsOf(old)
		l.topic, s.at.offset = r.Topic, r.From
		if err := s.readChanges(ctx, l, r.To, nil, take); err != nil {
			return err
		}
	}
	s.at = s.views.markOf(next, own.TookOver[output.Results])
	return nil
}
