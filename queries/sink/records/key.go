package records

import (
	"leat/codecs"
	"leat/operators"
	"leat/queries/sink"
)

// textKeys are record keys without a schema.
type textKeys struct {
	*sink.KeyReader
	buf []byte // never nil, because an empty key is not a missing one
}

// TextKeys returns the keys of a sink, in which text stays as it is and other values are JSON.
func TextKeys(s *sink.Sink) sink.RowKeys {
	return &textKeys{KeyReader: sink.NewKeyReader(s), buf: []byte{}}
}

func (k *textKeys) Key(row int) ([]byte, error) {
	v, err := k.Text(row, 0)
	if err != nil || v.IsNull() {
		return nil, err
	}
	k.buf = codecs.AppendKeyText(k.buf[:0], v)
	return k.buf, nil
}

// keyOf returns the key of the record for a row; nil if it has none. logKey is the key of the row in its log.
func (e *Encoder) keyOf(row int, logKey []byte) (key []byte, _ error) {
	switch {
	case e.keys != nil:
		return e.keys.Key(row)
	case e.config.Sink.KeptKey == sink.KeyInHeader:
		key, _ = e.headers[row].Get([]byte(operators.KeptKeyHeader))
	case e.config.Sink.KeptKey == sink.KeyInIdentity:
		key = sink.IdentityKey(logKey)
	}
	return key, nil
}
