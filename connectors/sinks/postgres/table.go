package postgres

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"leat/codecs"
	"leat/connectors/sinks/internal/rawjson"
	"leat/internal/fault"
	"leat/log"
)

// alterTimeout is the time for a change of a table, which may rewrite all of its rows.
const alterTimeout = time.Hour

// prepare makes the table ready for the rows, and converts them for its columns.
func (t *tableWriter) prepare(ctx context.Context, rows []*tableRow) (*tableLayout, error) {
	l := t.layOut(rows)
	if t.shape != nil {
		l.bind(t.shape)
	}
	if t.shape == nil || l.needsChange(rows) {
		if err := t.adapt(ctx, l, rows); err != nil {
			return nil, err
		}
	}
	return l, t.convert(ctx, l, rows)
}

// convert converts rows for the columns to which their layout is bound.
func (t *tableWriter) convert(ctx context.Context, l *tableLayout, rows []*tableRow) error {
	if err := l.usable(rows); err != nil {
		return err
	}
	if err := t.applyRowType(ctx, l); err != nil {
		return err
	}
	for _, row := range rows {
		if row.reason == "" {
			l.encode(row)
		}
	}
	return t.rememberMembers(ctx, l)
}

// needsChange reports whether the table may have to be created or altered for the rows.
func (l *tableLayout) needsChange(rows []*tableRow) bool {
	if l.shape.Name == "" || slices.ContainsFunc(l.members, l.lacks) || l.blocksNullKey(rows) {
		return true
	}
	return l.shape.own() && slices.ContainsFunc(rows, func(row *tableRow) bool {
		return slices.ContainsFunc(row.cells, func(cell rowCell) bool {
			c := cell.member.column
			return c != nil && c.chosen() && (c.note.Empty && !rawjson.IsNull(cell.value) || !l.fits(c.Type, cell))
		})
	})
}

func (l *tableLayout) fits(column string, cell rowCell) bool {
	if column == sqlTimestamp && l.inUTC[cell.member.name] {
		column = sqlTimestamptz
	}
	return cell.fits(column)
}

// lacks reports whether a column for the member has to be added. A user's table may do without one for a member of
// whole records, as long as that is null.
func (l *tableLayout) lacks(m *rowMember) bool {
	return m.column == nil && m.occurs && (!l.open || m.isKey || m.hasValue || l.shape.own())
}

// hasNullKey reports whether a row has to be stored whose key has a null.
func (l *tableLayout) hasNullKey(rows []*tableRow) bool {
	return l.nullKeys && slices.ContainsFunc(rows, func(row *tableRow) bool {
		return !row.withdrawn && row.reason == "" &&
			slices.ContainsFunc(l.keys, func(m *rowMember) bool { return rawjson.IsNull(row.cell(m)) })
	})
}

// blocksNullKey reports whether the primary key that the sink has made would refuse a row.
func (l *tableLayout) blocksNullKey(rows []*tableRow) bool {
	if !l.shape.own() {
		return false
	}
	key := l.shape.primaryKey(l.keyColumns())
	return key != nil && !key.Referenced && l.hasNullKey(rows)
}

// allowNullKeys returns the statement that replaces the primary key by a unique constraint. Without a replica identity,
// a published table would refuse updates.
func (l *tableLayout) allowNullKeys() string {
	text := "alter table " + l.table + " drop constraint " + quoted(l.shape.primaryKey(l.keyColumns()).Name)
	for _, name := range l.keyColumns() {
		text += ", alter " + quoted(name) + " drop not null"
	}
	return text + ", add unique (" + quotedList(l.keyColumns()) + "), replica identity full"
}

// usable returns an error if the rows have to wait until the user has changed the table.
func (l *tableLayout) usable(rows []*tableRow) error {
	if l.keys == nil {
		return l.shape.permits("insert")
	}
	if err := l.otherKey(); err != nil {
		return err
	}
	if !l.shape.findsRowsBy(l.keyColumns()) {
		return fmt.Errorf("the table has no unique index on the key; the sink needs this: create unique index on %s (%s)",
			l.table, quotedList(l.keyColumns()))
	}
	if slices.ContainsFunc(rows, func(row *tableRow) bool { return row.withdrawn }) {
		return l.shape.permits("select", "insert", "update", "delete")
	}
	return l.shape.permits("select", "insert", "update")
}

