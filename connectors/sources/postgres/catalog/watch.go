package catalog

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/jackc/pgx/v5/pgconn"

	"leat/connectors/sources/postgres/pgerror"
	"leat/connectors/sources/postgres/pgsession"
	"leat/connectors/sources/postgres/pgsql"
	"leat/connectors/sources/postgres/publications"
)

// Watch checks quickly whether the catalog rows that define some tables are unchanged. Any change of a definition
// deletes a row, inserts one, or writes a new version with another xmin.
//
// A Watch locks none of the tables. It uses a dedicated connection, because statements on the control connection may
// wait for table locks. If the database has no connection to spare, the Watch shares the control connection, and a
// check may then have to wait. Only one goroutine at a time may call Begin or Check.
type Watch struct {
	shared  *pgsession.Control // the source's control connection, used if there is no dedicated one
	release func()             // closes the dedicated connection; nil if there has never been one

	mu       sync.Mutex // guards the connection in control, which useShared may replace from any goroutine
	control  *pgsession.Control
	prepared bool // digestSQL has been prepared on the current connection

	tables      []uint32 // the OIDs of the watched tables; 0 for one that does not exist
	formerNames string   // JSON array of the former names of renamed tables, as passed to Begin
	digest      string   // hash of the catalog row versions at the time of Begin
	// dependents maps the OID of a catalog object, such as a type or a publication, to the watched tables that depend
	// on it. The values are indexes into Watch.tables.
	dependents map[uint32][]int
}

// State is the result of checking the watched catalog rows in one snapshot.
type State struct {
	Snapshot pgsql.Snapshot
	Changed  bool
	// Altering lists, by index, the tables with DDL in progress on their column types or publication. In progress means
	// not visible in Snapshot. Such DDL does not block writes to the tables. It may even have committed since the
	// snapshot, in which case the replication stream uses the new definitions for later writes.
	Altering []int
}

// watchSettings returns the planner settings for the statements of a Watch.
func watchSettings() map[string]string {
	return map[string]string{
		"enable_seqscan": "off", "enable_tidscan": "on", "enable_indexscan": "on", "max_parallel_workers_per_gather": "0",
	}
}

// OpenWatch returns a Watch, which the caller has to close. shared is the connection to fall back on.
func OpenWatch(ctx context.Context, d *pgsession.Dialer, connection string, shared *pgsession.Control) (*Watch, error) {
	w := &Watch{shared: shared, control: shared}
	conn, err := d.Dial(ctx, connection, func(c *pgconn.Config) { maps.Copy(c.RuntimeParams, watchSettings()) })
	if pgerror.SQLState(err) == pgerror.TooManyConnections {
		return w, nil
	} else if err != nil {
		return nil, err
	}
	w.control = pgsession.NewControl(conn, shared.Timeout)
	w.release = d.AddSpare(connection, w.useShared)
	return w, nil
}

// useShared closes the dedicated connection, and switches to the shared one.
func (w *Watch) useShared() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.control.Close()
	w.control, w.prepared = w.shared, false
}

// Close closes the dedicated connection, if it is still open.
func (w *Watch) Close() {
	if w.release != nil {
		w.release()
	}
}

// locateSQL finds the catalog rows to watch. $1 has the tables, $2 and $3 are the publications, and $4 has the former
// names of renamed tables. Each result column but the last is an array of ctids, OIDs or names for the queries in
// rowSets. The last column lists "table:object" OID pairs, one for each catalog object that a table depends on.
const locateSQL = `
WITH RECURSIVE below AS (
	SELECT unnest($1::oid[]) AS oid UNION SELECT inhrelid FROM below JOIN pg_inherits ON inhparent = below.oid
), above AS (
	SELECT oid AS root, oid FROM unnest($1::oid[]) t(oid)
	UNION SELECT root, inhparent FROM above JOIN pg_inherits ON inhrelid = above.oid
), types AS (
	SELECT attrelid AS root, atttypid AS oid FROM pg_attribute
	WHERE attrelid = ANY ($1::oid[]) AND attnum > 0 AND atttypid >= 16384
	UNION SELECT root, part FROM types JOIN pg_type y USING (oid), ` + typePartsSQL + `
	WHERE part >= 16384
), composites AS (
	SELECT root, typrelid AS oid FROM types JOIN pg_type USING (oid) WHERE typrelid <> 0
), classes AS (
	SELECT ctid AS place, oid, relnamespace, relkind, relhassubclass FROM pg_class
	WHERE oid = ANY (ARRAY(TABLE below UNION SELECT oid FROM above))
), keys AS (
	SELECT ctid AS place, indrelid, indisprimary FROM pg_index
	WHERE indrelid = ANY (ARRAY(TABLE below)) AND (indisprimary OR indisreplident)
), publication AS (
	SELECT oid FROM pg_publication WHERE pubname IN ($2::name, $3::name)
)
SELECT ARRAY(SELECT place FROM classes),
	ARRAY(SELECT ctid FROM pg_attribute WHERE attrelid = ANY ($1::oid[]) AND attnum > 0 ORDER BY ctid),
	ARRAY(SELECT place FROM keys),
	ARRAY(TABLE below EXCEPT SELECT indrelid FROM keys WHERE indisprimary),
	ARRAY(SELECT oid FROM classes WHERE relkind = 'p' OR relhassubclass INTERSECT TABLE below),
	ARRAY(SELECT DISTINCT relnamespace FROM classes),
	ARRAY(SELECT DISTINCT oid FROM types),
	ARRAY(SELECT DISTINCT oid FROM composites),
	ARRAY(TABLE publication) || 0::oid,
	ARRAY(SELECT (parse_ident(name))[2] FROM json_array_elements_text($4::json) name),
	(SELECT string_agg(root || ':' || oid, ' ') FROM (TABLE types UNION TABLE composites UNION TABLE above
		UNION SELECT root, relnamespace FROM above JOIN pg_class USING (oid)
		UNION SELECT root, publication.oid FROM above, publication) pairs)`

