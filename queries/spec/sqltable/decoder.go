package sqltable

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/codecs/jsoncodec"
	"leat/queries/sql/sqltype"
)

// The decoder of a table checks and converts each column of a batch, so that expressions read plain fields. The table
// of a source needs only Exact, because its records have the notation of SQL already.

// refusesNull reports whether no row has null in a column. A change in an envelope may lack any column.
func (d *Definition) refusesNull(c *Column) bool {
	isKey := (d.Kind == Declared || d.Kind == Topic) && slices.Contains(d.Key, c.Name)
	isNeededTime := d.SkipsBadRecords() && c == d.TimeColumn() // a continuous query cannot use the row without it
	return (c.NotNull || isKey || isNeededTime) && d.Options["envelope"] == nil && d.Kind != Query && d.Kind != Stage
}

// millisecondColumn returns the column in which numbers remain milliseconds, or nil. It is that of the event time,
// because most queries need only the number.
func (d *Definition) millisecondColumn() *Column {
	c := d.TimeColumn()
	if c == nil || d.Kind == Source || slices.Contains(d.Key, c.Name) ||
		c.Type != sqltype.Of(sqltype.TimestampTZ) && c.Type != sqltype.Of(sqltype.Timestamp) {
		return nil
	}
	return c
}

// CellType returns the type of the cells of a column, as expressions get them.
func (d *Definition) CellType(c *Column) *codecs.Type {
	switch {
	case d.Kind == Stage:
		return c.Cells.Type()
	case c.Type.IsTime() && c == d.millisecondColumn():
		return c.Type.Codec().With(codecs.Kinds(codecs.Int))
	}
	return c.Type.Codec()
}

// RowType returns the type of rows whose members have CellType.
func (d *Definition) RowType() *codecs.Type {
	row := &codecs.Type{Kinds: codecs.Kinds(codecs.Object)}
	for i := range d.Columns {
		row.Fields = append(row.Fields, codecs.TypeField{Name: d.Columns[i].member(), Type: d.CellType(&d.Columns[i])})
	}
	return row
}

// Decoder returns a decoder for the records of a table without a schema and an envelope.
func (d *Definition) Decoder(paths []codecs.Path) codecs.Decoder {
	if d.Described != nil {
		return d.Exact(jsoncodec.NewTyped(paths, d.Described.Row), paths)
	}
	zone := time.UTC
	if name := d.Option("time_zone"); name != "" {
		zone, _ = codecs.ParseZone(name) // it has been checked with the declaration
	}
	return d.Decoding(func(read []codecs.Path) codecs.Decoder {
		if d.HasLines() {
			return d.lineFormat().Decoder(read)
		}
		return jsoncodec.New(read)
	}, paths, zone)
}

// converting returns a decoder that gives the cells of another one the types of their columns. A record is refused if a
// value at one of the paths does not fit.
func (d *Definition) converting(plain codecs.Decoder, paths []codecs.Path, zone *time.Location) *decoder {
	dec := &decoder{plain: d.Exact(plain, paths), table: d}
	for i, path := range paths {
		if c := d.convertedAt(path); c != nil {
			dec.columns = append(dec.columns, d.conversionOf(c, i, zone))
		}
	}
	return dec
}

func (d *Definition) conversionOf(c *Column, cells int, zone *time.Location) conversion {
	to := conversion{Column: c, cells: cells, notNull: d.refusesNull(c), keepsNumbers: c == d.millisecondColumn()}
	to.zone, to.isEventTime = cmp.Or(zone, time.UTC), c == d.TimeColumn()
	to.inLine = d.HasLines()
	to.hasJSON = (c.Type.Array || c.Type.Is(sqltype.JSONB)) && c.Generated == "" && to.inLine
	if to.isEventTime {
		to.unit, _ = codecs.ParseTimeUnit(d.Option("event_time_unit"))
	}
	return to
}

