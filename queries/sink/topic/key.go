package topic

import (
	"leat/codecs"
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
