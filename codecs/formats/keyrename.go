package formats

import (
	"slices"

	"leat/codecs"
	"leat/codecs/avrocodec"
	"leat/codecs/protocodec"
)

// Renamed implements recordkey.Decoder. Unlike a value, a key gains and loses no field, because different keys could
// then become equal.
func (d *keyDecoder) Renamed(key []byte, written codecs.Value) codecs.Value {
	if d.pinned == nil {
		return written
	}
	id, _, _ := codecs.CutConfluent(key)
	if len(d.pinned.own) == 0 || slices.Contains(d.pinned.own, int(id)) || d.origins[id] != ownKey {
		return written
	}
	t, payload := d.typeOf(key)
	if t.renaming == nil {
		return written
	}
	d.one[0] = payload
	if bad := t.renaming.Decode(d.one[:], &d.cells); len(bad) > 0 {
		return written
	}
	return d.cells.Cols[0].Value(0).Clone()
}

// renamingDecoder returns a decoder for unframed keys of a schema that was registered after the subjects were pinned.
// It gives them the names of the newest pinned version. It is nil for other schemas, and if that version is gone.
func (d *keyDecoder) renamingDecoder(s *schema, index []int) codecs.Decoder {
	if d.pinned == nil || len(d.pinned.own) == 0 || slices.Contains(d.pinned.own, s.id) {
		return nil
	}
	library, whole := d.format.library, []codecs.Path{{}}
	reader, err := library.byID(d.pinned.own[len(d.pinned.own)-1])
	switch {
	case err != nil:
	case s.avro != nil && reader.avro != nil:
		f := &format{library: library, reader: reader, subject: d.format.topic + keySuffix}
		return avrocodec.NewDecoder(f.evolution(s).Renamed(s.avro, reader.avro), whole)
	case s.proto != nil && reader.proto != nil:
		m, _ := s.proto.MessageAt(index) // the key has been decoded with it
		if version, err := reader.proto.Message("." + m.Name()); err == nil {
			return protocodec.NewDecoder(m.Renamed(version), whole)
		}
	}
	return nil
}
