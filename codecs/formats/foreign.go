package formats

import "leat/codecs"

// An Avro record without a frame may begin with the bytes of one: four nulls and the index of a union branch are the ID
// of some schema. The IDs of the topic's own subject are always taken for frames. Those of other subjects are too,
// unless the whole record can be decoded as it is, but what follows the frame cannot be decoded.

// foreign is what is known of a schema that belongs to another subject.
type foreign struct {
	fits    bool     // records of the schema can be read with that of the query
	misfits []string // see decoder.note; they count from the first record that has the schema
	cells   codecs.Columns
}

// isBare reports whether a record that seems to have the frame of w has none. value is what follows the frame.
func (d *decoder) isBare(w *writer, record, value []byte) bool {
	f := w.foreign
	decodes := func(by codecs.Decoder, value []byte) bool {
		return by != nil && len(by.Decode([][]byte{value}, &f.cells)) == 0
	}
	if decodes(d.bare.decoder, record) && !(f.fits && decodes(w.decoder, value)) {
		return true
	}
	d.misfits = append(d.misfits, f.misfits[:min(len(f.misfits), codecs.MaxMisfits-len(d.misfits))]...)
	f.misfits = nil
	return false
}

// sharesTopic reports whether the format selects one type of a topic that has a subject for each type. Frames with the
// IDs of other subjects are then expected.
func (f *format) sharesTopic() bool {
	return f.filters && (f.subject == f.reader.typeName() || f.subject == f.topic+"-"+f.reader.typeName())
}