// otherKey returns an error if a sink has created the table with another key, as before a rebuild. A further index
// would not help, because the old one refuses rows that only differ in the new key.
func (l *tableLayout) otherKey() error {
	if l.keys == nil || !l.shape.own() || len(l.shape.Indexes) == 0 || l.shape.findsRowsBy(l.keyColumns()) {
		return nil
	}
	return fmt.Errorf("the table has the key (%s), not (%s): rename or drop it, and the sink creates it again",
		strings.Join(l.shape.Indexes[0].Expressions, ", "), strings.Join(l.keyColumns(), ", "))
}

// adapt describes the table, and creates or alters it if the rows need that. It has a transaction of its own, so that
// readers are not locked out while rows are written.
func (t *tableWriter) adapt(ctx context.Context, l *tableLayout, rows []*tableRow) error {
	t.shape = nil
	look := func(tx *transaction) error {
		shape, err := describe(ctx, tx, t.table)
		if err == nil {
			l.bind(shape)
		}
		return err
	}
	emptied := false
	err := inTransaction(ctx, t.pool, func(tx *transaction) (err error) {
		if err = look(tx); err == nil {
			emptied, err = t.wasEmptied(ctx, tx, l.shape)
		}
		return err
	})
	if err == nil && emptied {
		err = t.requestRefill(ctx)
	}
	if err == nil && l.needsChange(rows) {
		if err = t.loadTypes(ctx); err != nil {
			return err
		}
		var changes []tableChange
		if changes, err = t.changes(l, rows); len(changes) > 0 {
			err = inTransaction(ctx, t.pool, func(tx *transaction) error { return t.alter(ctx, tx, l, rows, look) })
		}
	}
	if err == nil {
		t.shape = l.shape
	}
	return err
}

// loadTypes looks up the types by which typesFor chooses the columns.
func (t *tableWriter) loadTypes(ctx context.Context) (err error) {
	t.rowType, err = t.RowType(ctx)
	t.widest = t.rowType
	if err != nil || t.WidestRowType == nil {
		return err
	}
	switch widest, err := t.WidestRowType(ctx); {
	case err == nil:
		t.widest = widest
	case fault.Retryable(err) || ctx.Err() != nil:
		return err
	}
	return nil // if a version of a schema does not fit the query, the query's own version counts
}

// alter locks the table, and makes the changes that it needs then. look describes it again.
func (t *tableWriter) alter(
	ctx context.Context, tx *transaction, l *tableLayout, rows []*tableRow, look func(*transaction) error,
) error {
	if err := lockTable(ctx, tx, l.table, l.shape.Name != ""); err != nil {
		return err
	}
	if err := look(tx); err != nil {
		return err
	}
	changes, err := t.changes(l, rows)
	if err != nil {
		return err
	}
	for _, c := range changes {
		err := c.apply(ctx, tx, rows)
		if sqlState(err) == invalidSchemaName && len(t.table) == 2 {
			return fmt.Errorf("%w; the sink needs this: create schema %s", pgError(err), quoted(t.table[0]))
		}
		if err != nil {
			return err
		}
	}
	return look(tx)
}

// lockTable locks a table, or its name if it does not exist, and gives the transaction the time to change it.
func lockTable(ctx context.Context, tx *transaction, table string, exists bool) error {
	// While the sink waits for the lock, all readers of the table wait behind it.
	err := tx.exec(ctx, "set local lock_timeout = '2s'; set local statement_timeout = 0")
	if err == nil && !exists {
		err = lockName(ctx, tx, table)
	} else if err == nil {
		err = tx.exec(ctx, "lock table "+table)
	}
	if err != nil {
		return fmt.Errorf("lock the table to change its columns: %w", err)
	}
	tx.timeout = alterTimeout
	return nil
}