// rowSet is a query for some of the watched catalog rows.
type rowSet struct {
	sql      string // the query, with %s for an array of ctids, OIDs or names
	argument int    // index of the result column of locateSQL that supplies the array for sql
	// locked is true if uncommitted DDL on these catalog rows can be ignored: such DDL either blocks writes to the table
	// or does not affect the replication stream. If locked is false, the query also selects xmax and the object's OID, so
	// that State.Altering can report DDL in progress.
	locked bool
}

// rowSets returns the queries for all watched catalog rows. Some fetch rows by ctid, which is faster than an index
// lookup. The others use an index, because they must also find newly inserted rows.
func rowSets(version int) []rowSet {
	const schemasVersion = 15 // first Postgres version in which a publication can include whole schemas
	sets := []rowSet{
		{"SELECT xmin FROM pg_class WHERE ctid = ANY (%s)", 0, true},
		{"SELECT xmin FROM pg_attribute WHERE ctid = ANY (%s)", 1, true},
		{"SELECT xmin FROM pg_index WHERE ctid = ANY (%s)", 2, true},
		{"SELECT xmin FROM pg_index WHERE indrelid = ANY (%s) AND indisunique", 3, true},
		{"SELECT xmin FROM pg_inherits WHERE inhparent = ANY (%s)", 4, true},
		{"SELECT xmin FROM pg_namespace WHERE oid = ANY (%s)", 5, true},
		{"SELECT unnest(ARRAY[c.xmin, s.xmin]) FROM pg_class c JOIN pg_namespace s ON s.oid = relnamespace " +
			"WHERE relname = ANY (%s) AND relpersistence <> 't'", 9, true},
		{"SELECT xmin, xmax, enumtypid, false FROM pg_enum WHERE enumtypid = ANY (%s)", 6, false},
		{"SELECT xmin, xmax, oid, false FROM pg_class WHERE oid = ANY (%s)", 7, false},
		{"SELECT xmin, xmax, attrelid, false FROM pg_attribute WHERE attrelid = ANY (%s) AND attnum > 0", 7, false},
		{"SELECT xmin, xmax, oid, false FROM pg_publication WHERE oid = ANY (%s)", 8, false},
		{"SELECT xmin, xmax, prrelid, true FROM pg_publication_rel WHERE prpubid = ANY (%s)", 8, false},
	}
	if version >= schemasVersion {
		sets = append(sets,
			rowSet{"SELECT xmin, xmax, pnnspid, false FROM pg_publication_namespace WHERE pnpubid = ANY (%s)", 8, false})
	}
	return sets
}

// digestSQL returns the current snapshot, a hash of the xmin values of the watched catalog rows, and the OIDs of the
// objects with DDL in progress. The first %s is the union of the queries with rowSet.locked set, and the second is the
// union of the other queries.
//
// The hash is followed by the file nodes of the catalogs that are read by ctid, because VACUUM FULL changes ctids. The
// status of xmax is looked up with pg_xact_status, because a snapshot does not list subtransactions. A table's removal
// from a publication is ignored if it is part of DROP TABLE, which locks the table anyway.
const digestSQL = `
SELECT pg_current_snapshot(), concat_ws(' ', locked.digest, unlocked.digest, pg_relation_filenode('pg_class'),
	pg_relation_filenode('pg_attribute'), pg_relation_filenode('pg_index')), unlocked.altering
FROM (SELECT hash_array_extended(array_agg(xmin), 0) AS digest FROM (%s) r) locked, (
	SELECT hash_array_extended(array_agg(xmin), 0) AS digest, string_agg(object::text, ' ') FILTER (WHERE CASE
		WHEN xmax <> '0' AND age(xmax) BETWEEN 1 AND age(pg_snapshot_xmin(pg_current_snapshot())::xid)
		THEN pg_xact_status((pg_snapshot_xmin(pg_current_snapshot())::text::bigint
				+ age(pg_snapshot_xmin(pg_current_snapshot())::xid) - age(xmax))::text::xid8) <> 'aborted'
			AND NOT (is_entry AND EXISTS (SELECT FROM pg_class c WHERE c.oid = object AND c.xmax = r.xmax OFFSET 0))
		END) AS altering
	FROM (%s) r(xmin, xmax, object, is_entry)
) unlocked`

