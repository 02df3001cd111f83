package postgres

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"leat/connectors/sources/postgres/introspect"
	"leat/connectors/sources/postgres/pgerror"
	"leat/connectors/sources/postgres/pgsession"
	"leat/connectors/sources/postgres/pgsql"
	"leat/connectors/sources/postgres/pgtext"
	"leat/queries/source/store"
)

// A table needs no copy if columns are added, dropped, renamed or widened without a rewrite, because its new rows can
// be derived from the old ones:
//
//  1. An observation shows the new columns. The table gets a migration, and the cut lists the columns as pending.
//  2. The stream is behind the observation, so its changes may have the old columns, the new ones, or a state in
//     between. The table takes the columns of each Relation message (see align), and finally the observed ones.
//  3. The backfiller rewrites the records that have earlier columns. After that, no column is pending.

// migration describes the change from a table's stored columns to those last read from the catalogs. It is not stored,
// because the source detects it again after a restart.
type migration struct {
	columns   []introspect.Column
	maxNumber int16 // the highest attnum that the table has used
	// known has every version of each column that has been observed, newest first.
	known []introspect.Column
	drops []drop // oldest first, judging by their transaction IDs
	until lsn    // the changes after this WAL position have the new columns
}

// drop is a column that has been dropped.
type drop struct {
	number int16
	xid    uint32
}

// migrator handles the column changes that need no new copy of the table. It detects them, and switches the table to
// the new columns (steps 1 and 2 above).
type migrator struct {
	*session
	tx       *transaction
	progress *progress
	tables   *tableSet
}

// trackColumns is called after t's definition has been read from the catalogs. If its columns have changed, it begins
// or updates a migration, or else queues a copy.
func (mg *migrator) trackColumns(t *table) error {
	if t.state != store.Following || t.seen.Problem != "" || t.detail.Shape.OID != t.seen.OID {
		return nil
	}
	ok, err := mg.canMigrate(t)
	if t.detail.Unseen != 0 && t.seen.Snapshot.Sees(t.detail.Unseen) {
		t.detail.Unseen = 0
		t.describe(nil)
	}
	switch {
	case err != nil:
	case !ok:
		mg.tables.recopy(t, columnsChanged)
	case t.isChangingColumns():
		mg.tables.queueBackfill(t)
	}
	return err
}

// canMigrate reports whether t already has the columns last read from the catalogs, or can switch to them without a
// copy. In the second case it sets t.migration.
func (mg *migrator) canMigrate(t *table) (ok bool, err error) {
	s, seen, m := &t.detail.Shape, &t.seen, t.migration
	same := slices.EqualFunc(s.Columns, seen.Columns, sameColumn)
	if same && s.MaxNumber == 0 { // the shape was stored without it
		s.MaxNumber = s.Columns[len(s.Columns)-1].Number
		t.describe(nil)
	}
	switch {
	case m == nil && same && s.MaxNumber == seen.MaxNumber:
		return true, nil
	case s.MaxNumber == 0 || s.Versions == nil || mg.config.neverMigrates:
		return same, nil
	case !slices.Equal(s.keyIn(seen.Columns), seen.Key) || !s.keepsKeys(seen.Columns):
		return false, nil
	case len(t.addedColumns()) > 0 && !sameFiles(s.Versions.Files, seen.Versions.Files):
		return false, nil // a rewrite may give each row its own value, and clears attmissingval
	case m != nil && m.maxNumber == seen.MaxNumber && slices.EqualFunc(m.columns, seen.Columns, sameColumn):
		m.columns = seen.Columns
		return true, nil
	}
	return mg.planMigration(t)
}

// observedShape returns the definition of t as last read from the catalogs. During a migration, the columns and the key
// are taken from the stored definition instead.
func (t *table) observedShape() shape {
	s := shapeOf(t.seen)
	present := &t.detail.Shape
	if t.migration != nil {
		s.Columns, s.Key, s.MaxNumber = present.Columns, present.Key, present.MaxNumber
	}
	return s
}

func sameColumn(a, b introspect.Column) bool {
	return a.Name == b.Name && a.Number == b.Number && a.TypeOID == b.TypeOID && a.Modifier == b.Modifier
}

// keepsText reports whether all values keep their text format when a column's type changes from a to b without a
// rewrite. Modifiers, such as the length of a varchar or the precision of a numeric, only restrict the values.
func keepsText(a, b uint32) bool {
	isText := func(oid uint32) bool { return oid == pgtype.TextOID || oid == pgtype.VarcharOID }
	return a == b || isText(a) && isText(b)
}

// indexOfNumber returns the index of the first column whose attnum is number, or -1.
func indexOfNumber(columns []introspect.Column, number int16) int {
	return slices.IndexFunc(columns, func(c introspect.Column) bool { return c.Number == number })
}

// keyIn returns the indexes of the key columns of s in columns, with -1 for a missing one.
func (s *shape) keyIn(columns []introspect.Column) (key []int) {
	for _, i := range s.Key {
		key = append(key, indexOfNumber(columns, s.Columns[i].Number))
	}
	return key
}

