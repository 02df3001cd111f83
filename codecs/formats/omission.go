package formats

import (
	"leat/codecs"
	"leat/codecs/internal/datum"
)

// OmittingWriter is like Writer, and leaves out the fields that rows of a type have and the schema lacks. It calls
// omitted with the name of each such field of a record that it has written.
func (f *rowFormat) OmittingWriter(members []string, row *codecs.Type, omitted func(string)) (codecs.RowWriter, error) {
	row, err := fieldsOf(row)
	if err != nil {
		return nil, err
	}
	w, err := f.newRowWriter(members)
	return &omittingWriter{rowWriter: w, schema: f.reader.row, row: row, omitted: omitted}, err
}

// omittingWriter implements codecs.RowWriter.
type omittingWriter struct {
	*rowWriter
	schema, row *codecs.Type
	omitted     func(field string)

	kept []byte
	left []string // the fields that kept lacks
}

// Append implements codecs.RowWriter.
func (w *omittingWriter) Append(dst, row []byte) ([]byte, error) {
	row = w.rename(row)
	w.left = w.left[:0]
	if v, err := datum.Parse(row); err == nil { // otherwise the encoder returns the error
		w.kept = w.appendKept(w.kept[:0], v, w.schema, w.row)
		row = w.kept
	}
	dst, err := w.encode(dst, row)
	if err != nil {
		return dst, err
	}
	for _, field := range w.left {
		w.omitted(field)
	}
	return dst, nil
}

// appendKept appends a value without the omitted fields. Each of its types is nil if it is unknown.
func (w *omittingWriter) appendKept(dst []byte, v datum.Datum, schema, row *codecs.Type) []byte {
	switch {
	case schema == nil || row == nil:
	case v.Value.Kind == codecs.Array:
		dst = append(dst, '[')
		for i, element := range datum.Elements(v.Value.Str) {
			if i > 0 {
				dst = append(dst, ',')
			}
			dst = w.appendKept(dst, element, schema.Items, row.Items)
		}
		return append(dst, ']')
	case v.Value.Kind == codecs.Object:
		return w.appendObject(dst, datum.Members(v.Value.Str), schema, row)
	}
	return appendDatum(dst, v)
}

func (w *omittingWriter) appendObject(dst []byte, members []datum.Member, schema, row *codecs.Type) []byte {
	dst = append(dst, '{')
	first := len(dst)
	for _, m := range members {
		inSchema := memberType(schema, m.Name)
		if known := fieldNamed(row.Fields, m.Name); known != nil && inSchema == nil && schema.Fields != nil {
			w.left = append(w.left, known.Name)
			continue
		}
		if len(dst) > first {
			dst = append(dst, ',')
		}
		dst = append(codecs.AppendJSONString(dst, m.Name), ':')
		dst = w.appendKept(dst, m.Datum, inSchema, memberType(row, m.Name))
	}
	return append(dst, '}')
}

// memberType returns the type of a field or of a value in a map, or nil.
func memberType(t *codecs.Type, name string) *codecs.Type {
	if f := fieldNamed(t.Fields, name); f != nil {
		return f.Type
	}
	return t.Values
}
