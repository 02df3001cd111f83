package statements

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"leat/codecs"
	"leat/queries/spec/sqltable"
	"leat/queries/sql"
	"leat/queries/sql/copytext"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// assignment has the columns to which a statement gives values.
type assignment struct {
	columns  []int
	types    []sqltype.Type
	defaults sql.Defaults
	row      []codecs.Value // of the table; at first it has the defaults
}

// set puts values for the first assigned columns into the row.
func (a *assignment) set(values []codecs.Value) []codecs.Value {
	for i, v := range values {
		a.row[a.columns[i]] = v
	}
	return a.row
}

func columnNames(columns []sqltable.Column) (names []string) {
	for _, c := range columns {
		names = append(names, c.Name)
	}
	return names
}

// byName returns an assignment to some columns of the table, without types and defaults.
func (w *writer) byName(columns []string) assignment {
	a, names := assignment{row: make([]codecs.Value, len(w.columns))}, columnNames(w.columns)
	for _, name := range columns {
		a.columns = append(a.columns, slices.Index(names, name))
	}
	return a
}

func (w *writer) assigned(a assignment) (columns []Column) {
	for i, t := range a.types {
		columns = append(columns, Column{Name: w.columns[a.columns[i]].Name, Type: t})
	}
	return columns
}

// assign finds the columns of a list. nil stands for all columns that are stored. A generated column can only get
// DEFAULT, which has no effect.
func (w *writer) assign(ctx context.Context, list []sql.AssignedColumn) (a assignment, err error) {
	names := columnNames(w.columns)
	a.row = make([]codecs.Value, len(names))
	for i, c := range w.table.Columns {
		if a.row[i], err = w.defaultOf(ctx, c, scalar.StoredLiterals); err != nil {
			return a, sqlstate.Moved(err, -len(c.Default)-1)
		}
		if list == nil {
			a.columns = append(a.columns, i)
		}
	}
	for _, c := range list {
		name, exists := sqltable.Match(c.Name, names)
		column := slices.Index(names, name)
		if column >= len(w.table.Columns) && !c.Default {
			return a, sqlstate.At(sqlstate.Errorf(sqlstate.GeneratedAlways,
				"column %q is generated, so it cannot be given a value", c.Name), c.At)
		} else if !exists {
			return a, sqlstate.At(sqlstate.Errorf(sqlstate.UndefinedColumn, "column %q of relation %q does not exist%s", c.Name,
				w.table.Name, codecs.Meant(c.Name, names)), c.At)
		} else if slices.Contains(a.columns, column) {
			return a, sqlstate.At(sqlstate.Errorf(sqlstate.DuplicateColumn, "column %q specified more than once", name), c.At)
		}
		a.columns = append(a.columns, column)
	}
	a.defaults = make(sql.Defaults, len(a.columns))
	for i, column := range a.columns {
		a.types = append(a.types, w.columns[column].Type)
		if !a.row[column].IsNull() {
			a.defaults[i] = new(w.columns[column].Type.Format(a.row[column]))
		}
	}
	return a, nil
}

// defaultOf computes the default of a column. The position in an error refers to its expression.
func (e *execution) defaultOf(ctx context.Context, c sqltable.Column, literals scalar.Literals) (codecs.Value, error) {
	const before = "SELECT "
	value := codecs.NullValue()
	if c.Default == "" {
		return value, nil
	}
	s, err := sql.ParseSelect(before + c.Default)
	if err != nil {
		return value, sqlstate.Moved(err, -len(before))
	}
	q, err := sql.Bind(s, sql.Options{
		Catalog: e.queries.SQL.Tables(ctx, true), Once: true, Now: e.now, Assign: []sqltype.Type{c.Type},
		Settings: e.Settings, Literals: literals,
	})
	if err != nil {
		return value, sqlstate.Moved(err, -len(before))
	}
	if q.Simple() == nil || len(q.Uses) > 0 {
		return value, sqlstate.Errorf(sqlstate.FeatureNotSupported, "DEFAULT cannot have a subquery, an aggregate or a set")
	}
	_, err = e.rows(ctx, bound{Query: q}, func(row []codecs.Value) error {
		value = row[0].Clone()
		return nil
	})
	return value, err
}

