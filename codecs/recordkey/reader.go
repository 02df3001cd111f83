package recordkey

import (
	"context"
	"encoding/base64"
	"fmt"

	"leat/codecs"
)

// Format knows the registered schemas that the keys of a topic may have. It is safe for concurrent use.
type Format interface {
	// KeyDecoder returns a new decoder.
	KeyDecoder() Decoder
	// KeyType returns the type of the newest version of the subject "{topic}-key", nil if there is none.
	KeyType() (*codecs.Type, error)
	// KeySubjects returns the present "{topic}-key". If that does not exist and recordNames is set, it returns the
	// subjects that belong to no topic.
	KeySubjects(ctx context.Context, recordNames bool) (Subjects, error)
	// WithKeySubjects returns a format that reads a key in the same way whichever subjects its schema is added to.
	WithKeySubjects(pinned Subjects) Format
}

// Subjects has the IDs of the schemas of some subjects at one moment. Queries store it.
type Subjects map[string][]int

// Decoder decodes keys with a Confluent frame. It is not safe for concurrent use.
type Decoder interface {
	// Prepare loads the schemas of keys, see codecs.FramedDecoder.
	Prepare(ctx context.Context, keys [][]byte) error
	// Decode returns the value of a key, which is valid until the next call. It is null if the key has no schema.
	// ambiguous means that the key may also be a binary number that only looks framed.
	Decode(key []byte) (v codecs.Value, ambiguous bool)
	// Renamed returns the value of a decoded key with the names that its fields and enum values had when the subjects
	// were pinned. written is the result of Decode, and is returned for the pinned versions themselves.
	Renamed(key []byte, written codecs.Value) codecs.Value
	// AppendQualifier appends what distinguishes a decoded key from different keys with the same canonical value.
	AppendQualifier(dst, key []byte, canonical codecs.Value) []byte
	// Outdated reports whether the present subjects may identify the keys so far differently from the pinned ones.
	Outdated() bool
	// MixesFields reports whether the keys so far have versions of their schema with different fields. One entity then
	// has several names.
	MixesFields() bool
	// Schemas returns those of the keys so far.
	Schemas() Schemas
}

// Reader reads keys of any format. It is not safe for concurrent use, and neither are the keys that it returns.
type Reader struct {
	decoder Decoder // nil = all keys are text
	values  []codecs.Value
	shared  Schemas // that Share has given to the decoder
}

// NewReader returns a Reader for a format, which may be nil.
func NewReader(format Format) *Reader {
	r := &Reader{}
	if format != nil {
		r.decoder = format.KeyDecoder()
	}
	return r
}

// Prepare loads the schemas that Read needs for keys.
func (r *Reader) Prepare(ctx context.Context, keys [][]byte) error {
	if r.decoder == nil {
		return nil
	}
	if err := r.decoder.Prepare(ctx, keys); err != nil {
		return fmt.Errorf("prepare to decode keys: %w", err)
	}
	return nil
}

// Read reads a key, which is nil if the record has none. The result refers to the memory of key.
func (r *Reader) Read(key []byte) Key {
	if key == nil {
		return Key{}
	}
	if _, _, framed := codecs.CutConfluent(key); framed && r.decoder != nil {
		if v, ambiguous := r.decoder.Decode(key); !v.IsNull() {
			return Key{text: textOf(key), value: v.Clone(), form: typed, reader: r, framed: true, ambiguous: ambiguous}
		}
	}
	return r.Parse(textOf(key))
}

// Parse is like Read for a key that is known to have no frame.
func (r *Reader) Parse(text string) Key {
	k := Parse(text)
	k.reader = r
	return k
}

// Values returns the JSON value of each key: null for a missing key, and its text for one without a schema or a
// structure. The slice is valid until the next call.
func (r *Reader) Values(ctx context.Context, keys [][]byte) ([]codecs.Value, error) {
	if err := r.Prepare(ctx, keys); err != nil {
		return nil, err
	}
	clear(r.values)
	r.values = r.values[:0]
	for _, key := range keys {
		v := r.Read(key).renamed().Exact().value
		switch v.Kind {
		case codecs.Missing:
			v = codecs.NullValue()
		case codecs.Bytes:
			v = codecs.StringValue(base64.StdEncoding.EncodeToString(bytesOf(v.Str)))
		}
		r.values = append(r.values, v)
	}
	return r.values, nil
}

// Outdated is Decoder.Outdated.
func (r *Reader) Outdated() bool { return r.decoder != nil && r.decoder.Outdated() }

// MixesFields is Decoder.MixesFields.
func (r *Reader) MixesFields() bool { return r.decoder != nil && r.decoder.MixesFields() }
