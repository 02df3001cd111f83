package change

import (
	"context"
	"slices"

	"leat/queries/spec"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

// pendingEdit is an edit that the job of its query has yet to follow. Until then the old spec processes new records,
// and the view has the old fields.
type pendingEdit struct {
	query    *catalogue.Query
	before   checkpoint.Checkpoint // from before the edit
	rewrites bool                  // the job writes all running groups again, with other fields
	// onlyTypes means that these fields differ only in their types. So no row may have to be written.
	onlyTypes bool
}

// isRewrite reports whether the edit that has just led to a query changes the rows which its view has.
func isRewrite(edited *catalogue.Query) bool {
	return edited.RewriteEdit > 0 && edited.RewriteEdit == edited.Resumes
}

// newPendingEdit returns what to wait for after an edit, or nil. Call it before the edit is stored.
func (s *Service) newPendingEdit(old, edited *catalogue.Query) *pendingEdit {
	saved, _, err := checkpoint.Load(s.docs, old.Shard, old.ID)
	// The error can be dropped, because Service.edit has just loaded the same checkpoint.
	if err != nil || s.runsNoJobs || old.Parsed == nil || edited.Parsed == nil {
		return nil
	}
	if isRewrite(edited) {
		return &pendingEdit{query: edited, before: saved, rewrites: saved.Rows.Out > 0}
	}
	// During an upgrade, the job does not report the end of a rewrite. So it is inferred from the counters.
	isNew := func(name string) bool { return !slices.Contains(old.Parsed.Rows.Members, name) }
	adds := slices.ContainsFunc(edited.Parsed.Rows.Members, isNew)
	reshapes := adds || retypedColumns(old, edited) != nil
	return &pendingEdit{edited, saved, reshapes && hasEndlessGroups(edited.Parsed.Rows) && saved.Rows.Out > 0, !adds}
}

// hasRewritten reports whether the new job has emitted all groups. last is a checkpoint of the old job.
func (e *pendingEdit) hasRewritten(last, saved *checkpoint.Checkpoint) bool {
	return (saved.Rows.Out > last.Rows.Out || e.onlyTypes && saved.Epoch > last.Epoch) && !saved.HoldsChanges()
}

// awaitEdit waits up to startTimeout until a new job has claimed the query, and has written the groups that get other
// fields. So a record that is produced after the call meets the new spec, and a SELECT finds the new columns. It
// returns a warning if the groups have not been written. e may be nil.
func (s *Service) awaitEdit(ctx context.Context, e *pendingEdit) spec.Warnings {
	if e == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for q, last := e.query, e.before; !q.Paused && ctx.Err() == nil; {
		changed := s.docs.DocsChanged(q.Shard)
		switch saved, _, err := checkpoint.Load(s.docs, q.Shard, q.ID); {
		case err != nil:
		case saved.Completed, isRewrite(q) && saved.HasRewritten(q.RewriteEdit):
			return nil
		case saved.Generation == last.Generation: // the old job may still commit
			last = saved
		case !isRewrite(q) && (!e.rewrites || e.hasRewritten(&last, &saved)):
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	if !e.rewrites {
		return nil
	}
	const text = "the rows of the view have their old fields until the query has written them again"
	if isRewrite(e.query) {
		return spec.Warnings{text + "; SELECT cannot read it before that"}
	}
	return spec.Warnings{text}
}
