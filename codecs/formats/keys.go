package formats

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"leat/codecs"
	"leat/codecs/protocodec"
	"leat/codecs/recordkey"
	"leat/codecs/registry"
	"leat/internal/fault"
)

// A binary key can look framed: the longs from 2^24 to 2^25, big endian, begin with the schema ID 1. So the subjects of
// a schema decide how far its ID is trusted, see keyOrigin.

// KeyType implements recordkey.Format.
func (f *format) KeyType() (*codecs.Type, error) {
	if f.library.registry == nil {
		return nil, nil
	}
	version, err := f.library.registry.At(f.topic+keySuffix, registry.Latest)
	if fault.KindOf(err) == fault.NotFound {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	s := f.library.cache.parse(version.Schema)
	if s.proto != nil { // the keys may have any message of the file
		return &codecs.Type{Kinds: codecs.Kinds(codecs.Object), Values: codecs.UnknownType()}, nil
	}
	return s.row, nil
}

// KeyDecoder implements recordkey.Format.
func (f *format) KeyDecoder() recordkey.Decoder {
	return f.library.newKeyDecoder(f.topic)
}

// keyDecoder implements recordkey.Decoder.
type keyDecoder struct {
	format  *format
	frames  *decoder
	pinned  *pinnedKeys // nil = the present subjects count
	origins map[uint32]keyOrigin
	schemas map[uint32]*registry.Schema
	types   map[string]*keyType // by frame, including the message index
	// typeBytes is the memory of the parsed schemas that types refer to.
	typeBytes int64
	// unpinned means that a schema has become a key schema of the topic since its subjects were pinned, and
	// namedBySubject that the names of some keys depend on that.
	unpinned, namedBySubject bool
	keySchemas               []uint32 // those in origins that are meant for the keys of the topic
	// firstFields has the sorted field names of the first version of "{topic}-key" that a key has had.
	firstFields []string
	mixesFields bool

	one           [1][]byte
	cells         codecs.Columns
	index         []int
	text, encoded []byte
}

// keyType is an Avro schema, a JSON Schema or a Protobuf message.
type keyType struct {
	row    *codecs.Type
	writer rowWriter
	name   string // qualifies the names of its keys; "" if their values identify them
	exact  bool   // decoding loses nothing

	renaming codecs.Decoder // see renamingDecoder
}

func (l *Library) newKeyDecoder(topic string) *keyDecoder {
	f := &format{library: l, topic: topic, asWritten: true}
	return &keyDecoder{
		format: f, frames: f.newDecoder([]codecs.Path{{}}),
		origins: map[uint32]keyOrigin{}, schemas: map[uint32]*registry.Schema{}, types: map[string]*keyType{},
	}
}

// Prepare implements recordkey.Decoder.
func (d *keyDecoder) Prepare(ctx context.Context, keys [][]byte) error {
	if err := d.frames.Prepare(ctx, keys); err != nil {
		return err
	}
	asked, before := false, uint32(0)
	for _, key := range keys {
		id, _, framed := codecs.CutConfluent(key)
		if !framed || id == before {
			continue
		}
		before = id
		if d.origins[id] != unregistered {
			continue
		}
		s, err := d.format.sourceByID(id)
		if errors.Is(err, errUnknownID) {
			continue
		}
		// A known schema may just have been added to the subject of the topic.
		if err == nil && !asked && (d.pinned == nil || d.pinned.originOf(s) == otherKey) {
			asked = true
			err = d.format.library.catchUpWithRecords(ctx)
		}
		if err == nil {
			d.schemas[id] = s
			d.origins[id], err = d.originOf(s)
		}
		if err != nil {
			return err
		}
	}
	d.namedBySubject = d.namedBySubject || d.unpinned && slices.ContainsFunc(keys, mayBeBinary)
	return nil
}

// mayBeBinary reports whether a key has a frame, and the length of a long or a UUID.
func mayBeBinary(key []byte) bool { return (len(key) == 8 || len(key) == 16) && key[0] == 0 }

// noteVersion notes a version of the key schema that a key has. If it is newer than the query, the state may have rows
// of the pinned version, whose records this decoder has not seen.
func (d *keyDecoder) noteVersion(s *registry.Schema) {
	d.noteFields(s)
	if d.pinned == nil || len(d.pinned.own) == 0 || slices.Contains(d.pinned.own, s.ID) {
		return
	}
	if last, err := d.format.sourceByID(uint32(d.pinned.own[len(d.pinned.own)-1])); err == nil { // or it is deleted
		d.noteFields(last)
	}
}

// noteFields compares the fields of a version of the key schema with those of the first one.
func (d *keyDecoder) noteFields(s *registry.Schema) {
	row := d.format.library.cache.parse(s).row
	if row == nil || row.Fields == nil {
		return
	}
	var names []string
	for _, f := range row.Fields {
		names = append(names, f.Name)
	}
	slices.Sort(names)
	if d.firstFields == nil {
		d.firstFields = names
	}
	d.mixesFields = d.mixesFields || !slices.Equal(names, d.firstFields)
}

// MixesFields implements recordkey.Decoder.
func (d *keyDecoder) MixesFields() bool { return d.mixesFields }

func (d *keyDecoder) originOf(s *registry.Schema) (keyOrigin, error) {
	present, err := d.format.library.keyOrigin(d.format.topic, s.ID)
	if err != nil {
		return present, err
	}
	pinned := present
	if d.pinned != nil {
		pinned = d.pinned.originOf(s)
	}
	if max(pinned, present) > otherKey {
		d.keySchemas = append(d.keySchemas, uint32(s.ID))
	}
	if pinned == ownKey || present == ownKey {
		d.noteVersion(s)
	}
	if pinned == otherKey && present == valueOnly { // both give a key the same name
		return present, nil
	}
	if pinned == otherKey && present > otherKey {
		d.unpinned, d.namedBySubject = true, d.namedBySubject || present != ownKey
	}
	return pinned, nil
}

// Outdated implements recordkey.Decoder. The keys of a single schema have distinct names in any case.
func (d *keyDecoder) Outdated() bool { return d.namedBySubject && len(d.keySchemas) > 1 }

// Schemas implements recordkey.Decoder.
func (d *keyDecoder) Schemas() recordkey.Schemas {
	return recordkey.Schemas{IDs: d.keySchemas, Binary: d.namedBySubject}
}

// Decode implements recordkey.Decoder.
func (d *keyDecoder) Decode(key []byte) (v codecs.Value, ambiguous bool) {
	id, _, framed := codecs.CutConfluent(key)
	origin, binary := d.origins[id], mayBeBinary(key)
	if !framed || origin == unregistered || origin == valueOnly && binary {
		return v, false
	}
	d.one[0] = key
	if bad := d.frames.Decode(d.one[:], &d.cells); len(bad) > 0 {
		return v, false
	}
	v = d.cells.Cols[0].Value(0)
	switch {
	case origin == ownKey || !binary:
		return v, false
	case d.schemas[id].Type == registry.Protobuf && !d.encodesTo(key, v): // Protobuf takes most bytes for unknown fields
		return codecs.Value{}, false
	}
	return v, origin != recordName || v.Kind != codecs.Object
}

// qualifierMark precedes each part of a qualifier. No UTF-8 text has it.
const qualifierMark = 0xFF

// AppendQualifier implements recordkey.Decoder. The qualifier lacks the schema ID, so that it is the same for all
// versions that encode a key alike.
func (d *keyDecoder) AppendQualifier(dst, key []byte, v codecs.Value) []byte {
	t, payload := d.typeOf(key)
	if t.name != "" {
		dst = append(append(dst, qualifierMark), t.name...)
	}
	inUnionWithText := t.writer.encoder != nil && v.Kind != codecs.String && t.row.Kinds.Has(codecs.String)
	if inUnionWithText || !t.exact && !d.encodesTo(key, v) {
		dst = append(append(dst, qualifierMark), payload...)
	}
	return dst
}

// encodesTo reports whether the schema of a key encodes v as that key. No other key of the schema then does the same.
func (d *keyDecoder) encodesTo(key []byte, v codecs.Value) bool {
	t, payload := d.typeOf(key)
	if t.writer.encoder == nil {
		return true // JSON
	}
	var err error
	d.text = codecs.AppendJSON(d.text[:0], v)
	d.encoded, err = t.writer.encoder.AppendJSON(d.encoded[:0], d.text)
	return err == nil && bytes.Equal(d.encoded, payload)
}

// typeOf returns the type of a key that could be decoded, and the key without its frame.
func (d *keyDecoder) typeOf(key []byte) (t *keyType, payload []byte) {
	id, payload, _ := codecs.CutConfluent(key)
	source := d.schemas[id]
	if source.Type == registry.Protobuf {
		d.index, payload, _ = protocodec.CutIndex(d.index[:0], payload)
	}
	frame := key[:len(key)-len(payload)]
	if t = d.types[string(frame)]; t == nil {
		cache := d.format.library.cache
		if len(d.types) >= maxWriters || !cache.fits(d.typeBytes) {
			clear(d.types)
			d.typeBytes = 0
		}
		s := cache.parse(source)
		t = newKeyType(s, d.index, d.origins[id])
		t.renaming = d.renamingDecoder(s, d.index)
		d.typeBytes += s.bytes
		d.types[string(frame)] = t
	}
	return t, payload
}

// newKeyType returns the type of a schema, or that of its message with a valid index. The name of a type counts only
// if it has a subject to itself, or if a file has several messages with the same fields.
func newKeyType(s *schema, index []int, origin keyOrigin) *keyType {
	own, named := origin == ownKey, origin == recordName || origin == newRecordName
	t := &keyType{row: s.row, writer: s.writer(), exact: own && s.avro != nil && decodesExactly(s.row, true)}
	if s.proto == nil {
		if named && s.row.Fields != nil {
			t.name = s.row.Name
		}
		return t
	}
	m, _ := s.proto.MessageAt(index)
	t.row, t.writer.encoder = m.Type(), protocodec.NewEncoder(m)
	t.writer.preferPlain()
	if named || len(index) > 1 || hasEarlierTwin(s.proto, index[0], t.row) {
		t.name = m.Name()
	}
	return t
}

// hasEarlierTwin reports whether one of the first n messages of a file has the field names of row.
func hasEarlierTwin(file *protocodec.Schema, n int, row *codecs.Type) bool {
	lacks := func(f codecs.TypeField) bool { return !row.Leads(codecs.MemberPath(f.Name)) }
	for i := range n {
		m, _ := file.MessageAt([]int{i})
		if fields := m.Type().Fields; len(fields) == len(row.Fields) && !slices.ContainsFunc(fields, lacks) {
			return true
		}
	}
	return false
}

// decodesExactly reports whether t is a plain integer or string or, at the top, a record of these.
func decodesExactly(t *codecs.Type, top bool) bool {
	if t.Branches != nil || t.Logical != codecs.NoLogical {
		return false
	}
	if top && t.Fields != nil {
		return !slices.ContainsFunc(t.Fields, func(f codecs.TypeField) bool { return !decodesExactly(f.Type, false) })
	}
	return t.Name == "int" || t.Name == "long" || t.Name == "string"
}
