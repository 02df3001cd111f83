package linerecord

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
	"unsafe"

	"leat/codecs"
	"leat/queries/sql/copytext"
)

// decoder implements codecs.FramedDecoder. Its records have no frames.
type decoder struct {
	format  *Format
	columns []int // for each path: the index of a column, wholeRow or absent
	csv     *copytext.Reader
	cells   []codecs.Value // of one record
	objects []byte         // the whole rows of the batch; when it grows, earlier cells keep the old memory
	bad     []codecs.RowError
}

const absent, wholeRow = -1, -2

// Decoder implements codecs.Format.
func (f *Format) Decoder(paths []codecs.Path) codecs.FramedDecoder {
	d := &decoder{format: f, csv: copytext.NewReader(f.csv(), "")}
	for _, path := range paths {
		column := slices.IndexFunc(f.Columns, func(name string) bool { return path.Equal(codecs.MemberPath(name)) })
		if len(path.Steps()) == 0 {
			column = wholeRow
		}
		d.columns = append(d.columns, column)
	}
	return d
}

func (*decoder) Prepare(context.Context, [][]byte) error { return nil }
func (*decoder) Misfits() []string                       { return nil }

// Decode implements codecs.Decoder.
func (d *decoder) Decode(values [][]byte, into *codecs.Columns) []codecs.RowError {
	into.Reset(len(values), len(d.columns))
	d.objects, d.bad = d.objects[:0], d.bad[:0]
	for row, value := range values {
		if err := d.split(unsafe.String(unsafe.SliceData(value), len(value))); err != nil {
			d.bad = append(d.bad, codecs.RowError{Row: row, Reason: err.Error()})
			continue
		}
		for k, column := range d.columns {
			switch column {
			case absent:
			case wholeRow:
				into.Cols[k].Set(row, d.object())
			default:
				into.Cols[k].Set(row, d.cells[column])
			}
		}
	}
	return d.bad
}

// split sets the cells to those of a record.
func (d *decoder) split(record string) error {
	switch {
	case record == "":
		return errors.New("the record is empty")
	case !utf8.ValidString(record):
		return errors.New("the record is not valid UTF-8")
	}
	record = strings.TrimSuffix(strings.TrimSuffix(strings.TrimPrefix(record, "\ufeff"), "\n"), "\r")
	d.cells = d.cells[:0]
	if d.format.Name == Text {
		d.cells = append(d.cells, codecs.StringValue(record))
		return nil
	}
	d.csv.Reset(record)
	wanted, count := len(d.format.Columns), 0
	for last := false; !last; count++ {
		field, ends, err := d.csv.Next()
		if err != nil {
			return errors.New("a quoted CSV field is not closed; the record may have been split at a line break")
		}
		last = ends
		if count < wanted {
			d.cells = append(d.cells, d.value(field))
		}
	}
	switch {
	case d.csv.Left() > 0:
		return errors.New("the record has more than one row of CSV")
	case count != wanted:
		return fmt.Errorf("the CSV record has %d fields instead of %d", count, wanted)
	}
	return nil
}

func (d *decoder) value(field copytext.Field) codecs.Value {
	switch {
	case field.Null:
		return codecs.NullValue()
	case !d.format.Typed || field.Text == "":
	case field.Text == "true" || field.Text == "false":
		return codecs.BoolValue(field.Text == "true")
	default:
		if number, ok := codecs.ParseNumber(field.Text); ok {
			return number
		}
	}
	return codecs.StringValue(field.Text)
}

// object returns the cells as a JSON object.
func (d *decoder) object() codecs.Value {
	start, separator := len(d.objects), byte('{')
	for i, name := range d.format.Columns {
		d.objects = codecs.AppendJSONString(append(d.objects, separator), name)
		d.objects, separator = codecs.AppendJSON(append(d.objects, ':'), d.cells[i]), ','
	}
	d.objects = append(d.objects, '}')
	return codecs.ObjectValue(unsafe.String(&d.objects[start], len(d.objects)-start))
}
