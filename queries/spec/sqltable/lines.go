package sqltable

import (
	"strings"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/codecs/jsoncodec"
	"leat/queries/sql/copytext"
	"leat/queries/sql/linerecord"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// This file is about the tables whose records are lines of text or rows of CSV.

// HasLines reports whether the records of a table have a format of package linerecord.
func (d *Definition) HasLines() bool { return linerecord.IsFormat(d.Option("format")) }

// storedMembers returns the members of the columns that are not generated.
func (d *Definition) storedMembers() (members []string) {
	for _, c := range d.Stored().Columns {
		members = append(members, c.member())
	}
	return members
}

func (d *Definition) lineFormat() *linerecord.Format {
	return &linerecord.Format{Name: d.Option("format"), Columns: d.storedMembers(), Delimiter: d.delimiter()}
}

func (d *Definition) delimiter() string { return linerecord.Unescape(d.Option("delimiter")) }

// line is like Record for a table with lines, and returns only the value.
func (d *Definition) line(row []codecs.Value) ([]byte, error) {
	fields := make([]copytext.Field, len(row))
	for i, v := range row {
		switch {
		case v.IsNull():
			fields[i].Null = true
		case v.Kind == codecs.String && !d.Columns[i].Type.Is(sqltype.JSONB):
			fields[i].Text = v.Str
		case d.Columns[i].Type.Is(sqltype.JSONB):
			fields[i].Text = string(codecs.AppendJSON(nil, v))
		default:
			fields[i].Text = strings.Trim(string(codecs.AppendJSON(nil, v)), `"`) // bytes and NaN have quotes
		}
	}
	line := d.lineFormat().Append(nil, fields)
	problem := ""
	switch text := string(line); {
	case text == "":
		problem = "be empty"
	case strings.HasPrefix(text, "\ufeff") || strings.TrimRight(text, "\r\n") != text:
		problem = "begin with a byte-order mark or end with a line break"
	case d.Changes && debezium.IsTombstone(line):
		problem = "be a deletion"
	default:
		return line, nil
	}
	return nil, sqlstate.Errorf(sqlstate.DataException, "the row cannot be stored in %q, because its record would %s",
		d.Name, problem)
}

// embeddedJSON returns the value of a cell of a line that is JSON. The value refers to memory of its own.
func embeddedJSON(t sqltype.Type, v codecs.Value) (codecs.Value, error) {
	var cells codecs.Columns
	member, record := jsoncodec.New([]codecs.Path{codecs.MemberPath("v")}), []byte(`{"v":`+v.Str+"}")
	if jsoncodec.Valid([]byte(v.Str)) != nil || len(member.Decode([][]byte{record}, &cells)) > 0 {
		return v, mismatch(t, v)
	}
	return cells.Cols[0].Value(0), nil
}