// Signature returns a text that is equal for two tables if their decoders convert and refuse the same values.
func (d *Definition) Signature(paths []codecs.Path) string {
	var parts []string
	paths = d.wholePaths(paths)
	for _, c := range d.converting(nil, paths, nil).columns {
		if c.Generated != "" {
			parts = append(parts, fmt.Sprintf("%q as %q of %q", c.Name, c.Generated, d.Stored().Signature(d.Stored().paths())))
		}
		parts = append(parts, fmt.Sprintf("%q %s %t %t %t %t %t %d", paths[c.cells], c.Type, c.Inferred, c.notNull,
			c.keepsNumbers, d.keepsDigits(c.Column), c.isEventTime, c.unit))
	}
	if d.Starred {
		parts = append(parts, fmt.Sprintf("only %q", d.ColumnNames()))
	}
	slices.Sort(parts)
	return fmt.Sprintf("%q %q %s", d.Name, d.Option("time_zone"), strings.Join(parts, ", "))
}

func (d *Definition) paths() (paths []codecs.Path) {
	for i := range d.Columns {
		paths = append(paths, codecs.MemberPath(d.Columns[i].member()))
	}
	return paths
}

// decoder implements codecs.Decoder.
type decoder struct {
	plain   codecs.Decoder
	table   *Definition
	columns []conversion
	bad     []codecs.RowError
}

// Decode implements codecs.Decoder.
func (d *decoder) Decode(values [][]byte, into *codecs.Columns) []codecs.RowError {
	undecoded := d.plain.Decode(values, into)
	d.bad = append(d.bad[:0], undecoded...)
	for i := range d.columns {
		d.convert(&d.columns[i], &into.Cols[d.columns[i].cells], undecoded, nil)
	}
	return d.finish(into, undecoded)
}

// finish returns the errors of a batch, after all its columns have been converted.
func (d *decoder) finish(cells *codecs.Columns, undecoded []codecs.RowError) []codecs.RowError {
	if len(d.bad) > len(undecoded) {
		d.bad = firstOfEachRow(d.bad, cells)
	}
	return d.bad
}

// firstOfEachRow sorts errors, keeps one for each row, and clears these rows.
func firstOfEachRow(bad []codecs.RowError, rows *codecs.Columns) []codecs.RowError {
	// The reason is part of the order, so that it does not depend on the order of the paths.
	slices.SortFunc(bad, func(a, b codecs.RowError) int { return cmp.Or(a.Row-b.Row, cmp.Compare(a.Reason, b.Reason)) })
	bad = slices.CompactFunc(bad, func(a, b codecs.RowError) bool { return a.Row == b.Row })
	for _, e := range bad {
		rows.ClearRow(e.Row)
	}
	return bad
}

// convert converts the cells of one column, except in the rows that could not be decoded. Those of dropped rows may
// only be checked. dropped may be empty.
func (d *decoder) convert(c *conversion, cells *codecs.Column, undecoded []codecs.RowError, dropped []bool) {
	c.texts = c.texts[:0]
	usual, half := c.usual()
	quick := c.quickType()
	for row, kind := range cells.Kinds {
		if usual.Has(kind) && (half == 0 || cells.Nums[row]+half < 2*half) {
			if kind >= codecs.String || cells.Strs[row] == "" || c.Type.Base == sqltype.JSONB ||
				cells.Value(row).Detail() != 0 {
				continue
			}
			if !c.Inferred || c.holds(cells.Value(row)) {
				cells.Strs[row] = "" // the notation of a number
				continue
			}
		}
		if quick != notQuick && c.convertQuickly(quick, cells, row, row < len(dropped) && dropped[row]) {
			continue
		}
		for len(undecoded) > 0 && undecoded[0].Row < row {
			undecoded = undecoded[1:]
		}
		if len(undecoded) > 0 && undecoded[0].Row == row {
			continue
		}
		v := cells.Value(row)
		if converted, err := c.value(v); err == nil {
			cells.Set(row, c.Type.KeepDetail(converted, v))
		} else if !d.table.Changes || !debezium.IsUnchanged(v) { // the table replaces that placeholder
			d.bad = append(d.bad, codecs.RowError{Row: row, Reason: d.table.cellError(c.Column, v, err).Error()})
		}
	}
}
