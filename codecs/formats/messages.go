package formats

import (
	"fmt"
	"slices"

	"leat/codecs"
	"leat/codecs/protocodec"
)

// messages has the decoders for the message types of one registered Protobuf schema. In each record, a message index
// follows the schema ID and identifies the type.
type messages struct {
	of      *decoder
	schema  *protocodec.Schema
	id      uint32
	what    string // describes the schema, for error messages
	first   *writer
	others  map[string]*writer // by the shortest encoding of the message index
	unknown *writer
	index   []int
	key     []byte
}

func newMessages(of *decoder, schema *protocodec.Schema, id uint32, what string) *messages {
	return &messages{
		of: of, schema: schema, id: id, what: what, others: map[string]*writer{},
		unknown: &writer{refused: what + ": the record does not start with the index of one of its message types"},
	}
}

// writerOf returns the decoder for a record without its schema ID, and the record without the message index.
func (m *messages) writerOf(framed []byte) (*writer, []byte) {
	if len(framed) > 0 && framed[0] == 0 && m.first != nil {
		return m.first, framed[1:]
	}
	index, message, ok := protocodec.CutIndex(m.index[:0], framed)
	m.index = index
	if !ok {
		return m.unknown, framed
	}
	m.key = protocodec.AppendIndex(m.key[:0], index)
	if w := m.others[string(m.key)]; w != nil {
		return w, message
	}
	t, err := m.schema.MessageAt(index)
	if err != nil {
		return m.unknown, framed
	}
	w := m.newWriter(t)
	m.others[string(m.key)] = w
	if len(index) == 1 && index[0] == 0 {
		m.first = w
	}
	return w, message
}

// newWriter returns the writer for one message type of the schema.
func (m *messages) newWriter(t *protocodec.Message) *writer {
	d, reader := m.of, m.of.format.target()
	isOther := reader != nil && reader.message != nil && reader.message.Name() != t.Name()
	version := d.format.versionOf(t)
	if isOther && version == nil && !d.format.sharesTopic() && !d.format.owns(m.id) {
		d.warn(fmt.Sprintf("records have %s, which belongs to another subject, and so count as %s instead of %s; ids from "+
			"another registry have to be imported", m.what, t.Name(), reader.message.Name()))
	}
	if d.format.excludes(t.Name()) {
		return &writer{refused: codecs.OtherMessage}
	}
	if version != nil {
		t = d.format.withOwnNames(t, int(m.id), version)
		if d.format.uniformMessages {
			t = t.Uniform(version)
		}
	}
	row := t.Type()
	misfits := reader.misfits(row, d.format.widerNumbers, d.paths)
	if isOther && misfits == nil && slices.ContainsFunc(d.paths, codecs.Path{}.Equal) {
		misfits = []string{"it is not " + reader.message.Name()}
	}
	if isOther && misfits != nil {
		misfits[0] += `; the option "message" selects one message, and filters out the others`
	}
	d.note(fmt.Sprintf("%s, message %s,", m.what, t.Name()), misfits)
	fields := codecs.DecodeJoined(d.paths, row.Leads, func(all []codecs.Path) codecs.Decoder {
		return protocodec.NewDecoder(t, all)
	})
	if d.format.details {
		codecs.KeepDetails(fields)
	}
	return d.noteFloats(&writer{decoder: d.withTypes(fields, false, t.Name()), safeBytes: lazySafeBytes(fields)}, row)
}

// versionOf returns the type whose field names and extensions apply to records of t, or nil. That is the message of the
// query, or one that its schema imports and may extend.
func (f *format) versionOf(t *protocodec.Message) *protocodec.Message {
	if f.reader == nil || f.reader.proto == nil {
		return nil
	}
	if !f.asWritten && f.reader.typeName() == t.Name() {
		return f.reader.message
	}
	if m, err := f.reader.proto.Message("." + t.Name()); err == nil && m.Import() != "" && !f.omitsExtensions {
		return m
	}
	return nil
}

// forget removes the stale decoders if there are more than maxWriters.
func (m *messages) forget(stale func(*writer) bool) {
	if len(m.others) <= maxWriters {
		return
	}
	for key, w := range m.others {
		if stale(w) {
			delete(m.others, key)
		}
	}
}
