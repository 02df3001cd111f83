package sourcebind

import (
	"cmp"
	"strings"
	"time"

	"leat/codecs"
	"leat/dataflow"
	"leat/queries/expr"
	"leat/queries/spec/sqltable"
)

// ConvertsColumns reports whether the decoder converts values to the SQL types of their columns.
func (s *Source) ConvertsColumns() bool { return s.SQLTable != nil && s.Described == nil }

// exactPaths returns the paths of the jsonb columns whose numbers must be decoded without rounding.
func (s *Source) exactPaths() []codecs.Path {
	if s.SQLTable == nil {
		return nil
	}
	return s.SQLTable.ExactPaths(s.Paths)
}

// ReadsTable reports whether the source reads the SQL table d, and converts values to the types of its columns.
func (s *Source) ReadsTable(d *sqltable.Definition) bool {
	return s.SQLTable == d && s.ConvertsColumns()
}

// TableName returns the name of the SQL table that the source reads, or "" if the source is not read through SQL.
func (s *Source) TableName() string {
	if s.SQLTable == nil {
		return ""
	}
	return s.SQLTable.Name
}

// SetColumns sets Paths and Meta. If the result of decoding depends on which columns are read, it also appends a suffix
// to FormatID, so that sources which decode differently have different IDs.
func (s *Source) SetColumns(paths []codecs.Path, meta []dataflow.MetaColumn) {
	s.Paths, s.Meta = paths, meta
	// The decoder converts only the selected columns, and rejects a record if a conversion fails. So FormatID must include
	// those columns.
	if s.ConvertsColumns() {
		s.FormatID += " as " + s.SQLTable.Signature(paths)
	} else if s.exactPaths() != nil {
		// SQL keeps all digits of jsonb numbers, while other queries round them, so the two need different IDs.
		s.FormatID += " with all digits"
	}
}

// FormatIDOf returns the ID that the source's decoding settings would have if it decoded the columns in paths instead
// of those in s.Paths.
func (s *Source) FormatIDOf(paths []codecs.Path) string {
	if !s.ConvertsColumns() {
		return s.FormatID
	}
	return strings.TrimSuffix(s.FormatID, s.SQLTable.Signature(s.Paths)) + s.SQLTable.Signature(paths)
}

// typeColumns makes expressions use the column types of s.SQLTable as their field types. The decoder converts the
// values to these types.
func (s *topicSource) typeColumns() {
	d, fields := s.SQLTable, &s.fields
	s.generatedFrom = d.RecordParts()
	s.columnZone, fields.Zone = s.spec.Instants.Zone, cmp.Or(fields.Zone, time.UTC)
	if c := d.TimeColumn(); c != nil && c.Type.IsTime() { // the decoder has already normalized the time unit and zone
		s.Instants = codecs.Instants{Zone: time.UTC}
	}
	if s.Options != nil {
		fields.Row = d.RowType()
		return
	}
	fields.Format = columnFormat{fields.Format, d}
	fields.Envelope = &expr.Changes{OfTables: true, Milliseconds: true, Zone: fields.Zone}
}

// columnFormat overrides the types of a format with those of a table's columns. Expressions call only TypeAt.
type columnFormat struct {
	codecs.Format // the format whose types are overridden; nil for JSON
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
