package postgres

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/jackc/pgx/v5/pgconn"

	"leat/connectors/sources/cdc"
	"leat/connectors/sources/postgres/introspect"
	"leat/connectors/sources/postgres/pgerror"
	"leat/connectors/sources/postgres/pgsession"
	"leat/connectors/sources/postgres/pgsql"
	"leat/connectors/sources/postgres/publications"
	"leat/internal/howto"
)

// catalog reads the definitions of the tables of a run, and keeps the source's own publication in step with them. It is
// safe for concurrent use.
type catalog struct {
	control      *pgsession.Control
	currency     *currency
	publications *publications.Set
	source       string // its name

	mu      sync.Mutex // held during an observation
	serial  uint64
	locator locator
}

// observation is what the catalogs said about some tables at one moment.
type observation struct {
	tables       []observed
	publications publications.State
}

// observed is the part of an observation for one table.
type observed struct {
	introspect.Relation
	table    *table
	trace    cdc.Trace // as of this observation
	serial   uint64    // greater in a later observation
	snapshot pgsql.Snapshot
	horizon  uint64 // all transactions with a lower ID had ended
	// labels has a word for each value of the enums in its columns, and for each composite type, sorted. Release 0.4
	// compares them.
	labels  []string
	problem string // why it cannot be followed, and what helps; "" if it can
}

// observe describes tables, or all tables of the run if one of them has another name.
// It first adds them to the source's own publication or removes them, if necessary.
func (c *catalog) observe(ctx context.Context, tables []*table) (seen observation, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if seen, err = c.read(ctx, tables); err != nil {
		return seen, err
	}
	if len(seen.tables) > len(tables) {
		tables = c.locator.tables
	}
	refusals := map[uint32]error{}
	described := make([]publications.Table, len(seen.tables))
	for i, o := range seen.tables {
		described[i] = publications.Table{Relation: o.Relation, Followable: o.problem == ""}
	}
	changed, err := c.publications.Repair(ctx, seen.publications, described, refusals)
	if err == nil && changed {
		seen, err = c.read(ctx, tables)
	}
	if err != nil {
		return seen, err
	}
	for i := range seen.tables {
		if o := &seen.tables[i]; o.problem == "" && !o.Published {
			o.problem = c.publications.Unpublished(o.Relation, refusals[o.OID])
		}
	}
	return seen, nil
}

// typePartsSQL is an item for FROM that has the types of which the type y consists, as the column part.
const typePartsSQL = `unnest(ARRAY[y.typbasetype, y.typelem]
	|| ARRAY(SELECT rngsubtype FROM pg_range WHERE y.typtype IN ('r', 'm') AND y.oid IN (rngtypid, rngmultitypid))
	|| ARRAY(SELECT atttypid FROM pg_attribute WHERE attrelid = y.typrelid AND attnum > 0)) part`

// observationSQL returns a row for each table in $2, in the same order. The OIDs of users' types begin at 16384.
const observationSQL = `
SELECT pg_current_snapshot(), pg_snapshot_xmin(pg_current_snapshot()), p.oid,
	NOT (pubinsert AND pubupdate AND pubdelete AND pubtruncate AND pubviaroot
		AND coalesce(to_jsonb(p)->>'pubgencols', 's') = 's'),
	(WITH RECURSIVE types AS (
		SELECT atttypid AS oid FROM pg_attribute WHERE attrelid = t.oid AND attnum > 0 AND atttypid >= 16384
		UNION SELECT part FROM types JOIN pg_type y USING (oid), ` + typePartsSQL + `
		WHERE part >= 16384)
	SELECT string_agg(word, ' ') FROM (
		SELECT e.oid || ':' || hashtext(enumlabel::text) FROM pg_enum e WHERE enumtypid = ANY (ARRAY(TABLE types))
		UNION ALL SELECT y.oid || ':' || sum(attnum) || ':' || count(*)
		FROM pg_type y JOIN pg_attribute ON attrelid = y.typrelid AND attnum > 0 AND NOT attisdropped
		WHERE y.oid = ANY (ARRAY(TABLE types)) GROUP BY y.oid) w(word))
FROM unnest($2::oid[]) WITH ORDINALITY t(oid, n) LEFT JOIN pg_publication p ON p.pubname = $1 ORDER BY t.n`

