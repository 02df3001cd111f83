package postgres

import (
	"context"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"leat/connectors/sources/cdc"
	"leat/connectors/sources/postgres/introspect"
	"leat/log/bus"
	"leat/queries/source/store"
)

// locator decides which table of the database each table of a run stands for; see cdc.Place. It is used during an
// observation, and catalog.mu protects it.
type locator struct {
	tables []*table // all of the run
	traces map[*table]cdc.Trace
}

// newLocator has to be called by the goroutine of the run.
func newLocator(tables []*table) locator {
	l := locator{tables: tables, traces: make(map[*table]cdc.Trace, len(tables))}
	for _, t := range tables {
		l.traces[t] = cdc.TraceOf(t.Name, t.writer.Table())
	}
	return l
}

// locate returns the tables that have to be observed, and the names to describe them by. If one of the given tables has
// been renamed or replaced, it returns all tables of the run, because they may have exchanged their names.
func (l *locator) locate(ctx context.Context, conn *pgconn.PgConn, tables []*table) ([]*table, []string, error) {
	traces, names := make([]cdc.Trace, len(tables)), make([]string, len(tables))
	for i, t := range tables {
		traces[i] = l.traces[t]
	}
	places, err := introspect.Locate(ctx, conn, traces)
	if err != nil {
		return nil, nil, err
	}
	for i, t := range tables {
		now := cdc.Trace{Name: t.Name, ID: places[i].ID}
		switch names[i] = places[i].Name; {
		case names[i] == "" && places[i].Moved == "": // it has been dropped, and may be restored under its last name
			names[i], now.Renamed = t.Name, traces[i].Renamed
		case names[i] == "": // it has taken the name of another table of the source
			names[i] = t.Name
		case names[i] != t.Name:
			now.Renamed = names[i]
		}
		if now != traces[i] && len(tables) < len(l.tables) {
			return l.locate(ctx, conn, l.tables)
		}
		l.traces[t] = now
	}
	return tables, names, nil
}

// reviewName stores where the last observation has found a table. A copy continues under the new name.
func (r *run) reviewName(t *table) {
	now, stored := t.seen.trace, t.writer.Table()
	if now != (cdc.Trace{Name: stored.Name, ID: stored.ID, Renamed: stored.Renamed}) {
		if now.Renamed != "" && now.Renamed != stored.Renamed {
			r.Logger.Info("a table has been renamed, and is still followed", "table", t.Name, "name", now.Renamed)
		}
		t.describe(func(d *store.Table) { d.ID, d.Renamed = now.ID, now.Renamed })
	}
	if c := r.copy; c != nil && c.table == t {
		if name := strings.TrimPrefix(c.from, "ONLY "); name != t.seen.Name {
			r.dropChunk()
			c.from = strings.TrimSuffix(c.from, name) + t.seen.Name
		}
	}
}

// vacatedNames returns the names of the renamed tables, as a JSON array. Another table may take one at any time.
func (r *run) vacatedNames() string {
	var names []string
	for _, t := range r.tables {
		if t.seen.trace.Renamed != "" {
			names = append(names, t.Name)
		}
	}
	if len(names) == 0 { // the usual case, which is part of every check
		return "[]"
	}
	return string(bus.EncodeDoc(names))
}
