package plan

import (
	"cmp"
	"context"
	"strings"
	"time"

	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/spec"
	"leat/queries/spec/lower"
	"leat/queries/sql"
	"leat/queries/sql/sqltable"
)

// CompileSQL returns the plan of a statement that has been bound to the tables of a catalog. Errors are faults, or have
// a SQLSTATE.
func (n Names) CompileSQL(ctx context.Context, tables *sqltable.Catalog, bound *sql.Query) (*Plan, error) {
	q, problems := n.parse(spec.OfStatement(), func(*spec.Statement) *lower.Statement {
		return &lower.Statement{Query: bound, Tables: tables}
	})
	p, _, problems := n.compileParsed(ctx, q, problems)
	if len(problems) == 0 {
		p.Notices = append(p.Notices, n.guidNotices(p)...)
		return p, nil
	}
	if fallback := bound.Fallback(); fallback != nil {
		return n.CompileSQL(ctx, tables, fallback)
	}
	return nil, sqltable.ErrorOf(problems.Fault())
}

// fallbackFor returns the names with which a refused statement is planned again, see sqltable.Fallback. ok is false if
// there is no other plan to try. q may be nil.
func (n Names) fallbackFor(q *Query) (_ Names, ok bool) {
	n.SQLTables = sqltable.Fallback(n.SQLTables)
	return n, q != nil && q.SQL != nil && n.SQLTables != nil
}

// SQLPins returns the tables that the member "sql" names, nil if the spec has no such member. With them as
// Names.SQLTables, the spec gets the same plan again.
func (p *Plan) SQLPins() *sqltable.Pins { return p.query.SQLPins() }

// convertsColumns reports whether the decoder gives the values the types of SQL.
func (s *Source) convertsColumns() bool { return s.sqlTable != nil && s.described == nil }

// exactPaths returns those of Paths at which SQL reads the numbers in jsonb with all their digits.
func (s *Source) exactPaths() []codecs.Path {
	if s.sqlTable == nil {
		return nil
	}
	return s.sqlTable.ExactPaths(s.Paths)
}

// ReadsTable reports whether the source has the rows of a table of SQL, with values of the types of its columns.
func (s *Source) ReadsTable(d *sqltable.Definition) bool {
	return s.sqlTable == d && s.convertsColumns()
}

// FormatIDOf returns the FormatID that the source would have if it read other paths.
func (s *Source) FormatIDOf(paths []codecs.Path) string {
	if !s.convertsColumns() {
		return s.FormatID
	}
	return strings.TrimSuffix(s.FormatID, s.sqlTable.Signature(s.Paths)) + s.sqlTable.Signature(paths)
}

// typeColumns tells expressions the types that the decoder gives to the columns of a table of SQL.
func (s *topicSource) typeColumns() {
	d, fields := s.sqlTable, &s.fields
	s.generatedFrom = d.RecordParts()
	s.columnZone, fields.Zone = s.spec.Instants.Zone, cmp.Or(fields.Zone, time.UTC)
	if c := d.TimeColumn(); c != nil && c.Type.IsTime() { // the decoder has applied the unit and the zone
		s.Instants = codecs.Instants{Zone: time.UTC}
	}
	if s.Options != nil {
		fields.Row = d.RowType()
		return
	}
	fields.Format = columnFormat{fields.Format, d}
	fields.Envelope = &expr.Changes{OfTables: true, Milliseconds: true, Zone: fields.Zone}
}

// columnFormat has the types of the columns of a table in place of those of its records. Expressions call only TypeAt.
type columnFormat struct {
	codecs.Format // nil for JSON
	table         *sqltable.Definition
}

// TypeAt implements codecs.Format.
func (f columnFormat) TypeAt(path codecs.Path) (t *codecs.Type, err error) {
	t = codecs.UnknownType()
	if f.Format != nil {
		t, err = f.Format.TypeAt(path)
	}
	if c := f.table.ColumnAt(path); c != nil && (err == nil || c.Generated != "") {
		return f.table.CellType(c).WithExtra(codecs.Kinds(codecs.Missing)), nil
	}
	return t, err
}

// convertedDecoder is a codecs.FramedDecoder whose cells are converted.
type convertedDecoder struct {
	codecs.FramedDecoder
	converting codecs.Decoder
}

// Decode implements codecs.Decoder.
func (d convertedDecoder) Decode(values [][]byte, into *codecs.Columns) []codecs.RowError {
	return d.converting.Decode(values, into)
}

// sqlRow returns the type of the results of a statement. Sinks and readers choose their types by it.
func sqlRow(q *sql.Query) *codecs.Type {
	row := &codecs.Type{Kinds: codecs.Kinds(codecs.Object), Fields: []codecs.TypeField{}}
	for _, c := range q.Columns {
		t := c.Type.Column()
		q.UserTypes[c.Member].Annotate(t)
		row.Fields = append(row.Fields, codecs.TypeField{Name: c.Member, Type: t})
	}
	return row
}

// rowTypeOf returns the type of the results of a query with types.
func rowTypeOf(q *Query) *codecs.Type {
	if q.Statement != nil {
		return sqlRow(q.Statement.Query)
	}
	return q.Rows.RowType()
}

// TableName returns the name of the table by which SQL reads the source, or "" if a spec reads it.
func (s *Source) TableName() string {
	if s.sqlTable == nil {
		return ""
	}
	return s.sqlTable.Name
}