func (c *catalog) read(ctx context.Context, tables []*table) (seen observation, err error) {
	var (
		names      []string
		oids       []uint32
		selections []introspect.Selection
		relations  []introspect.Relation
		rows       [][]string
	)
	err = c.control.Use(ctx, func(ctx context.Context, conn *pgconn.PgConn) error {
		if err := conn.Exec(ctx, "BEGIN ISOLATION LEVEL REPEATABLE READ").Close(); err != nil {
			return err
		}
		if tables, names, err = c.locator.locate(ctx, conn, tables); err != nil {
			return err
		}
		for _, t := range tables {
			selections = append(selections, t.omission.selection)
		}
		if relations, err = introspect.Describe(ctx, conn, names, c.publications.Name(), selections...); err != nil {
			return err
		}
		if seen.publications, err = c.readInserts(ctx, conn, relations, selections); err != nil {
			return err
		}
		for _, r := range relations {
			oids = append(oids, r.OID)
		}
		// The additional element gives a row to a source without tables.
		rows, err = pgsession.Query(ctx, conn, observationSQL, c.publications.Name(), pgsql.OIDArray(append(oids, 0)))
		if err != nil {
			return err
		}
		return conn.Exec(ctx, "COMMIT").Close()
	})
	if err != nil {
		return seen, fmt.Errorf("describe the tables: %w", err)
	}
	if err := c.currency.describe(ctx, relations); err != nil {
		return seen, err
	}
	if err := c.readFilters(ctx, relations); err != nil {
		return seen, err
	}
	c.serial++
	visible, horizon := pgsql.ParseSnapshot(rows[0][0]), uint64(pgsql.ParseInt(rows[0][1]))
	seen.publications.OID, seen.publications.Altered = uint32(pgsql.ParseInt(rows[0][2])), rows[0][3] == "t"
	for i, r := range relations {
		s := &tables[i].omission.selection
		if r.OID != 0 {
			s.Table, s.Omitted, s.Restriction = r.OID, r.Omitted, r.Restriction
		}
		seen.tables = append(seen.tables, observed{
			Relation: r, table: tables[i], serial: c.serial, snapshot: visible, horizon: horizon,
			labels: slices.Sorted(strings.FieldsSeq(rows[i][4])), problem: c.problemOf(r), trace: c.locator.traces[tables[i]],
		})
	}
	return seen, nil
}

// problemOf returns the first problem of a table that is not a warning, or "".
func (c *catalog) problemOf(r introspect.Relation) string {
	if r.OID == 0 {
		return fmt.Sprintf("table %s has been dropped, or has taken the name of another table of the source: create it "+
			"again, or remove it from the source with %s", r.Name, howto.EditSource.For(c.source))
	}
	for _, p := range r.Problems {
		if p.Warning {
			continue
		}
		if p.SQL == "" {
			return p.Message
		}
		return p.Message + ": " + p.SQL
	}
	return ""
}

// readFilters reads the conditions of the row filters that are not known yet. It does not wait for a table that a
// migration has locked, but leaves them to a later observation.
func (c *catalog) readFilters(ctx context.Context, relations []introspect.Relation) error {
	for i := range relations {
		r := &relations[i]
		if r.Filter == 0 || r.Restriction.Filter != introspect.UnreadFilter {
			continue
		}
		rows, err := c.control.Script(ctx, fmt.Sprintf(`SELECT set_config('lock_timeout', '1ms', true);
			SELECT pg_get_expr(prqual, prrelid) FROM pg_publication_rel WHERE oid = %d`, r.Filter))
		if err != nil && !pgerror.IsRefusal(err) {
			return fmt.Errorf("read the row filter of %s: %w", r.Name, err)
		}
		if len(rows) > 0 && rows[0][0] != nil {
			r.Restriction.Filter = string(rows[0][0])
		}
	}
	return nil
}