// keepsKeys reports whether the records would keep their keys if the table got these columns. In a table without a key,
// a deleted row is looked up by its whole content, so the columns must not change unless the table is insert-only.
func (s *shape) keepsKeys(columns []introspect.Column) bool {
	return !slices.Contains(s.keyIn(columns), -1) &&
		(len(s.Key) > 0 || s.InsertOnly || changedNames(s.Columns, columns) == nil)
}

// addedColumns returns the columns that the catalogs show, but that have not appeared in the replication stream yet.
func (t *table) addedColumns() []introspect.Column {
	return slices.DeleteFunc(slices.Clone(t.seen.Columns), func(c introspect.Column) bool {
		return c.Number <= t.detail.Shape.MaxNumber
	})
}

// sameFiles reports whether no table or partition has been rewritten.
func sameFiles(was, now map[uint32]introspect.File) bool {
	for oid, f := range was {
		if other, exists := now[oid]; exists && other.Node != f.Node {
			return false
		}
	}
	return true
}

// planMigration sets t.migration, unless the table needs a copy.
func (mg *migrator) planMigration(t *table) (ok bool, err error) {
	s := &t.detail.Shape
	m := &migration{columns: t.seen.Columns, maxNumber: t.seen.MaxNumber, known: slices.Concat(t.seen.Columns, s.Columns)}
	if t.migration != nil {
		m.known = slices.Concat(m.columns, t.migration.known)
	}
	if !m.keepsValues(s) {
		return false, nil
	}
	missing, ok, err := mg.readMissing(t)
	if !ok {
		return false, err
	}
	if m.drops, err = mg.readDrops(s.OID, m.maxNumber); err != nil {
		return false, err
	}
	for _, c := range s.Columns {
		// The table needs a copy if a column is missing but was not dropped, because it is then only excluded from the
		// stream. It also needs one if columns were both dropped and added while detail.Unseen is set, because that
		// transaction's stored changes may have an added column in the place of a dropped one.
		if indexOfNumber(m.columns, c.Number) < 0 && (!m.isDropped(c.Number) || t.detail.Unseen != 0 && len(missing) > 0) {
			return false, nil
		}
	}
	if slices.ContainsFunc(m.columns, func(c introspect.Column) bool { return m.isDropped(c.Number) }) {
		m.until = math.MaxUint64 // the catalogs have changed again; the next observation sets until
	} else if m.until, err = mg.emit(""); err != nil {
		return false, err
	}
	t.migration = m
	if t.markPending(m.columns) {
		maps.Copy(t.detail.Backfill.Missing, missing)
		t.describe(nil)
	}
	return true, nil
}

// keepsValues reports whether each column is either new, or still has the values that it had in s.
func (m *migration) keepsValues(s *shape) bool {
	return !slices.ContainsFunc(m.known, func(c introspect.Column) bool {
		i := indexOfNumber(m.columns, c.Number)
		return i >= 0 && (!keepsText(c.TypeOID, m.columns[i].TypeOID) || c.Text != m.columns[i].Text ||
			c.Number <= s.MaxNumber && indexOfNumber(s.Columns, c.Number) < 0) // it existed before, but was not streamed
	})
}

func (m *migration) isDropped(number int16) bool {
	return slices.ContainsFunc(m.drops, func(d drop) bool { return d.number == number })
}

// missingSQL returns the value of the column $2 of the table $1 in rows that predate the column. It selects the
// distinct attmissingval of the tables or partitions $3. The column's default is of no use, because it may have been
// changed since.
const missingSQL = `
SELECT DISTINCT CASE WHEN p.atthasmissing THEN array_to_string(p.attmissingval, '') END
FROM pg_attribute a JOIN pg_attribute p ON p.attname = a.attname AND p.attrelid = ANY ($3::oid[])
WHERE a.attrelid = $1 AND a.attnum = $2`

