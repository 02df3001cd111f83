package postgres

import (
	"slices"

	"leat/queries/source/postgres/pgcatalog"
	"leat/queries/source/store"
)

// suspicion means that a table has other files than its shape says. That is in order if the stream brings a TRUNCATE
// of the transaction that has replaced them. Otherwise the rows may have changed without a trace in the stream. The cut
// stays where it is until that is known.
type suspicion struct {
	writer   uint32 // see observed
	identity pgcatalog.Identity
	until    lsn // the TRUNCATE would come before it
}

// inspect observes one table now, and acts on the result.
func (r *run) inspect(t *table) error {
	seen, err := r.catalog.observe(r.ctx, []*table{t})
	if err != nil {
		return err
	}
	return r.review(seen)
}

// review changes the states of tables according to an observation. An observation is ahead of the stream, so a table
// leaves the cut before the cut reaches the change that was observed, unless it has passed that already.
func (r *run) review(seen observation) error {
	if seen.publication != r.position.Origin.Publication || seen.inserts.dropped {
		return r.startOver("the publication has been dropped")
	}
	for _, o := range seen.tables {
		if t := o.table; o.serial > t.seen.serial {
			t.seen = o
			r.reviewKeyless(t)
			if err := r.trackColumns(t); err != nil {
				return err
			}
			r.reviewTable(t)
			t.reviewOmitted()
		}
	}
	return nil
}

func (r *run) reviewTable(t *table) {
	now := t.observedShape()
	switch problem := t.seen.problem; {
	case t.detail.NeedsRequest:
	case problem != "":
		if t.state != store.Stopped || t.writer.Table().Reason != problem {
			r.Logger.Warn("a table has stopped", "table", t.Name, "reason", problem)
			r.leave(t, store.Stopped, problem, false)
		}
	case t.state == store.Stopped:
		r.copyAgain(t, "the table had stopped, and can be followed again")
	case t.state == store.Waiting: // its copy will begin with the shape that was seen last
		if c := r.copy; c != nil && c.table == t && (c.shape.difference(now) != "" || c.shape.Identity != now.Identity) {
			r.endCopy()
		}
	default:
		if reason := t.detail.Shape.difference(now); reason != "" {
			r.copyAgain(t, reason)
			break
		}
		r.reviewFiles(t)
		// Changes such as NOT NULL or a new value of an enum leave the rows alone.
		if s := &t.detail.Shape; !slices.Equal(s.Columns, now.Columns) || !slices.Equal(s.Labels, now.Labels) {
			s.Columns, s.Labels = now.Columns, now.Labels
			t.describe(nil)
		}
	}
	if t.detail.Truncated != 0 && t.seen.snapshot.sees(t.detail.Truncated) {
		t.detail.Truncated = 0
		t.describe(nil)
	}
}

// reviewFiles compares the files of a table whose shape is the same otherwise.
func (r *run) reviewFiles(t *table) {
	was, now, truncated := &t.detail.Shape.Identity, t.seen.Identity, t.detail.Truncated
	switch {
	case now == *was || t.suspicion != nil:
	case truncated != 0 && !t.seen.snapshot.sees(truncated): // the observation is older than the stream
	case now.Extends(*was) || truncated != 0 && truncated == t.seen.writer:
		*was = now
		t.describe(nil)
	default:
		t.suspicion = &suspicion{writer: t.seen.writer, identity: now, until: t.seen.flushed}
		r.suspects = append(r.suspects, t)
	}
}

// noteTruncate remembers that the current transaction has given new files to a table.
func (r *run) noteTruncate(t *table) {
	t.detail.Truncated = r.transaction.xid
	if s := t.suspicion; s != nil && s.writer == r.transaction.xid {
		t.detail.Shape.Identity = s.identity
		r.clearSuspicion(t)
	}
	t.describe(nil)
}

func (r *run) clearSuspicion(t *table) {
	t.suspicion = nil
	r.suspects = slices.DeleteFunc(r.suspects, func(other *table) bool { return other == t })
}
