package postgres

import (
	"leat/connectors/sources/cdc"
	"leat/internal/howto"
	"leat/queries/source/store"
)

// loadTables reads the stored states of the tables, and takes up the user's requests for those that are not followed.
// A table that is followed stays in the cut until it is its turn to be copied.
func (r *run) loadTables(specs []cdc.Table, writers []*store.TableWriter) error {
	for i, w := range writers {
		t, err := loadTable(i, specs[i], w)
		if err != nil {
			return err
		}
		r.tables = append(r.tables, t)
		if t.isRequested() && t.state != store.Following {
			r.copyAgain(t, requested)
		}
	}
	return nil
}

// reshape makes the further records of a table have another shape, and leaves the earlier ones to a copy. The caller
// describes the table.
func (r *run) reshape(t *table, s shape) {
	t.migration, t.detail.Backfill = nil, nil
	t.detail.Shape, t.layout = s, newLayout(s)
	r.epoch++
}

// copyAgain takes a table out of the cut until a new copy has ended.
func (r *run) copyAgain(t *table, reason string) {
	r.Logger.Info("a table will be copied again", "table", t.Name, "reason", reason)
	r.leave(t, store.Waiting, reason, false)
}

// stop takes a table out of the cut and ignores its changes, until the user requests a copy.
func (r *run) stop(t *table, reason string) {
	reason += "; then run " + howto.CopyTable.For(r.Name, t.Topic)
	r.Logger.Warn("a table has stopped", "table", t.Name, "reason", reason)
	r.leave(t, store.Stopped, reason, true)
}

func (r *run) leave(t *table, state store.State, reason string, needsRequest bool) {
	r.endCopyOf(t)
	r.clearSuspicion(t)
	t.state, t.migration = state, nil
	t.detail = detail{
		Shape: t.detail.Shape, Truncated: t.detail.Truncated, NeedsRequest: needsRequest, Enums: t.detail.Enums,
	}
	t.describe(func(d *store.Table) { d.Reason, d.Request = reason, t.Request })
	r.epoch++
}

// miss notes that a change of a table cannot be stored.
func (r *run) miss(t *table, reason string) {
	if t.state != store.Waiting {
		r.copyAgain(t, reason)
	}
}
