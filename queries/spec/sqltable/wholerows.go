package sqltable

import (
	"cmp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"leat/codecs"
	"leat/codecs/recordkey"
	"leat/dataflow"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
)

// wholeDecoder is the decoder of a table that has to read more columns than its caller asks for: the inputs of
// generated columns, and with bad_records = 'skip' all of them. It implements operators.RecordDecoder.
type wholeDecoder struct {
	stored  codecs.Decoder
	checker decoder // converts the generated values

	// The columns of batch are those of stored, then parts, and then those of computed.
	batch    dataflow.Batch
	parts    []dataflow.MetaColumn
	computed []computedColumn
	outputs  []int // the column of batch for each path of the caller
	failure  error // of an expression that no longer binds
	bad      []codecs.RowError
}

type computedColumn struct {
	conversion
	expr        dataflow.Expr
	needsRecord bool            // it calls a record function
	text        strings.Builder // owns the strings of the batch
}

// The length of a generated value is limited by that of its record, so that a batch has memory in proportion to its
// records.
const generatedBytes, generatedPerByte = 4 << 10, 8

// SkipsBadRecords reports whether a record is left out if one of its columns cannot be read.
func (d *Definition) SkipsBadRecords() bool { return d.Option("bad_records") == "skip" }

// wholePaths returns paths, followed by those of the other columns on which it depends whether a record is read.
func (d *Definition) wholePaths(paths []codecs.Path) []codecs.Path {
	if !d.SkipsBadRecords() {
		return paths
	}
	paths = slices.Clip(paths)
	for _, path := range d.paths() {
		if !slices.ContainsFunc(paths, path.Equal) {
			paths = append(paths, path)
		}
	}
	return paths
}

// Decoding returns the decoder for some paths of the rows of a table. plain makes a decoder of the records. zone is
// that of times which name none; nil = UTC.
func (d *Definition) Decoding(
	plain func([]codecs.Path) codecs.Decoder, paths []codecs.Path, zone *time.Location,
) codecs.Decoder {
	if d.Starred {
		records := plain
		plain = func(read []codecs.Path) codecs.Decoder { return d.newStarDecoder(records, read) }
	}
	all := d.wholePaths(paths)
	generatedAt := func(path codecs.Path) *Column {
		if c := d.ColumnAt(path); c != nil && c.Generated != "" {
			return c
		}
		return nil
	}
	read := slices.DeleteFunc(slices.Clone(all), func(path codecs.Path) bool { return generatedAt(path) != nil })
	if len(read) == len(all) && len(all) == len(paths) {
		return d.converting(plain(paths), paths, zone)
	}
	w := &wholeDecoder{checker: decoder{table: d}}
	var generated []*Column
	var formulas []formula
	for _, path := range all {
		if c := generatedAt(path); c != nil && !slices.Contains(generated, c) {
			f, err := d.formulaOf(c)
			generated, formulas, w.failure = append(generated, c), append(formulas, f), cmp.Or(w.failure, err)
		}
	}
	if w.failure == nil {
		read = w.compile(formulas, read)
	}
	for i := range w.computed {
		w.computed[i].conversion = d.conversionOf(generated[i], len(read)+len(w.parts)+i, zone)
	}
	for _, path := range paths {
		at := slices.IndexFunc(read, path.Equal)
		if c := generatedAt(path); c != nil {
			at = len(read) + len(w.parts) + slices.Index(generated, c)
		}
		w.outputs = append(w.outputs, at)
	}
	w.stored = d.converting(plain(read), read, zone)
	return w
}

// compile sets parts and the expressions of computed. It returns read with the paths of their inputs.
func (w *wholeDecoder) compile(formulas []formula, read []codecs.Path) []codecs.Path {
	columnOf := func(f formula) func(scalar.ColumnID) int {
		return func(id scalar.ColumnID) int {
			call := int(id) - len(f.stored.Columns)
			if call >= 0 && !f.calls[call].isType {
				if !slices.Contains(w.parts, f.calls[call].part) {
					w.parts = append(w.parts, f.calls[call].part)
				}
				return len(read) + slices.Index(w.parts, f.calls[call].part)
			}
			path := codecs.RecordType
			if call < 0 {
				path = codecs.MemberPath(f.stored.Columns[id].member())
			}
			if !slices.ContainsFunc(read, path.Equal) {
				read = append(read, path)
			}
			return slices.IndexFunc(read, path.Equal)
		}
	}
	// The parts follow the inputs in the batch, so a first pass only collects the inputs.
	for _, f := range formulas {
		scalar.Compile(f.expr, columnOf(f))
	}
	w.computed = make([]computedColumn, len(formulas))
	for i, f := range formulas {
		w.computed[i].expr = scalar.Compile(f.expr, columnOf(f)).Value()
		w.computed[i].needsRecord = slices.ContainsFunc(f.calls, func(c recordCall) bool { return !c.isType })
	}
	return read
}