// withoutGenerated returns an INSERT without the generated columns to which it gives DEFAULT.
func (w *writer) withoutGenerated(s *sql.Insert) *sql.Insert {
	if w.table == w.declared {
		return s
	}
	var generated []bool
	for _, listed := range s.Columns {
		c := w.declared.Column(listed.Name)
		generated = append(generated, c != nil && c.Generated != "")
	}
	for i := 0; s.Columns == nil && i < len(w.declared.Columns); i++ {
		generated = append(generated, w.declared.Columns[i].Generated != "")
	}
	return s.WithoutGenerated(generated)
}

func (w *writer) insert(ctx context.Context, s *sql.Insert) error {
	s = w.withoutGenerated(s)
	a, err := w.assign(ctx, s.Columns)
	if err == nil {
		err = w.beginReturning(ctx, s.Returning, false)
	}
	if err != nil {
		return err
	}
	q, err := w.bind(ctx, s.Rows(a.defaults), a.types)
	switch {
	case err != nil:
		return err
	case len(q.Columns) > len(a.columns):
		return sqlstate.At(sqlstate.Errorf(sqlstate.SyntaxError, "INSERT has more expressions than target columns"), s.At)
	case len(q.Columns) < len(s.Columns):
		return sqlstate.At(sqlstate.Errorf(sqlstate.SyntaxError, "INSERT has more target columns than expressions"),
			s.Columns[len(q.Columns)].At)
	case s.Conflict != nil && w.table.Key != nil:
		return w.insertOrUpdate(ctx, s.Conflict, a, q)
	case s.Conflict != nil: // there are no conflicts without a key
		if err := w.checkConflictKey(s.Conflict); err != nil {
			return err
		}
	}
	err = w.read(ctx, q, func(values []codecs.Value) error {
		_, err := w.put(a.set(values))
		return err
	})
	if err != nil {
		return err
	}
	return w.requireNewKeys(ctx)
}

func (w *writer) update(ctx context.Context, s *sql.Update) error {
	a, err := w.assign(ctx, s.Columns)
	if err == nil {
		err = w.beginReturning(ctx, s.Returning, false)
	}
	if err != nil {
		return err
	}
	rows := s.Rows(a.defaults, columnNames(w.table.Columns))
	err = w.eachChanged(ctx, rows, a.types, func(values, selected []codecs.Value) error {
		copy(a.row, values[len(a.columns):])
		old, err := w.claim(a.row)
		if old == nil {
			return err
		}
		key, err := w.put(a.set(values[:len(a.columns)]), selected...)
		if err != nil || bytes.Equal(key, old) {
			return err
		}
		return w.move(string(old), string(key))
	})
	if err == nil && len(w.oldKeys) > 0 {
		err = w.requireNewKeys(ctx)
	}
	if err != nil {
		return err
	}
	return w.keepUndeclared(ctx)
}

// move deletes the old key of a row that an update has given another one.
func (w *writer) move(from, to string) error {
	w.oldKeys[to] = from
	return cmp.Or(w.held.add(keyBytes(to)), w.remove([]byte(from)))
}

func (w *writer) delete(ctx context.Context, s *sql.Delete) error {
	if err := w.beginReturning(ctx, s.Returning, true); err != nil {
		return err
	}
	key := w.byName(w.table.Key)
	return w.eachChanged(ctx, s.Rows(w.table.Key), nil, func(values, selected []codecs.Value) error {
		old, err := w.claim(key.set(values))
		if old == nil {
			return err
		}
		w.count++
		return cmp.Or(w.remove(old), w.addReturned(nil, selected))
	})
}

