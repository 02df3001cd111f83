package formats

import (
	"context"

	"leat/codecs"
	"leat/codecs/registry"
	"leat/internal/fault"
)

// RowReader decodes the records of a topic for consumers. It recognizes frames as queries do, but does not convert a
// record to another version of its schema. It is not safe for concurrent use.
type RowReader struct {
	library *Library
	topic   string
	bare    *Codec // of unframed records
	follows bool   // bare is the latest version of the topic's subject
	floats  bool   // see NameFloats
	state   uint64 // of the registry when that version was looked up
	values  *decoder
	keys    *keyDecoder
}

// RowReader returns a reader for the records of a topic. bare decodes the unframed ones. If it is nil, they have the
// latest schema of the subject "{topic}-value", or are JSON while there is none.
func (l *Library) RowReader(ctx context.Context, topic string, bare *Codec) (*RowReader, error) {
	r := &RowReader{library: l, topic: topic, follows: bare == nil}
	r.keys = l.newKeyDecoder(topic)
	if bare != nil {
		r.setBare(bare)
		return r, nil
	}
	if err := l.catchUp(ctx); err != nil {
		return nil, err
	}
	if err := r.followSubject(); err != nil {
		return nil, err
	}
	return r, nil
}

// NameFloats makes Row and Key write NaN and the infinities as the strings that encoders accept, instead of null, and
// Row the microseconds of a time as a fraction. It must be called before Prepare.
func (r *RowReader) NameFloats() {
	r.floats = true
	r.keys.format.details = true
	r.setBare(r.bare)
}

func (r *RowReader) setBare(c *Codec) {
	f := &format{library: r.library, topic: r.topic, subject: r.topic + "-value", asWritten: true}
	f.text = "the schema of the topic"
	f.details, f.readsJSON = r.floats, r.follows
	if c.RowType() != nil {
		f.reader = c.schema
	}
	r.bare = c
	r.values = f.newDecoder([]codecs.Path{{}})
}

// followSubject looks up the latest schema of the topic, unless the registry is unchanged since the last call.
func (r *RowReader) followSubject() error {
	state, _ := r.library.registry.Changed()
	if r.bare != nil && state == r.state {
		return nil
	}
	latest := JSONCodec()
	version, err := r.library.registry.At(r.topic+"-value", registry.Latest)
	if err == nil {
		// A schema that cannot be used, such as a .proto file without messages, is the reason of each unframed record.
		s := r.library.cache.parse(version.Schema)
		latest = &Codec{schema: s, writer: s.writer()}
	} else if fault.KindOf(err) != fault.NotFound {
		return err
	}
	if r.bare == nil || r.bare.schema.id != latest.schema.id {
		r.setBare(latest)
	}
	r.state = state
	return nil
}

// Bare returns the codec of unframed records.
func (r *RowReader) Bare() *Codec { return r.bare }

// Prepare loads the schemas that Row and Key need for some records, of which the frames are enough. It may wait for
// other nodes.
func (r *RowReader) Prepare(ctx context.Context, keys, values [][]byte) error {
	if r.follows {
		if err := r.followSubject(); err != nil {
			return err
		}
	}
	if err := r.keys.Prepare(ctx, keys); err != nil {
		return err
	}
	return r.values.Prepare(ctx, values)
}

// Row returns the value of a record as one line of JSON, or the reason why it cannot be decoded.
func (r *RowReader) Row(value []byte) (row []byte, reason string) {
	w, _ := r.values.writerOf(value)
	return rowText(decodeRow(r.values, value, w.singles))
}

// DetailedRow is like Row, in the form of codecs.AppendDetailed. It needs NameFloats.
func (r *RowReader) DetailedRow(value []byte) []byte {
	w, _ := r.values.writerOf(value)
	row, _ := decodeRow(r.values, value, w.singles)
	return codecs.AppendDetailed(nil, row)
}

// Key returns a key as one line of JSON, nil if it has no schema. complete is false if a different key may have
// the same text.
func (r *RowReader) Key(key []byte) (text []byte, complete bool) {
	v, ambiguous := r.keys.Decode(key)
	if v.IsNull() {
		return nil, false
	}
	return codecs.AppendNamingFloats(nil, v), !ambiguous && r.keys.encodesTo(key, v)
}

// AvroValue returns the value of a record without its frame, and the text of the Avro schema that it was written with.
// The text is "" for other formats.
func (r *RowReader) AvroValue(value []byte) (unframed []byte, schemaText string) {
	w, unframed := r.values.writerOf(value)
	if w.schema == nil || w.schema.avro == nil {
		return nil, ""
	}
	return unframed, w.schema.source.Text
}
