package formats

import (
	"slices"

	"leat/codecs"
	"leat/codecs/jsoncodec"
)

// isPlain reports whether a record is for d.plain. It must begin with the brace, because white space is also the length
// of a text in Avro, and a tag in Protobuf.
func (d *decoder) isPlain(v []byte) bool {
	return len(v) > 0 && v[0] == '{' && d.plain != nil && jsoncodec.Valid(v) == nil
}

// newPlainWriter returns the writer for JSON objects in a topic with a schema.
func (d *decoder) newPlainWriter() *writer {
	if !d.format.encodesJSON {
		return d.newJSONWriter()
	}
	return &writer{decoder: &encodingDecoder{of: d}}
}

// encodingDecoder implements codecs.FormatSpec.EncodeJSON.
type encodingDecoder struct {
	of      *decoder
	codec   *Codec // nil until the first record, because most topics have none
	encoded *writer
	bad     []codecs.RowError
}

func (d *encodingDecoder) open() {
	f := d.of.format
	s := *f.target()
	if s.message != nil {
		s = *f.unframed(d.of.paths)
	}
	s.id, s.union = 0, nil // its records have neither a frame nor the index of a branch
	d.codec, d.encoded = (&Codec{schema: &s, writer: s.writer()}).Strict(), d.of.newWriter(&s, f.text)
	// A later version may have added a field. Among several types of records, however, it suggests another type.
	if !f.filters && (s.avro == nil || !s.avro.IsUnion()) {
		d.codec.IgnoreUnknown()
	}
}

// Decode implements codecs.Decoder.
func (d *encodingDecoder) Decode(values [][]byte, into *codecs.Columns) []codecs.RowError {
	if d.codec == nil {
		d.open()
	}
	w := d.encoded
	w.rows, w.values, d.bad = w.rows[:0], w.values[:0], d.bad[:0]
	for row, value := range values {
		record, err := d.codec.AppendRecord(make([]byte, 0, len(value)), value)
		if err != nil {
			d.bad = append(d.bad, codecs.RowError{Row: row, Reason: "the JSON does not fit the schema: " + err.Error()})
			continue
		}
		w.rows, w.values = append(w.rows, row), append(w.values, record)
	}
	return w.decodeRows(len(values), into, &d.bad)
}

// decodeRows decodes the records of w to their rows in a batch of n rows. It adds their errors to those of the other
// rows in bad, and returns all of them.
func (w *writer) decodeRows(n int, into *codecs.Columns, bad *[]codecs.RowError) []codecs.RowError {
	for _, e := range w.decoder.Decode(w.values, &w.columns) {
		*bad = append(*bad, codecs.RowError{Row: w.rows[e.Row], Reason: e.Reason})
	}
	into.Reset(n, len(w.columns.Cols))
	w.scatter(into)
	slices.SortFunc(*bad, func(a, b codecs.RowError) int { return a.Row - b.Row })
	return *bad
}
