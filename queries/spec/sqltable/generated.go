package sqltable

import (
	"slices"
	"strconv"
	"strings"

	"leat/codecs"
	"leat/dataflow"
	"leat/queries/sql"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltext"
	"leat/queries/sql/sqltype"
)

// A generated column is computed by the decoder of its table. So plans, event times and filters treat it like any other
// column. Its expression is bound as a SELECT from the stored columns, in which each record function is a further
// column.

// Stored returns the table without its generated columns.
func (d *Definition) Stored() *Definition {
	if !d.hasGenerated() {
		return d
	}
	own := d.clone()
	own.Columns = slices.DeleteFunc(own.Columns, func(c Column) bool { return c.Generated != "" })
	return own
}

// StoredPaths returns the members of the records that have columns.
func (d *Definition) StoredPaths() []codecs.Path { return d.Stored().paths() }

func (d *Definition) hasGenerated() bool {
	return slices.ContainsFunc(d.Columns, func(c Column) bool { return c.Generated != "" })
}

// RecordParts returns what the generated columns need of a record besides its value.
func (d *Definition) RecordParts() (parts []dataflow.MetaColumn) {
	for i := range d.Columns {
		parts = append(parts, d.Columns[i].RecordParts()...)
	}
	return parts
}

// RecordParts returns what the column needs of a record besides its value.
func (c *Column) RecordParts() (parts []dataflow.MetaColumn) {
	if c.Generated == "" {
		return nil
	}
	_, calls := withoutRecordCalls(c.Generated)
	for _, call := range calls {
		if !call.isType {
			parts = append(parts, call.part)
		}
	}
	return parts
}

// HasAppendTimes reports whether the event time column is record_append_time(), unchanged.
func (d *Definition) HasAppendTimes() bool { return d.TimeColumn().isTimeOf(dataflow.AppendTime) }

// isTimeOf reports whether a column has a time of the record, unchanged. c may be nil.
func (c *Column) isTimeOf(part dataflow.Meta) bool {
	if c == nil || c.Generated == "" || c.Type.Base != sqltype.TimestampTZ || c.Type.Sized && c.Type.Size < 3 {
		return false
	}
	text, calls := withoutRecordCalls(c.Generated)
	return len(calls) == 1 && !calls[0].isType && calls[0].part.Of == part &&
		strings.Trim(text, "() \t\r\n") == strconv.Quote(calls[0].Name)
}

// recordCall is a call such as record_key().
type recordCall struct {
	sql.Column // stands for the call in the expression
	part       dataflow.MetaColumn
	isType     bool // it is record_type(), which the decoder provides; part is then unset
}

// recordCallAt returns the call with which some tokens begin, and its number of tokens; 0 if there is none.
func recordCallAt(tokens []sqltext.Token) (call recordCall, length int) {
	if len(tokens) < 3 || !tokens[1].Is("(") {
		return call, 0
	}
	call.part.Field, length = -1, 3
	switch strings.ToLower(tokens[0].Text) {
	case "record_key":
		call.part.Of, call.Type = dataflow.RecordKey, sqltype.Of(sqltype.Text)
	case "record_decoded_key":
		call.part.Of, call.Type = dataflow.DecodedKey, sqltype.Of(sqltype.JSONB)
	case "record_type":
		call.isType, call.Type = true, sqltype.Of(sqltype.Text)
	case "record_time":
		call.part.Of, call.Type = dataflow.ProduceTime, sqltype.Of(sqltype.TimestampTZ)
		call.Stored = call.Type.Codec().With(codecs.Kinds(codecs.Int))
	case "record_append_time":
		call.part.Of, call.Type = dataflow.AppendTime, sqltype.Of(sqltype.TimestampTZ)
		call.Stored = call.Type.Codec().With(codecs.Kinds(codecs.Int))
	case "record_partition":
		call.part.Of, call.Type = dataflow.Partition, sqltype.Of(sqltype.Int4)
	case "record_offset":
		call.part.Of, call.Type = dataflow.Offset, sqltype.Of(sqltype.Int8)
	case "record_header":
		name := tokens[2].Text
		if len(name) < 2 || name[0] != '\'' {
			return call, 0
		}
		call.part.Of, call.Type, length = dataflow.OfHeader, sqltype.Of(sqltype.Text), 4
		call.part.Header = strings.ReplaceAll(name[1:len(name)-1], "''", "'")
	default:
		return call, 0
	}
	if len(tokens) < length || !tokens[length-1].Is(")") {
		return call, 0
	}
	return call, length
}

