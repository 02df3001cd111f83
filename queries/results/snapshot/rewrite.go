package snapshot

import (
	"cmp"
	"context"
	"fmt"

	"leat/internal/howto"
	"leat/internal/readscope"
	"leat/log/bus"
	"leat/queries/sql/sqlstate"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/moments"
)

// An edit of running groups changes the columns of a view at once, and its rows when the job has written them again. A
// statement must get both from one spec. So it waits for the rows of the edit to which it has been bound, and checks
// for a later edit after it has chosen its rows.

// awaitRewrite waits until the view t has no rows from before its last edit. Patience.Most does not limit the wait,
// because such rows would be wrong, and not just stale.
func (w *waiting) awaitRewrite(ctx context.Context, t Table) error {
	if t.RewriteEdit == 0 {
		return nil
	}
	seeker := moments.Seeker{Finder: w.config.Moments, Clock: w.config.Clock, Urgent: true}
	for {
		q, err := w.boundVersion(t)
		if err != nil {
			return err
		}
		saved, err := w.checkpointOf(q)
		switch {
		case err != nil, saved != nil && saved.HasRewritten(t.RewriteEdit):
			return err
		case !q.Paused && !w.hasFailed(q):
		case saved == nil || saved.Rows.Out == 0:
			return nil
		default:
			return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState,
				"view %q has rows from before its last edit, because its query %s", q.Name, w.whyHopeless(q)).
				WithHint("It writes them again when it runs; %s says more.", howto.ShowQuery.For(q.Name))
		}
		behind := moments.Cut{Behind: []moments.Query{{ID: q.ID, Name: q.Name, Shard: q.Shard}}}
		if err := seeker.Wait(ctx, &behind); err != nil {
			return err
		}
	}
}

// boundVersion is like version, and also fails if an edit has changed the rows since the statement was bound to t.
func (r *Reader) boundVersion(t Table) (*catalogue.Query, error) {
	q, err := r.version(t.Writer)
	if err == nil && q.RewriteEdit != t.RewriteEdit {
		return nil, errEdited(q.Name)
	}
	return q, err
}

func errEdited(query string) error { return errChanged(fmt.Sprintf("query %q was edited", query)) }

// checkRewrite returns an error if the rows of the view t at m may stem from another spec than its columns. It must be
// called after the rows have been chosen.
func (r *Reader) checkRewrite(ctx context.Context, t Table, m *Moment) error {
	q, err := r.boundVersion(t)
	if err != nil {
		return err
	}
	saved, err := r.checkpointOf(q)
	if saved == nil {
		return err
	}
	if saved.Rewrite.Edit > t.RewriteEdit { // this node has yet to hear of the edit, and needs it for the next binding
		return cmp.Or(r.config.Topics.Barrier(readscope.Without(ctx), bus.MetaShard), errEdited(q.Name))
	}
	if end := m.round(t.Writer, 0).End; end == nil || *end >= saved.Rewrite.End {
		return nil
	}
	if m.kept != nil {
		return errMomentLost("a query has been edited")
	}
	return errEdited(q.Name)
}