// lockName makes sinks that create the same table wait for each other.
func lockName(ctx context.Context, tx *transaction, table string) error {
	return tx.exec(ctx, "select pg_advisory_xact_lock(hashtextextended($1, 0))", "leat "+table)
}

// tableChange creates or alters the table.
type tableChange struct {
	statement string
	further   []string // set comments and the like
	// If the statement is impossible, for example because a view uses the column, then instead is run, or the rows are
	// refused in which misfit does not fit its column. Without either, the sink waits.
	instead string
	misfit  *rowMember
}

func (c *tableChange) apply(ctx context.Context, tx *transaction, rows []*tableRow) error {
	statements := []statement{{sql: c.statement}}
	for _, sql := range c.further {
		statements = append(statements, statement{sql: sql})
	}
	err := tx.attempt(ctx, statements, nil)
	impossible := inClass(err, "0A 22 23 2B 42")
	switch {
	case err == nil:
		return nil
	case impossible && c.instead != "":
		return tx.exec(ctx, c.instead)
	case impossible && c.misfit != nil:
		c.refuseMisfits(rows, fmt.Sprintf("%s: %v", c.statement, err))
		return nil
	}
	if detail := pgError(err).Detail; detail != "" {
		err = fmt.Errorf("%w: %s", err, detail)
	}
	return fmt.Errorf("%w; the sink needs this: %s", err, c.statement)
}

// refuseMisfits refuses the rows that need the change. failure describes the attempt to make it.
func (c *tableChange) refuseMisfits(rows []*tableRow, failure string) {
	for _, row := range rows {
		if column := c.misfit.column; row.reason == "" && !fits(column.Type, row.cell(c.misfit)) {
			row.reason = fmt.Sprintf("field %q does not fit the type %s, and changing the column failed: %s", c.misfit.name,
				column.Type, failure)
		}
	}
}

// changes returns what the table needs for the rows. It returns an error if the user has to add a column.
func (t *tableWriter) changes(l *tableLayout, rows []*tableRow) (changes []tableChange, _ error) {
	types := t.typesFor(l, rows)
	if l.shape.Name == "" {
		return []tableChange{l.creation(types, rows)}, nil
	}
	if err := l.otherKey(); err != nil {
		return nil, err
	}
	alter := "alter table " + l.table
	for _, m := range l.members {
		name, to, c := quoted(m.columnName), types[m], m.column
		switch {
		case l.lacks(m):
			add := alter + " add column " + name + " " + cmp.Or(to, sqlText)
			if !l.shape.own() || m.isKey {
				return nil, fmt.Errorf("the table has no column %q; the sink needs this: %s", m.columnName, add)
			}
			changes = append(changes, tableChange{statement: add, further: []string{l.note(m, to)}})
		case c == nil || !c.chosen() || to == "" || to == c.Type && !c.note.Empty:
		case to == c.Type:
			changes = append(changes, tableChange{statement: l.note(m, to)})
		case c.note.Empty: // the conversion fails if someone else has put a value there
			changes = append(changes, tableChange{
				statement: fmt.Sprintf("%s alter %s type %s using (%[2]s || ' is in use')::integer::text::%[3]s", alter, name, to),
				further:   []string{l.note(m, to)}, instead: l.note(m, c.Type),
			})
		default:
			change := tableChange{
				statement: alter + " alter " + name + " type " + to + " using " + conversion(name, c.Type, to),
				further:   []string{l.note(m, to)},
			}
			if to == sqlText || to == sqlJSONB { // a value of another kind is an exception; more digits are not
				change.misfit = m
			}
			changes = append(changes, change)
		}
	}
	if l.blocksNullKey(rows) {
		changes = append(changes, tableChange{statement: l.allowNullKeys()})
	}
	return changes, nil
}

