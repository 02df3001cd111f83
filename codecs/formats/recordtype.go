package formats

import (
	"cmp"
	"encoding/binary"
	"slices"

	"leat/codecs"
	"leat/codecs/avrocodec"
)

// typeDecoder adds the columns for codecs.RecordType to those of another decoder.
type typeDecoder struct {
	codecs.Decoder
	columns []int    // ascending
	names   []string // by branch if isUnion, otherwise a single one; "" for a type without a name
	isUnion bool
}

// withTypes returns a decoder for all requested paths, given one for d.paths.
func (d *decoder) withTypes(fields codecs.Decoder, isUnion bool, names ...string) codecs.Decoder {
	if d.typeColumns == nil {
		return fields
	}
	return &typeDecoder{Decoder: fields, columns: d.typeColumns, names: names, isUnion: isUnion}
}

// Decode implements codecs.Decoder.
func (d *typeDecoder) Decode(values [][]byte, into *codecs.Columns) []codecs.RowError {
	bad := d.Decoder.Decode(values, into)
	for _, at := range d.columns {
		last := len(into.Cols)
		into.Widen(last + 1)
		cells := into.Cols[last]
		into.Cols = slices.Insert(into.Cols[:last], at, cells)
		for row, value := range values {
			branch := 0
			if d.isUnion {
				branch, _ = cutBranch(value, len(d.names))
			}
			if branch >= 0 && d.names[branch] != "" {
				cells.Set(row, codecs.StringValue(d.names[branch]))
			}
		}
	}
	for _, e := range bad {
		into.ClearRow(e.Row)
	}
	return bad
}

// cutBranch splits a value of an Avro union into the index of its branch and the rest. The index is -1 if it is
// invalid.
func cutBranch(value []byte, branches int) (index int, rest []byte) {
	n, size := binary.Varint(value)
	if size <= 0 || n < 0 || n >= int64(branches) {
		return -1, nil
	}
	return int(n), value[size:]
}

// branchDecoder decodes one branch of an Avro union, and reports the others as codecs.OtherMessage.
type branchDecoder struct {
	selected         *writer
	branch, branches int
	bad              []codecs.RowError
}

// Decode implements codecs.Decoder.
func (d *branchDecoder) Decode(values [][]byte, into *codecs.Columns) []codecs.RowError {
	w := d.selected
	w.rows, w.values, d.bad = w.rows[:0], w.values[:0], d.bad[:0]
	for row, value := range values {
		switch branch, rest := cutBranch(value, d.branches); branch {
		case d.branch:
			w.rows = append(w.rows, row)
			w.values = append(w.values, rest)
		case -1:
			d.bad = append(d.bad, codecs.RowError{Row: row, Reason: "not valid Avro at offset 0: no branch of the union"})
		default:
			d.bad = append(d.bad, codecs.RowError{Row: row, Reason: codecs.OtherMessage})
		}
	}
	return w.decodeRows(len(values), into, &d.bad)
}

// newWriter returns the writer for records of s. It applies codecs.FormatSpec.Message and codecs.RecordType.
func (d *decoder) newWriter(s *schema, what string) *writer {
	if s.union != nil {
		s = s.union
	}
	isUnion := s.avro != nil && s.avro.IsUnion()
	names := []string{s.typeName()}
	if s.avro != nil {
		names = d.format.recordNames(s)
	}
	branch := 0
	if d.format.filters && s.err == nil {
		if branch = slices.Index(names, d.format.reader.typeName()); branch < 0 {
			branch = slices.IndexFunc(names, func(name string) bool { return !d.format.excludes(name) })
		}
	}
	var w *writer
	switch {
	case branch < 0:
		return &writer{refused: codecs.OtherMessage}
	case isUnion && d.format.filters:
		selected := d.newFieldWriter(s.withBranch(branch), what)
		w = &writer{written: selected.written, safeBytes: selected.safeBytes}
		w.decoder = &branchDecoder{selected: selected, branch: branch, branches: len(names)}
	default:
		w = d.newFieldWriter(s, what)
	}
	if w.decoder != nil {
		w.decoder = d.withTypes(w.decoder, isUnion, names...)
	}
	return d.noteFloats(w, s.row)
}

// checkFirstBranch returns the reason for an unframed record in an excluded first branch of a union. The frame of an
// unknown schema begins with the same byte, and must not be filtered out silently.
func (d *decoder) checkFirstBranch(record []byte) (reason string) {
	if d.union == nil {
		d.union = avrocodec.NewDecoder(cmp.Or(d.format.bare, d.format.reader.union).avro, nil)
	}
	if bad := d.union.Decode([][]byte{record}, &codecs.Columns{}); len(bad) > 0 {
		return bad[0].Reason
	}
	return codecs.OtherMessage
}
