// Package catalog tracks the definitions of a running source's tables, which the replication stream does not carry. An
// Observer reads them in full, and a Watch checks cheaply whether they have changed since.
package catalog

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

// Observer reads the definitions of a source's tables from the Postgres catalogs. It also keeps the publications that
// the source has created in line with those definitions. After the last call of Add, it is safe for concurrent use.
type Observer struct {
	control      *pgsession.Control
	publications *publications.Set // the source's Postgres publications; hold mu when calling Repair
	currency     *currency
	source       string // the name of the source
	tables       []*table

	mu     sync.Mutex // held while table definitions are read and publications repaired
	serial uint64
}

// table is what an Observer remembers about a table. Observer.mu guards trace and selection.
type table struct {
	index     int
	name      string // the table's name in the source's spec
	trace     cdc.Trace
	selection introspect.Selection
}

// NewObserver returns an Observer without tables. It uses d only to look up the scale of the Postgres type "money", in
// a separate session.
func NewObserver(d *pgsession.Dialer, c *pgsession.Control, s cdc.Source, p *publications.Set) *Observer {
	return &Observer{control: c, publications: p, currency: &currency{dialer: d, connection: s.Connection}, source: s.Name}
}

// Add adds a table to observe. Tables get the indexes 0, 1, … in the order of the calls. trace and selection are the
// table's identity and selected columns, as the source last stored them.
func (ob *Observer) Add(trace cdc.Trace, selection introspect.Selection) {
	ob.tables = append(ob.tables, &table{index: len(ob.tables), name: trace.Name, trace: trace, selection: selection})
}

// Observation holds the definitions of some tables, as read from the Postgres catalogs in one snapshot.
type Observation struct {
	Tables       []Observed
	Publications publications.State
}

// Observed is the definition of one table, as read from the Postgres catalogs.
type Observed struct {
	introspect.Relation
	Index    int       // the table's position in the order of the calls of Observer.Add
	Trace    cdc.Trace // the table's name and ID when the definition was read
	Serial   uint64    // increases each time the Observer reads the catalogs
	Snapshot pgsql.Snapshot
	Horizon  uint64 // the snapshot's xmin: all transactions with a lower ID had ended
	// Labels is a sorted list of fingerprints, one for each enum value and each composite type that the columns use. It
	// reveals the changed types of a table that was stored without Versions.
	Labels  []string
	Problem string // why the table cannot be replicated, with advice; "" if it can
}

// Observe describes the table with the given index. If that table has been renamed or replaced, it describes all
// tables.
func (ob *Observer) Observe(ctx context.Context, index int) (Observation, error) {
	return ob.observe(ctx, ob.tables[index:index+1])
}

// ObserveAll describes all tables, in the order of their indexes.
func (ob *Observer) ObserveAll(ctx context.Context) (Observation, error) {
	return ob.observe(ctx, ob.tables)
}

// observe reads the definitions of tables. If the publications that the source has created need a repair, it repairs
// them and reads the definitions again.
func (ob *Observer) observe(ctx context.Context, tables []*table) (seen Observation, err error) {
	ob.mu.Lock()
	defer ob.mu.Unlock()
	if seen, err = ob.read(ctx, tables); err != nil {
		return seen, err
	}
	if len(seen.Tables) > len(tables) {
		tables = ob.tables
	}
	refusals := map[uint32]error{}
	described := make([]publications.Table, len(seen.Tables))
	for i, o := range seen.Tables {
		described[i] = publications.Table{Relation: o.Relation, Followable: o.Problem == ""}
	}
	changed, err := ob.publications.Repair(ctx, seen.Publications, described, refusals)
	if err == nil && changed {
		seen, err = ob.read(ctx, tables)
	}
	if err != nil {
		return seen, err
	}
	for i := range seen.Tables {
		if o := &seen.Tables[i]; o.Problem == "" && !o.Published {
			o.Problem = ob.publications.Unpublished(o.Relation, refusals[o.OID])
		}
	}
	return seen, nil
}

