package catalog

import (
	"context"

	"github.com/jackc/pgx/v5/pgconn"

	"leat/connectors/sources/cdc"
	"leat/connectors/sources/postgres/introspect"
)

// locate looks up the current database names of the given tables (see cdc.Place). It returns the tables and their
// names. If any was renamed or replaced, locate returns all tables of the source instead, because tables may have
// swapped names.
func (ob *Observer) locate(ctx context.Context, conn *pgconn.PgConn, tables []*table) ([]*table, []string, error) {
	traces, names := make([]cdc.Trace, len(tables)), make([]string, len(tables))
	for i, t := range tables {
		traces[i] = t.trace
	}
	places, err := introspect.Locate(ctx, conn, traces)
	if err != nil {
		return nil, nil, err
	}
	for i, t := range tables {
		now := cdc.Trace{Name: t.name, ID: places[i].ID}
		switch names[i] = places[i].Name; {
		case names[i] == "" && places[i].Moved == "": // the table was dropped; a restore may bring it back
			names[i], now.Renamed = t.name, traces[i].Renamed
		case names[i] == "": // the table was renamed to the name of another table of the source
			names[i] = t.name
		case names[i] != t.name:
			now.Renamed = names[i]
		}
		if now != traces[i] && len(tables) < len(ob.tables) {
			return ob.locate(ctx, conn, ob.tables)
		}
		t.trace = now
	}
	return tables, names, nil
}