// typesFor returns the types that the columns of the members need, "" where there is nothing but null to go by. A
// value that contradicts the declared type of its member does not change the column: Postgres decides about it. Other
// versions of a source's schema count only for their new fields, and for values that do not fit.
func (t *tableWriter) typesFor(l *tableLayout, rows []*tableRow) map[*rowMember]string {
	types, declared := map[*rowMember]string{}, map[*rowMember]string{}
	l.markDurations(t.rowType)
	for _, m := range l.members {
		declared[m] = declaredType(t.rowType, m.name)
		if !t.rowType.Leads(codecs.MemberPath(m.name)) {
			declared[m] = declaredType(t.widest, m.name)
		}
		if m.isDuration && t.Sink.Format.KeepTypes {
			declared[m] = strings.Replace(declared[m], sqlBigint, sqlInterval, 1)
		}
		types[m] = declared[m]
		if m.column != nil && m.column.chosen() && !m.column.note.Empty {
			types[m] = m.column.Type
		}
	}
	for _, row := range rows {
		for _, c := range row.cells {
			if m := c.member; !rawjson.IsNull(c.value) && !c.fits(types[m]) {
				next := cmp.Or(declared[m], valueType(c.value))
				if wider := declaredType(t.widest, m.name); strings.HasPrefix(wider, sqlNumeric) {
					next = wider
				}
				if next == sqlTime && !fits(sqlTime, c.value) && fits(sqlInterval, c.value) {
					next = sqlInterval // the TIME of MySQL may be negative, or longer than a day
				}
				if types[m] = widerType(types[m], next); types[m] == sqlTimestamp && bytes.HasSuffix(c.value, []byte(`Z"`)) {
					t.noteUTC(m)
				}
			}
		}
	}
	return types
}

func (t *tableWriter) noteUTC(m *rowMember) {
	if t.inUTC == nil {
		t.inUTC = map[string]bool{}
	}
	t.inUTC[m.name] = true
}

// creation returns the change that creates the table.
func (l *tableLayout) creation(types map[*rowMember]string, rows []*tableRow) tableChange {
	var parts []string
	further := []string{"comment on table " + l.table + " is " + literal(ownComment)}
	for _, m := range l.members {
		if m.occurs {
			parts = append(parts, quoted(m.columnName)+" "+cmp.Or(types[m], sqlText))
			further = append(further, l.note(m, types[m]))
		}
	}
	key := quotedList(l.keyColumns())
	if l.hasNullKey(rows) {
		parts, further = append(parts, "unique ("+key+")"), append(further, "alter table "+l.table+" replica identity full")
	} else if key != "" {
		parts = append(parts, "primary key ("+key+")")
	}
	return tableChange{statement: "create table " + l.table + " (" + strings.Join(parts, ", ") + ")", further: further}
}

// note returns the statement that records the type that the sink has chosen for a member, "" if it knows none.
func (l *tableLayout) note(m *rowMember, chosen string) string {
	text, _ := json.Marshal(columnNote{Member: m.name, Type: cmp.Or(chosen, sqlText), Empty: chosen == ""})
	return "comment on column " + l.table + "." + quoted(m.columnName) + " is " + literal(notePrefix+string(text))
}

// applyRowType sets isDuration and nullIsJSON. Rows do not distinguish the document null from SQL's null, but if the
// member is a document and its column forbids null, it can only be the former.
func (t *tableWriter) applyRowType(ctx context.Context, l *tableLayout) (err error) {
	for _, m := range l.written() {
		needsDocument := m.column.isJSON() && !m.column.Array && m.column.NotNull && !m.isKey
		if !needsDocument && m.column.Scalar != sqlInterval {
			continue
		}
		if t.rowType == nil {
			if t.rowType, err = t.RowType(ctx); err != nil {
				return err
			}
		}
		m.nullIsJSON = needsDocument && isDocument(t.rowType, m.name)
	}
	l.markDurations(t.rowType)
	return nil
}

// rememberMembers records the members of whole records before their columns are written for the first time.
func (t *tableWriter) rememberMembers(ctx context.Context, l *tableLayout) error {
	if !l.open {
		return nil
	}
	next := t.Saved
	next.Members = nil
	for _, m := range l.written() {
		next.Members = append(next.Members, m.name)
	}
	if slices.Equal(next.Members, t.Saved.Members) {
		return nil
	}
	return t.Store(ctx, next, log.Block{})
}
