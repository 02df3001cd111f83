package formats

import (
	"fmt"

	"leat/codecs"
	"leat/codecs/protocodec"
)

// messages has the decoders for the message types of one registered Protobuf schema. In each record, a message index
// follows the schema ID and identifies the type.
type messages struct {
	of      *decoder
	schema  *protocodec.Schema
	what    string // describes the schema, for error messages
	first   *writer
	others  map[string]*writer // by the shortest encoding of the message index
	unknown *writer
	index   []int
	key     []byte
}

func newMessages(of *decoder, schema *protocodec.Schema, what string) *messages {
	return &messages{
		of: of, schema: schema, what: what, others: map[string]*writer{},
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
	reader := m.of.format.target()
	if reader != nil && reader.message != nil && reader.message.Name() == t.Name() {
		t = t.Renamed(reader.message)
	}
	row := t.Type()
	w := &writer{decoder: codecs.DecodeJoined(m.of.paths, row.Leads, func(all []codecs.Path) codecs.Decoder {
		return protocodec.NewDecoder(t, all)
	})}
	if m.of.format.details {
		codecs.KeepDetails(w.decoder)
	}
	m.of.note(fmt.Sprintf("%s, message %s,", m.what, t.Name()), reader.misfits(row, m.of.paths))
	m.others[string(m.key)] = w
	if len(index) == 1 && index[0] == 0 {
		m.first = w
	}
	return w, message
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
