package topic

import (
	"leat/codecs"
	"leat/operators"
	"leat/queries/sink"
)

// topicKeys are the keys of records.
type topicKeys struct {
	*sink.KeyReader
	buf []byte // never nil, because an empty key is not a missing one
}

func newTopicKeys(s *sink.Sink) *topicKeys {
	return &topicKeys{KeyReader: sink.NewKeyReader(s), buf: []byte{}}
}

func (k *topicKeys) Key(row int) ([]byte, error) {
	v, err := k.Text(row, 0)
	if err != nil || v.IsNull() {
		return nil, err
	}
	k.buf = codecs.AppendKeyText(k.buf[:0], v)
	return k.buf, nil
}

// keyOf returns the key of the record for a row; nil if it has none. logKey is the key of the row in its log.
func (t *writer) keyOf(row int, logKey []byte) (key []byte, _ error) {
	switch {
	case t.keys != nil:
		return t.keys.Key(row)
	case t.Sink.KeptKey == sink.KeyInHeader:
		key, _ = t.headers[row].Get([]byte(operators.KeptKeyHeader))
	case t.Sink.KeptKey == sink.KeyInIdentity:
		key = sink.IdentityKey(logKey)
	}
	t.noteFrame(key)
	return key, nil
}
