package change

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"leat/codecs"
	"leat/internal/fault"
	"leat/internal/howto"
	"leat/internal/loss"
	"leat/internal/usertext"
	"leat/queries/output"
	"leat/queries/plan/statecompat"
	"leat/queries/sink"
	"leat/queries/spec"
	"leat/queries/stored/authz"
	"leat/queries/stored/catalogue"
)

// sinkMembers has the members of a spec that name the sinks of the logs.
var sinkMembers = map[output.Log]string{output.Results: "sink", output.Late: "late", output.Dead: "on_error"}

// drainRemovedSinks lets the sinks finish that the named query has and the spec in body lacks, and has the results of
// loss.Check for the rows that remain. An edit stops such a sink at once, whereas one that takes its place gets these
// rows. Call it before the transaction of the edit, which reports a missing query or an invalid spec.
func (s *Service) drainRemovedSinks(
	ctx context.Context, name string, body []byte, dryRun bool,
) (warnings []string, _ error) {
	_, root := spec.NewReader(usertext.PlainJSON(body))
	q, err := s.catalogue.Find(name)
	if err != nil || root.Member("name") == nil || authz.CheckQuery(ctx, q) != nil {
		return nil, nil
	}
	removed := slices.DeleteFunc(slices.Clone(q.Sinks), func(to sink.Sink) bool {
		member := root.Member(sinkMembers[to.Log])
		return member != nil && member.Kind == codecs.Object
	})
	damage := loss.Damage{Action: fmt.Sprintf("removing a sink of query %q", name)}
	return s.checkDrained(ctx, q, removed, damage, dryRun || s.runsNoJobs)
}

// editSinks records where the sinks begin that an edit has given q, and which keys it abandons. e must have the new
// spec and its changes.
func (s *Service) editSinks(ctx context.Context, q *catalogue.Query, e *editedEntry) error {
	if e.changes.NewResultSink() != nil && len(q.Unswept()) > 0 {
		return fault.New(fault.Conflict, codeIncompatible, "the sink has yet to delete the rows of an earlier run, so "+
			"an edit cannot replace it: %s does", howto.ReplaceWithSpec.For(q.Name)).With("differences", []string{"/sink"})
	}
	e.noteAbandonedKeys(q)
	sinks := e.changes.NewSinks()
	if sinks == nil {
		return nil
	}
	if err := s.topics.Barrier(ctx, q.Shard); err != nil {
		return fmt.Errorf("wait for the log to catch up: %w", err)
	}
	e.SinkStarts = map[output.Log]sink.Start{}
	maps.Copy(e.SinkStarts, q.SinkStarts)
	for _, to := range sinks {
		start, err := s.startOf(q, to)
		if err != nil {
			return err
		}
		start.Edit = e.Resumes
		e.SinkStarts[to.Log] = start
	}
	return nil
}

// startOf returns where a new sink of q begins, without Start.Edit.
func (s *Service) startOf(q *catalogue.Query, to statecompat.NewSink) (sink.Start, error) {
	before, old := q.SinkStarts[to.Log], q.SinkOf(to.Log)
	start := sink.Start{View: to.View, Namespaces: before.Namespaces}
	if old != nil && old.Namespace != "" && !slices.Contains(start.Namespaces, old.Namespace) {
		start.Namespaces = append(slices.Clip(start.Namespaces), old.Namespace)
	}
	if to.Continues { // the new sink finds later progress itself, if both have it in the same shard
		progress, err := s.catalogue.SinkProgress(q, old)
		start.From = max(before.From, progress.Done)
		return start, err
	}
	own, err := s.topics.Partition(to.Log.Topic(q.ID), 0)
	if fault.KindOf(err) == fault.NotFound { // the job has never begun
		return start, nil
	}
	start.From = own.Next
	if results := q.SinkOf(output.Results); err == nil && to.Log == output.Dead && results != nil {
		// A webhook gives up some rows before it waits and asks for "on_error", whose topic then has to get them too.
		var progress sink.Progress
		if progress, err = s.catalogue.SinkProgress(q, results); progress.Skipped > 0 {
			start.From = before.From
		}
	}
	return start, err
}

// noteAbandonedKeys makes a sweep due if the target of the sink may get or keep keys that the view no longer has.
func (e *editedEntry) noteAbandonedKeys(q *catalogue.Query) {
	edited, to, reshapes := q.WithEntry(e.Entry), e.changes.NewResultSink(), e.changes.Reshapes()
	e.Reshaped = e.Reshaped || reshapes && q.Parsed.Rows.HasView()
	keepsTarget := to == nil || to.SameTarget && q.SharesKeysWith(edited)
	if !keepsTarget {
		e.EditedKeys, e.Rekeyed = false, nil
	}
	if reshapes && edited.HasComputedKeys() && (keepsTarget || to.View) {
		e.EditedKeys = true
	}
	if to != nil && keepsTarget && !to.SameKey && q.Parsed.Rows.HasView() {
		e.EditedKeys = true
		e.Rekeyed = append(slices.Clip(e.Rekeyed), catalogue.RekeyedSink{Spec: q.Spec, Formats: q.Formats})
	}
}