const digestStatement = "row_versions" // the name under which digestSQL is prepared

// Begin records the current catalog rows of tables, as the baseline for Check. formerNames is a JSON array with the
// former names of renamed tables; Check also notices a table that takes one of these names.
func (w *Watch) Begin(
	ctx context.Context, tables []uint32, formerNames string, p *publications.Set,
) (state State, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	start := "BEGIN ISOLATION LEVEL REPEATABLE READ; DEALLOCATE ALL"
	// The shared fallback connection lacks these planner settings. SET LOCAL is enough, because the statement that is
	// prepared below keeps the plan that it gets in this transaction.
	for name, value := range watchSettings() {
		start += "; SET LOCAL " + name + " = " + value
	}
	err = w.control.Use(ctx, func(ctx context.Context, conn *pgconn.PgConn) error {
		if err := conn.Exec(ctx, start).Close(); err != nil {
			return err
		}
		rows, err := pgsession.Query(ctx, conn, locateSQL, pgsql.OIDArray(tables), p.Name(), p.Inserts().Name, formerNames)
		if err != nil {
			return err
		}
		arrays, pairs := rows[0][:len(rows[0])-1], rows[0][len(rows[0])-1]
		if _, err := conn.Prepare(ctx, digestStatement, w.statement(arrays), nil); err != nil {
			return err
		}
		w.prepared, w.tables, w.formerNames, w.dependents = true, tables, formerNames, parseDependents(pairs, tables)
		if state, w.digest, err = w.read(ctx, conn); err != nil {
			return err
		}
		return conn.Exec(ctx, "COMMIT").Close()
	})
	if err != nil {
		return state, fmt.Errorf("find the definitions of the tables: %w", err)
	}
	return state, nil
}

// Covers reports whether the last call of Begin had these arguments.
func (w *Watch) Covers(tables []uint32, formerNames string) bool {
	return slices.Equal(w.tables, tables) && w.formerNames == formerNames
}

// statement fills in digestSQL. It inlines the arrays of catalog row IDs as constants, so that Postgres parses and
// plans them only once. It omits each subquery whose array is empty, because each scan has a startup cost.
func (w *Watch) statement(arrays []string) string {
	var locked, unlocked []string
	for i, set := range rowSets(w.control.Version) {
		sql := fmt.Sprintf(set.sql, pgsql.QuoteText(arrays[set.argument]))
		switch {
		case arrays[set.argument] == "{}" && i > 0:
			// Skip a query that has no rows to watch. Neither union can end up empty: the first query and the queries
			// on publications are always kept.
		case set.locked:
			locked = append(locked, sql)
		default:
			unlocked = append(unlocked, sql)
		}
	}
	return fmt.Sprintf(digestSQL, strings.Join(locked, " UNION ALL "), strings.Join(unlocked, " UNION ALL "))
}

func parseDependents(pairs string, tables []uint32) map[uint32][]int {
	dependents := map[uint32][]int{}
	for pair := range strings.FieldsSeq(pairs) {
		table, object, _ := strings.Cut(pair, ":")
		oid := uint32(pgsql.ParseInt(object))
		dependents[oid] = append(dependents[oid], slices.Index(tables, uint32(pgsql.ParseInt(table))))
	}
	return dependents
}

// Check compares the catalog rows with those at the time of Begin. It takes one round trip.
func (w *Watch) Check(ctx context.Context) (state State, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	// The Watch has switched connections and lost its prepared statement. Report a change, so that the caller calls
	// Begin again.
	if !w.prepared {
		return State{Changed: true}, nil
	}
	var digest string
	err = w.control.Use(ctx, func(ctx context.Context, conn *pgconn.PgConn) error {
		state, digest, err = w.read(ctx, conn)
		return err
	})
	if err != nil {
		return state, fmt.Errorf("check the definitions of the tables: %w", err)
	}
	state.Changed = digest != w.digest
	return state, nil
}

func (w *Watch) read(ctx context.Context, conn *pgconn.PgConn) (state State, digest string, err error) {
	result := conn.ExecPrepared(ctx, digestStatement, nil, nil, nil).Read()
	if result.Err != nil {
		return state, "", result.Err
	}
	row := result.Rows[0]
	state.Snapshot = pgsql.ParseSnapshot(string(row[0]))
	for _, object := range slices.Compact(strings.Fields(string(row[2]))) {
		state.Altering = append(state.Altering, w.dependents[uint32(pgsql.ParseInt(object))]...)
	}
	return state, string(row[1]), nil
}