// Decode implements codecs.Decoder. It leaves out the columns that call record functions, and does not check them.
func (w *wholeDecoder) Decode(values [][]byte, into *codecs.Columns) []codecs.RowError {
	return w.decode(values, nil, into)
}

// DecodeRecords implements operators.RecordDecoder.
func (w *wholeDecoder) DecodeRecords(b *dataflow.Batch) []codecs.RowError {
	return w.decode(b.Values, b, &b.Columns)
}

func (w *wholeDecoder) decode(values [][]byte, records *dataflow.Batch, into *codecs.Columns) []codecs.RowError {
	own := &w.batch
	undecoded := w.stored.Decode(values, &own.Columns)
	own.Rows, w.bad = len(values), append(w.bad[:0], undecoded...)
	into.Reset(len(values), len(w.outputs))
	if w.failure != nil {
		w.bad = w.bad[:0]
		for row := range values {
			w.bad = append(w.bad, codecs.RowError{Row: row, Reason: w.failure.Error()})
		}
		return w.bad
	}
	w.addParts(records)
	own.Columns.Widen(len(own.Columns.Cols) + len(w.computed))
	for i := range w.computed {
		if records != nil || !w.computed[i].needsRecord {
			w.compute(&w.computed[i], values, undecoded)
		}
	}
	for k, at := range w.outputs {
		into.Cols[k].Copy(&own.Columns.Cols[at])
	}
	w.bad = firstOfEachRow(w.bad, into)
	return w.bad
}

// addParts adds the columns of the record functions. records may be nil.
func (w *wholeDecoder) addParts(records *dataflow.Batch) {
	own := &w.batch
	first := len(own.Columns.Cols)
	if records == nil {
		own.Columns.Widen(first + len(w.parts))
		return
	}
	own.Partition, own.Offsets, own.Times = records.Partition, records.Offsets, records.Times
	own.Headers, own.RecordKeys, own.DecodedKeys = records.Headers, records.RecordKeys, records.DecodedKeys
	own.AppendMeta(w.parts)
	for _, cells := range own.Columns.Cols[first:] {
		for row, text := range cells.Strs {
			if !utf8.ValidString(text) || strings.Contains(text, "\x00") { // unlike JSON, text in SQL cannot have NUL
				cells.Strs[row] = recordkey.Hex(text)
			}
		}
	}
}

// compute sets the cells of a generated column, except in the rows that could not be decoded.
func (w *wholeDecoder) compute(c *computedColumn, values [][]byte, undecoded []codecs.RowError) {
	cells, failed := &w.batch.Columns.Cols[c.cells], slices.Clone(undecoded)
	c.text.Reset()
	for row := range w.batch.Rows {
		if len(undecoded) > 0 && undecoded[0].Row == row {
			undecoded = undecoded[1:]
			continue
		}
		w.batch.BeginRow()
		v, err := c.expr.Eval(&w.batch, row)
		if most := generatedBytes + generatedPerByte*len(values[row]); err == nil && len(v.Str) > most {
			err = sqlstate.Errorf(sqlstate.ProgramLimitExceeded, "the value has more than %d bytes, which is too long for "+
				"its record", most)
		}
		if err != nil {
			err = w.checker.table.cellError(c.Column, v, sqlstate.OfRow(err.Error()))
			e := codecs.RowError{Row: row, Reason: err.Error()}
			failed, w.bad = append(failed, e), append(w.bad, e)
			continue
		}
		start := c.text.Len()
		c.text.WriteString(v.Str) // the expression may reuse its memory for the next row
		v.Str = c.text.String()[start:]
		cells.Set(row, v)
	}
	slices.SortFunc(failed, func(a, b codecs.RowError) int { return a.Row - b.Row })
	w.checker.bad = w.checker.bad[:0]
	w.checker.convert(&c.conversion, cells, failed, nil)
	w.bad = append(w.bad, w.checker.bad...)
}