// withoutRecordCalls replaces the calls of record functions by the names of columns. All else keeps its position.
func withoutRecordCalls(text string) (_ string, calls []recordCall) {
	tokens, edited := slices.Collect(sqltext.Tokens(text, 0)), []byte(text)
	for i := range tokens {
		call, length := recordCallAt(tokens[i:])
		if length == 0 {
			continue
		}
		call.Name = "$" + strconv.Itoa(len(calls))
		from, to := tokens[i].Offset, tokens[i+length-1].End()
		copy(edited[from:to], `"`+call.Name+`"`+strings.Repeat(" ", to-from))
		calls = append(calls, call)
	}
	return string(edited), calls
}

// formula is the bound expression of a generated column.
type formula struct {
	expr   *scalar.Expr // the IDs of its columns are the indexes in stored, followed by those of calls
	stored *Definition
	calls  []recordCall
}

// onlyTable implements sql.Catalog.
type onlyTable struct{ table *sql.Table }

func (c onlyTable) Table(sql.Name) (*sql.Table, error) { return c.table, nil }
func (c onlyTable) Has(sql.Name) bool                  { return true }

// formulaOf binds a generated column. The position in an error refers to its expression.
func (d *Definition) formulaOf(c *Column) (f formula, _ error) {
	const before = "SELECT ("
	text, calls := withoutRecordCalls(c.Generated)
	f.stored, f.calls = d.Stored(), calls
	table := &sql.Table{Name: d.Name, Columns: f.stored.table(true).Columns}
	for _, call := range calls {
		table.Columns = append(table.Columns, call.Column)
	}
	s, err := sql.ParseSelect(before + text + "\n) FROM " + QuoteTable(d.Name))
	var q *sql.Query
	if err == nil {
		q, err = sql.Bind(s, sql.Options{Catalog: onlyTable{table}, Once: true, Assign: []sqltype.Type{c.Type}})
	}
	if e := sqlstate.As(err); e != nil && e.Code == sqlstate.UndefinedColumn {
		err = e.WithHint("A generated column can use the columns that are not generated.")
	}
	if err != nil {
		return f, sqlstate.Moved(err, -len(before))
	}
	hasSubquery := slices.ContainsFunc(slices.Collect(sqltext.Tokens(text, 0)), func(t sqltext.Token) bool {
		return t.Is("select")
	})
	if q.Momentary || hasSubquery || q.Simple() == nil {
		return f, sqlstate.Errorf(sqlstate.InvalidObjectDefinition,
			"generated column %q has to depend only on its record", c.Name).
			WithHint("It cannot have now(), a subquery, an aggregate or a set. record_time() is the time of the record.")
	}
	f.expr = q.Simple().Outputs[0]
	return f, nil
}

// CheckGenerated returns an error if a generated column is not valid. Its position refers to the expression of the
// column that is returned.
func (d *Definition) CheckGenerated() (*Column, error) {
	for i := range d.Columns {
		c := &d.Columns[i]
		refuse := func(reason string) error {
			return sqlstate.Errorf(sqlstate.InvalidTableDefinition, "generated column %q %s", c.Name, reason)
		}
		var err error
		switch {
		case c.Generated == "":
		case c.Default != "":
			err = refuse("cannot have a default")
		case slices.Contains(d.Key, c.Name):
			err = refuse("cannot be in the key")
		case d.Options["envelope"] != nil:
			err = refuse(`cannot be in a table with an "envelope"`)
		case len(d.Stored().Columns) == 0:
			err = refuse("is in a table that has only generated columns")
		default:
			_, err = d.formulaOf(c)
		}
		if err != nil {
			return c, err
		}
	}
	return nil, nil
}

// GeneratedCheck returns a function that gives an error if a generated column fails for a record that is about to be
// written. It passes over the columns with record functions, and is not safe for concurrent use.
func (d *Definition) GeneratedCheck() func(record []byte) error {
	if !d.hasGenerated() {
		return func([]byte) error { return nil }
	}
	decoder, cells := d.Decoder(d.paths()), &codecs.Columns{}
	return func(record []byte) error {
		if bad := decoder.Decode([][]byte{record}, cells); len(bad) > 0 {
			return sqlstate.OfRow(bad[0].Reason)
		}
		return nil
	}
}