// typePartsSQL is a FROM item that lists, in a column named "part", the types that the pg_type row y is built from: its
// base type, element type, range subtype and attribute types.
const typePartsSQL = `unnest(ARRAY[y.typbasetype, y.typelem]
	|| ARRAY(SELECT rngsubtype FROM pg_range WHERE y.typtype IN ('r', 'm') AND y.oid IN (rngtypid, rngmultitypid))
	|| ARRAY(SELECT atttypid FROM pg_attribute WHERE attrelid = y.typrelid AND attnum > 0)) part`

// observationSQL returns a row for each table OID in $2, in order. A row has the snapshot, the state of the publication
// $1, and fingerprints of the table's user-defined types (those with an OID from 16384).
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

func (ob *Observer) read(ctx context.Context, tables []*table) (seen Observation, err error) {
	var (
		names      []string
		oids       []uint32
		selections []introspect.Selection
		relations  []introspect.Relation
		rows       [][]string
	)
	err = ob.control.Use(ctx, func(ctx context.Context, conn *pgconn.PgConn) error {
		if err := conn.Exec(ctx, "BEGIN ISOLATION LEVEL REPEATABLE READ").Close(); err != nil {
			return err
		}
		if tables, names, err = ob.locate(ctx, conn, tables); err != nil {
			return err
		}
		for _, t := range tables {
			selections = append(selections, t.selection)
		}
		if relations, err = introspect.Describe(ctx, conn, names, ob.publications.Name(), selections...); err != nil {
			return err
		}
		if seen.Publications, err = ob.readInserts(ctx, conn, relations, selections); err != nil {
			return err
		}
		for _, r := range relations {
			oids = append(oids, r.OID)
		}
		// The extra OID 0 ensures that there is a row even if the source has no tables.
		rows, err = pgsession.Query(ctx, conn, observationSQL, ob.publications.Name(), pgsql.OIDArray(append(oids, 0)))
		if err != nil {
			return err
		}
		return conn.Exec(ctx, "COMMIT").Close()
	})
	if err != nil {
		return seen, fmt.Errorf("describe the tables: %w", err)
	}
	if err := ob.currency.describe(ctx, relations); err != nil {
		return seen, err
	}
	if err := ob.readFilters(ctx, relations); err != nil {
		return seen, err
	}
	ob.serial++
	visible, horizon := pgsql.ParseSnapshot(rows[0][0]), uint64(pgsql.ParseInt(rows[0][1]))
	seen.Publications.OID, seen.Publications.Altered = uint32(pgsql.ParseInt(rows[0][2])), rows[0][3] == "t"
	for i, r := range relations {
		s := &tables[i].selection
		if r.OID != 0 {
			s.Table, s.Omitted, s.Restriction = r.OID, r.Omitted, r.Restriction
		}
		seen.Tables = append(seen.Tables, Observed{
			Relation: r, Index: tables[i].index, Serial: ob.serial, Snapshot: visible, Horizon: horizon,
			Labels: slices.Sorted(strings.FieldsSeq(rows[i][4])), Problem: ob.problemOf(r), Trace: tables[i].trace,
		})
	}
	return seen, nil
}

// problemOf returns the first problem of a table that is not a warning, or "".
func (ob *Observer) problemOf(r introspect.Relation) string {
	if r.OID == 0 {
		return fmt.Sprintf("table %s has been dropped, or has taken the name of another table of the source: create it "+
			"again, or remove it from the source with %s", r.Name, howto.EditSource.For(ob.source))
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

// readFilters reads the publication row filters of relations whose filter expression is not known yet. It skips a table
// that a migration has locked; a later call tries again.
func (ob *Observer) readFilters(ctx context.Context, relations []introspect.Relation) error {
	for i := range relations {
		r := &relations[i]
		if r.Filter == 0 || r.Restriction.Filter != introspect.UnreadFilter {
			continue
		}
		rows, err := ob.control.Script(ctx, fmt.Sprintf(`SELECT set_config('lock_timeout', '1ms', true);
			SELECT pg_get_expr(prqual, prrelid) FROM pg_publication_rel WHERE oid = %d`, r.Filter))
		if err != nil && !pgerror.IsStatementError(err) {
			return fmt.Errorf("read the row filter of %s: %w", r.Name, err)
		}
		if len(rows) > 0 && rows[0][0] != nil {
			r.Restriction.Filter = string(rows[0][0])
		}
	}
	return nil
}
