package records

import (
	"context"
	"fmt"

	"leat/codecs"
	"leat/operators"
	"leat/queries/sink"
)

// NewKeys returns the keys that a sink computes, in their format. formats may be nil if they have no schema.
func NewKeys(ctx context.Context, s *sink.Sink, formats sink.Formats) (sink.RowKeys, error) {
	if s.KeyFormat.Name == "" {
		return TextKeys(s), nil
	}
	k := &schemaKeys{KeyReader: sink.NewKeyReader(s)}
	for _, field := range s.Keys {
		k.names = append(k.names, codecs.FieldName(field.Text))
	}
	f, err := formats.Sink(ctx, s.KeyFormat, codecs.UnknownType())
	if err == nil {
		k.encoder, err = f.Writer(nil)
	}
	if err != nil {
		return nil, fmt.Errorf("write the keys of topic %q: %w", s.KeyFormat.Topic, err)
	}
	return k, nil
}

// schemaKeys are records with a field for each part of the key.
type schemaKeys struct {
	*sink.KeyReader
	names     []string // of the fields
	encoder   codecs.RowWriter
	text, buf []byte
}

func (k *schemaKeys) Key(row int) (_ []byte, err error) {
	k.text = append(k.text[:0], '{')
	for part, name := range k.names {
		v, err := k.Part(row, part)
		if err != nil {
			return nil, err
		}
		k.text = append(codecs.AppendJSONString(k.text, name), ':')
		if nanos := v.Detail().Nanos(); nanos != 0 && v.Kind == codecs.Int { // other details would change existing keys
			k.text = codecs.AppendDetailed(k.text, v.Plain().WithDetail(codecs.NanosDetail(nanos)))
		} else {
			k.text = codecs.AppendJSON(k.text, v)
		}
		k.text = append(k.text, ',')
	}
	k.text[len(k.text)-1] = '}'
	if k.buf, err = k.encoder.Append(k.buf[:0], k.text); err != nil {
		return nil, fmt.Errorf("the key: %w", err)
	}
	return k.buf, nil
}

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
	k.buf = codecs.AppendKeyText(k.buf[:0], v.WithFraction())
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
