package sink

import (
	"fmt"
	"slices"

	"leat/codecs"
	"leat/codecs/jsoncodec"
	"leat/dataflow"
	"leat/queries/output"
)

// rowKeys computes the keys that rows have in a target.
type rowKeys interface {
	// decode decodes the next rows.
	decode(values [][]byte)
	// key returns the key of a row, which is valid until the next call; nil if it has none.
	key(row int) ([]byte, error)
}

// The keys of groups that a target could not hold otherwise. null is not written as "null", which is the key of that
// text.
const (
	nullKey  = "__null__"
	emptyKey = "__empty__"
)

// keyReader computes the parts of the keys of rows.
type keyReader struct {
	parts   []KeyPart
	all     bool // Sink.AllKeys
	decoder *jsoncodec.Decoder
	rows    dataflow.Batch
}

func newKeyReader(s *Sink) *keyReader {
	return &keyReader{parts: s.Key, all: s.AllKeys, decoder: jsoncodec.New(s.Paths)}
}

// decode decodes the next rows.
func (k *keyReader) decode(values [][]byte) {
	if bad := k.decoder.Decode(values, &k.rows.Columns); len(bad) > 0 {
		// A row may be nested deeper than the decoder allows. Its key is hardly ever in the deep part.
		values = slices.Clone(values)
		for _, e := range bad {
			values[e.Row] = codecs.CutDeeper(values[e.Row], codecs.MaxRecordDepth)
		}
		k.decoder.Decode(values, &k.rows.Columns)
	}
	k.rows.Rows = len(values)
}

// part returns a part of the key of a row, which is valid until the next rows are decoded.
func (k *keyReader) part(row, part int) (codecs.Value, error) {
	k.rows.BeginRow()
	return k.parts[part].Expr.Eval(&k.rows, row)
}

// text returns a part of the key of a row, with nullKey in place of null if all rows have a key.
func (k *keyReader) text(row, part int) (codecs.Value, error) {
	v, err := k.part(row, part)
	if v.IsNull() && k.all {
		v = codecs.StringValue(nullKey)
	}
	return v, err
}

// groupKeys are the keys that some rows have in the result log, without the mark of a withdrawal.
type groupKeys [][]byte

func (groupKeys) decode([][]byte) {}

func (k groupKeys) key(row int) ([]byte, error) {
	key := k[row][len(output.Route(k[row])):]
	if output.IsWithdrawal(k[row]) {
		key = key[1:]
	}
	return key, nil
}

// topicKeys are the keys of records.
type topicKeys struct {
	*keyReader
	buf []byte // never nil, because an empty key is not a missing one
}

func newTopicKeys(s *Sink) *topicKeys { return &topicKeys{keyReader: newKeyReader(s), buf: []byte{}} }

func (k *topicKeys) key(row int) ([]byte, error) {
	v, err := k.text(row, 0)
	if err != nil || v.IsNull() {
		return nil, err
	}
	k.buf = codecs.AppendKeyText(k.buf[:0], v)
	return k.buf, nil
}

// namespaceKeys are the keys in a namespace: the parts, joined by slashes. If there are several parts, a slash in a
// part becomes %2F and a percent sign %25.
type namespaceKeys struct {
	*keyReader
	buf, part []byte
}

func newNamespaceKeys(s *Sink) *namespaceKeys { return &namespaceKeys{keyReader: newKeyReader(s)} }

func (k *namespaceKeys) key(row int) ([]byte, error) {
	k.buf = k.buf[:0]
	for i, part := range k.parts {
		v, err := k.text(row, i)
		switch {
		case err != nil:
			return nil, err
		case v.IsNull():
			return nil, fmt.Errorf("%s, which is in the key, is %s", part.Text, v.Kind)
		case len(k.parts) == 1:
			if k.buf = codecs.AppendKeyText(k.buf, v); len(k.buf) == 0 && k.all {
				k.buf = append(k.buf, emptyKey...)
			}
			return k.buf, nil
		}
		if i > 0 {
			k.buf = append(k.buf, '/')
		}
		k.part = codecs.AppendKeyText(k.part[:0], v)
		for _, b := range k.part {
			switch b {
			case '%':
				k.buf = append(k.buf, "%25"...)
			case '/':
				k.buf = append(k.buf, "%2F"...)
			default:
				k.buf = append(k.buf, b)
			}
		}
	}
	return k.buf, nil
}