// readMissing returns, by attnum, the JSON value that each added column has in the rows that predate it. ok is false if
// those rows do not all have the same value.
func (mg *migrator) readMissing(t *table) (missing map[int16]string, ok bool, err error) {
	s, added := &t.detail.Shape, t.addedColumns()
	if len(added) == 0 {
		return nil, true, nil
	}
	var leaves []uint32 // the tables and partitions that are known to predate the added columns
	for oid, f := range s.Versions.Files {
		if now := t.seen.Versions.Files[oid]; now.Node != 0 && now.Attached == f.Attached {
			leaves = append(leaves, oid)
		}
	}
	missing = map[int16]string{}
	for _, c := range added {
		var result *pgconn.Result
		args := [][]byte{fmt.Append(nil, s.OID), fmt.Append(nil, c.Number), []byte(pgsql.OIDArray(leaves))}
		err := mg.control.Use(mg.ctx, func(ctx context.Context, conn *pgconn.PgConn) error {
			result = conn.ExecParams(ctx, missingSQL, args, nil, nil, nil).Read()
			return result.Err
		})
		if err != nil && !pgerror.IsStatementError(err) {
			return nil, false, fmt.Errorf("read the value of a new column of %s: %w", t.Name, err)
		}
		if err != nil || len(result.Rows) != 1 {
			return nil, false, nil
		}
		text := result.Rows[0][0]
		missing[c.Number] = "null"
		if text == nil {
			continue
		}
		if e := t.seen.Enums[c.Number]; e != nil && !e.All(text, s.watchLabel) {
			return nil, false, nil
		}
		missing[c.Number] = string(pgtext.AppendValue(nil, c.Text, text))
	}
	// A table rewrite since the last observation would have cleared attmissingval, so check that there was none.
	later, err := mg.observer.Observe(mg.ctx, t.index)
	if err != nil {
		return nil, false, err
	}
	return missing, later.Tables[0].OID == s.OID && sameFiles(s.Versions.Files, later.Tables[0].Versions.Files), nil
}

// watchLabel adds an enum label to s.Versions, so that the reviewer notices if it is renamed. It always returns true,
// so that it can be passed to Enums.All.
func (s *shape) watchLabel(l introspect.Label) bool {
	v := *s.Versions
	v.Types = map[uint32]uint32{l.OID: l.Version}
	maps.Copy(v.Types, s.Versions.Types)
	s.Versions = &v
	return true
}

// readDrops returns the dropped columns of the table oid whose attnum is at most maxNumber.
func (mg *migrator) readDrops(oid uint32, maxNumber int16) (drops []drop, err error) {
	rows, err := mg.control.Query(mg.ctx, `SELECT attnum, xmin FROM pg_attribute
		WHERE attrelid = $1 AND attisdropped AND attnum <= $2 ORDER BY age(xmin) DESC, cmin::text::bigint`,
		fmt.Sprint(oid), fmt.Sprint(maxNumber))
	if err != nil {
		return nil, fmt.Errorf("read the dropped columns: %w", err)
	}
	for _, row := range rows {
		drops = append(drops, drop{int16(pgsql.ParseInt(row[0])), uint32(pgsql.ParseInt(row[1]))})
	}
	return drops, nil
}

// awaitAlteration waits briefly for the current transaction to become visible, if it may have altered the columns of t.
// Postgres streams a commit before it is visible, so the catalogs may not show the columns of rel yet, which would
// cause a needless copy of t.
func (mg *migrator) awaitAlteration(t *table, rel *relation) error {
	if t.state != store.Following || t.migration == nil && rel.fits(t.detail.Shape) {
		return nil
	}
	for attempt := range pgsession.ShortWaitAttempts {
		if now, err := mg.control.CurrentSnapshot(mg.ctx); err != nil || now.Sees(mg.tx.xid) {
			return err
		}
		if err := pgsession.Backoff(mg.ctx, attempt); err != nil {
			return err
		}
	}
	return nil
}

// migrateTo switches t to the columns of the Relation message rel, if t has a migration. It returns false if those
// columns cannot be identified.
func (mg *migrator) migrateTo(t *table, rel *relation) bool {
	xid := mg.tx.xid
	seen := t.seen.Snapshot.Sees(xid)
	if !seen {
		t.detail.Unseen = xid
		t.describe(nil)
	}
	mg.endMigration(t)
	if t.migration == nil {
		return true
	}
	columns, ok := t.migration.align(&t.detail.Shape, rel.Columns, xid)
	if ok = ok && seen && t.detail.Shape.keepsKeys(columns); ok {
		mg.takeColumns(t, columns, 0)
	}
	return ok
}

// endMigrations ends each migration for which all changes with the old columns have arrived.
func (mg *migrator) endMigrations() {
	for _, t := range mg.tables.changing {
		mg.endMigration(t)
	}
}

// endMigration switches t to the final columns of its migration, once the replication stream has reached
// migration.until.
func (mg *migrator) endMigration(t *table) {
	if m := t.migration; m != nil && mg.progress.reached >= m.until {
		t.migration = nil
		mg.takeColumns(t, m.columns, m.maxNumber)
	}
}

// takeColumns makes t write all further records with the given columns. maxNumber is the new shape.MaxNumber, or 0 if
// it is not known.
func (mg *migrator) takeColumns(t *table, columns []introspect.Column, maxNumber int16) {
	s := t.detail.Shape
	maxNumber = cmp.Or(maxNumber, max(s.MaxNumber, columns[len(columns)-1].Number))
	if maxNumber == s.MaxNumber && slices.Equal(s.Columns, columns) {
		return
	}
	if t.markPending(columns) {
		t.detail.Backfill.endRange(s.Columns, t.writer.Next())
	}
	s.Key, s.Columns, s.MaxNumber = s.keyIn(columns), columns, maxNumber
	t.detail.Shape, t.layout = s, newLayout(s)
	mg.tables.epoch++
	t.describe(nil)
}
