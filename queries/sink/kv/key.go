package kv

import (
	"fmt"

	"leat/codecs"
	"leat/queries/sink"
)

// emptyKey is the key of a group whose key is the empty text, which a namespace cannot hold.
const emptyKey = "__empty__"

// namespaceKeys are the keys in a namespace: the parts, joined by slashes. If there are several parts, a slash in a
// part becomes %2F and a percent sign %25.
type namespaceKeys struct {
	*sink.KeyReader
	of        *sink.Sink
	buf, part []byte
}

func newNamespaceKeys(s *sink.Sink) *namespaceKeys {
	return &namespaceKeys{KeyReader: sink.NewKeyReader(s), of: s}
}

func (k *namespaceKeys) Key(row int) ([]byte, error) {
	k.buf = k.buf[:0]
	for i, part := range k.of.Key {
		v, err := k.Text(row, i)
		switch {
		case err != nil:
			return nil, err
		case v.IsNull():
			return nil, fmt.Errorf("%s is part of the key, and cannot be %s", part.Text, v.Kind)
		case len(k.of.Key) == 1:
			if k.buf = codecs.AppendKeyText(k.buf, v); len(k.buf) == 0 && k.of.AllKeys {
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