// eachChanged runs the SELECT of an UPDATE or a DELETE. take gets its outputs, and those of returning.selected.
func (w *writer) eachChanged(
	ctx context.Context, s *sql.Select, assign []sqltype.Type, take func(values, selected []codecs.Value) error,
) error {
	if w.table.Key == nil {
		return sqlstate.At(sqlstate.Errorf(sqlstate.FeatureNotSupported,
			"rows of %q cannot be updated or deleted, because it has no key", w.table.Name).
			WithHint("Declare the table with a PRIMARY KEY. Without one, rows are only appended."), w.name.At)
	}
	s.AppendColumns(w.returning.selected)
	q, err := w.bind(ctx, s, assign)
	if err != nil {
		return err
	}
	own := len(q.Columns) - len(w.returning.selected)
	return w.read(ctx, q, func(row []codecs.Value) error { return take(row[:own], row[own:]) })
}

// claim returns the key of a row that is to be changed. It returns nil if a join has brought the row before.
func (w *writer) claim(row []codecs.Value) ([]byte, error) {
	cells, err := w.encode.Convert(row)
	if err != nil {
		return nil, err
	}
	w.checkKey(cells)
	key := w.table.RecordKey(cells)
	if w.seen[string(key)] {
		return nil, nil
	}
	w.seen[string(key)] = true
	if err := w.held.add(keyBytes(string(key))); err != nil {
		return nil, err
	}
	return key, nil
}

func (w *writer) copyFrom(ctx context.Context, s *sql.CopyFrom) error {
	a, err := w.assign(ctx, s.Columns)
	if err != nil {
		return err
	}
	if w.CopyColumns != nil && !slices.Equal(w.CopyColumns, w.assigned(a)) {
		return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState,
			"the columns of relation %q have changed during COPY, so no row has been stored", w.table.Name)
	}
	data := cmp.Or(s.Data, w.CopyData)
	if data == "" && w.Settings == nil {
		w.notify(`COPY received no rows: put them on the lines after its semicolon, up to a line \. or the end of the text`)
	}
	r := copytext.NewReader(s.Format, data)
	for last := !s.Format.Header; !last && err == nil; {
		_, last, err = r.Next()
	}
	var before string // the data before the current row
	for r.Left() > 0 && err == nil {
		before = data[:len(data)-r.Left()]
		err = cmp.Or(w.copyRow(r, &a), ctx.Err())
	}
	if err != nil {
		lines := max(strings.Count(before, "\n"), strings.Count(before, "\r"))
		return Within(err, "COPY %s, line %d", w.table.Name, lines+1)
	}
	if !s.Replaces {
		return w.requireNewKeys(ctx)
	}
	w.noteRepeatedKeys()
	return nil
}

func (w *writer) copyRow(r *copytext.Reader, a *assignment) error {
	last := false
	for _, column := range a.columns {
		c := &w.table.Columns[column]
		if last {
			return sqlstate.Errorf(sqlstate.BadCopyFileFormat, "missing data for column %q", c.Name)
		}
		field, ended, err := r.Next()
		last, a.row[column] = ended, codecs.NullValue()
		if err = cmp.Or(err, sqltype.CheckText(field.Text)); err == nil && !field.Null {
			a.row[column], err = c.Type.ParseIn(field.Text, w.Settings.Zone())
		}
		if err != nil {
			return Within(err, "column %s", c.Name)
		}
	}
	if !last {
		return sqlstate.Errorf(sqlstate.BadCopyFileFormat, "extra data after last expected column")
	}
	_, err := w.put(a.row)
	return err
}

// Within begins the message of an error with the place at which it has arisen.
func Within(err error, format string, args ...any) error {
	e := sqlstate.As(err)
	if e == nil {
		return err
	}
	placed := *e
	placed.Message, placed.Position = fmt.Sprintf(format, args...)+": "+e.Message, 0
	return &placed
}
