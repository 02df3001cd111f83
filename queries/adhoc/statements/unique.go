package statements

import (
	"context"
	"fmt"
	"strings"

	"leat/codecs"
	"leat/log"
	"leat/queries/results/snapshot"
	"leat/queries/spec/sqltable"
	"leat/queries/sql/pgcatalog"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
)

// requireNewKeys makes the statement fail if it would replace a row other than those that it has read and changed. It
// follows the last call of put. Like Postgres, it does not need the right to read the table.
func (w *writer) requireNewKeys(ctx context.Context) error {
	if w.table.Key == nil || w.count == 0 {
		return nil
	}
	if count, example := w.records.Repeated(); count > 0 {
		return errDuplicateKey(w.declared, example.Value)
	}
	w.inserts = true
	if w.Transaction != nil { // see addPending
		return nil
	}
	records, seen, table, reader := w.records, w.seen, w.declared, w.queries.Snapshots
	newKeys := func(yield func([]byte) bool) {
		for r := range records.Records() {
			if !seen[string(r.Key)] && !yield(r.Key) {
				return
			}
		}
	}
	records.Require(func(ctx context.Context, ends map[int32]log.Offset) error {
		rows, err := reader.FindRows(ctx, snapshot.Table{Definition: table, Ends: ends}, newKeys)
		if len(rows) == 0 {
			return err
		}
		for r := range records.Records() {
			if string(r.Key) == rows[0].Key {
				err = errDuplicateKey(table, r.Value)
			}
		}
		return err
	})
	return w.awaitTable(ctx)
}

// constraintName returns the name of a table's primary key.
func constraintName(table *sqltable.Definition) string {
	return pgcatalog.KeyName(table.Name[strings.IndexByte(table.Name, '.')+1:], table.KeyName)
}

// errDuplicateKey returns the error for a record of a statement whose key another row has.
func errDuplicateKey(table *sqltable.Definition, record []byte) error {
	e := sqlstate.Errorf(sqlstate.UniqueViolation, "duplicate key value violates unique constraint %q",
		constraintName(table)).
		WithHint("To replace rows, use INSERT … ON CONFLICT, or COPY with the option (ON_CONFLICT replace).")
	e.Table, e.Constraint = table.Name, constraintName(table)
	var names, values []string
	for _, name := range table.Key {
		c := table.Column(name)
		var cells codecs.Columns
		if bad := table.Decoder([]codecs.Path{c.Path()}).Decode([][]byte{record}, &cells); len(bad) > 0 {
			return e
		}
		value, err := scalar.DecodeCell(c.Type, cells.Cols[0].Value(0))
		if err != nil {
			return e
		}
		names, values = append(names, scalar.QuoteName(name)), append(values, shownKey(c.Type.Format(value)))
	}
	e.Detail = fmt.Sprintf("Key (%s)=(%s) already exists.", strings.Join(names, ", "), strings.Join(values, ", "))
	return e
}
