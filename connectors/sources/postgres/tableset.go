package postgres

import (
	"slices"
	"strings"

	"leat/connectors/sources/cdc"
	"leat/internal/howto"
	"leat/queries/source/store"
)

// tableSet has the tables of a run and the work that is pending for them. It takes a table out of the cut when the
// table needs a copy or has to stop, and then cancels its copy and its suspicion.
type tableSet struct {
	*session

	all []*table // in the order of the spec
	// epoch is a generation counter, unrelated to a job's epoch. It is incremented whenever a table changes its state
	// or its columns, which invalidates every cached relation.table.
	epoch uint64

	copying  *tableCopy // the copy in progress, or nil
	suspects []*table   // the tables whose field suspicion is set
	changing []*table   // queue of the tables with a migration or a backfill; some may be done
}

// loadTables reads the stored states of the tables. If the user has requested a copy of a table that is not in the
// state Following, it queues that copy. A followed table stays in the cut until its requested copy begins.
func (ts *tableSet) loadTables(specs []cdc.Table, writers []*store.TableWriter) error {
	for i, w := range writers {
		t, err := loadTable(i, specs[i], w)
		if err != nil {
			return err
		}
		ts.all = append(ts.all, t)
		if t.isRequested() && t.state != store.Following {
			ts.recopy(t, requested)
		}
	}
	return nil
}

// reshape makes t write further records with the definition s. The earlier records are not converted, so a copy has to
// replace them. The caller must call t.describe.
func (ts *tableSet) reshape(t *table, s shape) {
	t.migration, t.detail.Backfill = nil, nil
	t.detail.Shape, t.layout = s, newLayout(s)
	ts.epoch++
}

// recopy takes a table out of the cut until a new copy has ended.
func (ts *tableSet) recopy(t *table, reason string) {
	ts.Logger.Info("a table will be copied again", "table", t.Name, "reason", reason)
	ts.removeFromCut(t, store.Waiting, reason, false)
}

// stop takes a table out of the cut and ignores its changes, until the user requests a copy.
func (ts *tableSet) stop(t *table, reason string) {
	reason += "; then run " + howto.CopyTable.For(ts.Source.Name, t.Topic)
	ts.Logger.Warn("a table has stopped", "table", t.Name, "reason", reason)
	ts.removeFromCut(t, store.Stopped, reason, true)
}

func (ts *tableSet) removeFromCut(t *table, state store.State, reason string, needsRequest bool) {
	ts.endCopyOf(t)
	ts.clearSuspicion(t)
	t.state, t.migration = state, nil
	t.detail = detail{
		Shape: t.detail.Shape, Truncated: t.detail.Truncated, NeedsRequest: needsRequest, Enums: t.detail.Enums,
	}
	t.describe(func(d *store.Table) { d.Reason, d.Request = reason, t.Request })
	ts.epoch++
}

// dropChange is called for a change that cannot be stored. It queues a copy of t, unless t is already waiting for one.
func (ts *tableSet) dropChange(t *table, reason string) {
	if t.state != store.Waiting {
		ts.recopy(t, reason)
	}
}

// copyOf returns the copy in progress if it is copying t, and otherwise nil.
func (ts *tableSet) copyOf(t *table) *tableCopy {
	if ts.copying != nil && ts.copying.table == t {
		return ts.copying
	}
	return nil
}

func (ts *tableSet) endCopy() {
	ts.copying.dropChunk()
	ts.copying = nil
	ts.epoch++
}

// endCopyOf ends the copy of t, if it is in progress.
func (ts *tableSet) endCopyOf(t *table) {
	if ts.copyOf(t) != nil {
		ts.endCopy()
	}
}

// followRename updates the table name that the copy in progress queries, if it is copying t and t has been renamed.
func (ts *tableSet) followRename(t *table) {
	if c := ts.copyOf(t); c != nil {
		if name := strings.TrimPrefix(c.from, "ONLY "); name != t.seen.Name {
			c.dropChunk()
			c.from = strings.TrimSuffix(c.from, name) + t.seen.Name
		}
	}
}

// queueBackfill adds t to ts.changing, unless it is already there.
func (ts *tableSet) queueBackfill(t *table) {
	if !slices.Contains(ts.changing, t) {
		ts.changing = append(ts.changing, t)
	}
}
