package postgres

import (
	"leat/connectors/sources/cdc"
	"leat/log/bus"
	"leat/queries/source/store"
)

// reviewName stores where the last observation has found a table. A copy continues under the new name.
func (r *run) reviewName(t *table) {
	now, stored := t.seen.Trace, t.writer.Table()
	if now != (cdc.Trace{Name: stored.Name, ID: stored.ID, Renamed: stored.Renamed}) {
		if now.Renamed != "" && now.Renamed != stored.Renamed {
			r.Logger.Info("a table has been renamed, and is still followed", "table", t.Name, "name", now.Renamed)
		}
		t.describe(func(d *store.Table) { d.ID, d.Renamed = now.ID, now.Renamed })
	}
	r.followRename(t)
}

// vacatedNames returns the names of the renamed tables, as a JSON array. Another table may take one at any time.
func (r *run) vacatedNames() string {
	var names []string
	for _, t := range r.tables {
		if t.seen.Trace.Renamed != "" {
			names = append(names, t.Name)
		}
	}
	if len(names) == 0 { // the usual case, which is part of every check
		return "[]"
	}
	return string(bus.EncodeDoc(names))
}
