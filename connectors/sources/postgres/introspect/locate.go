package introspect

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"leat/connectors/sources/cdc"
)

// tablesSQL is a common table expression with the ordinary and partitioned tables.
//
// The ID of a table is its OID and the transaction that has created it, whose ID stays in the rows of its system
// columns. The OID alone may belong to any other table after a restore.
const tablesSQL = `tables AS NOT MATERIALIZED (
  SELECT c.oid, nspname, relname, relispartition, format('%I.%I', nspname, relname) AS name,
    c.oid || ':' || (SELECT a.xmin::text FROM pg_attribute a WHERE a.attrelid = c.oid AND a.attnum = -1) AS id
  FROM pg_class c JOIN pg_namespace s ON s.oid = c.relnamespace WHERE relkind IN ('r', 'p'))`

const placeSQL = `SELECT json_build_object('name', name, 'id', id, 'partition', relispartition) FROM tables WHERE `

// locateSQL returns the tables that each element of $1 may stand for.
const locateSQL = `WITH ` + tablesSQL + `
SELECT coalesce(json_agg(json_build_object(
  'named', (` + placeSQL + `nspname = (w->'name'->>'schema')::name AND relname = (w->'name'->>'table')::name),
  'same', (` + placeSQL + `oid = (w->>'oid')::oid),
  'renamed', (` + placeSQL + `nspname = (w->'renamed'->>'schema')::name AND relname = (w->'renamed'->>'table')::name)
) ORDER BY n), '[]') FROM jsonb_array_elements($1::jsonb) WITH ORDINALITY e(w, n)`

// Locate returns a Place for each trace, in one round trip. The names in the traces have their schemas. conn is as
// for Describe.
func Locate(ctx context.Context, conn *pgconn.PgConn, traces []cdc.Trace) ([]cdc.Place, error) {
	type sought struct {
		Name    tableName `json:"name"`
		OID     uint64    `json:"oid"`
		Renamed tableName `json:"renamed"`
	}
	wanted := make([]sought, len(traces))
	for i, t := range traces {
		text, _, _ := strings.Cut(t.ID, ":")
		oid, _ := strconv.ParseUint(text, 10, 32) // no table has the OID 0
		wanted[i] = sought{parseName(t.Name), oid, parseName(t.Renamed)}
	}
	var found []struct{ Named, Same, Renamed cdc.Place }
	if err := queryJSON(ctx, conn, &found, locateSQL, jsonText(wanted)); err != nil {
		return nil, fmt.Errorf("look for the tables: %w", err)
	}
	places, taken := make([]cdc.Place, len(traces)), map[string]bool{}
	assign := func(i int, p cdc.Place) {
		if places[i].ID == "" && p.ID != "" && !taken[p.ID] {
			places[i], taken[p.ID] = p, true
		}
	}
	for i := range found {
		f := &found[i]
		if f.Same.ID != traces[i].ID {
			f.Same = cdc.Place{}
		}
		f.Named.Name = traces[i].Name // another version of Postgres may quote other words
		assign(i, f.Named)
	}
	for i, f := range found {
		assign(i, f.Same)
	}
	for i, f := range found {
		if f.Same.ID == "" { // a restore creates a renamed table again under its new name
			assign(i, f.Renamed)
		}
		places[i].Moved = f.Same.Name
	}
	return places, nil
}
