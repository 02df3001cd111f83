package sink

import (
	"leat/codecs"
	"leat/queries/output"
)

// KeptKey says where the result log has the record key that a sink with "key": "key()" writes.
type KeptKey uint8

// The values of KeptKey.
const (
	NoKeptKey KeptKey = iota
	// KeyInHeader is for streams, see operators.KeptKeyHeader.
	KeyInHeader
	// KeyInIdentity is for rows that key() identifies. Withdrawals and the copies of trimmed rows have it too.
	KeyInIdentity
)

// CarriesRecords reports whether the results need headers with parts of their records.
func (s *Sink) CarriesRecords() bool { return s.KeepsHeaders || s.KeptKey == KeyInHeader }

// IdentityKey returns the record key in the key of a result, for KeyInIdentity.
func IdentityKey(logKey []byte) []byte {
	_, identity, _ := output.GroupOf(logKey)
	if v, _, _ := codecs.DecodeKey(identity); !v.IsNull() {
		return []byte(v.Str)
	}
	return []byte(nullKey)
}

// KeyTranslator is implemented by the RowKeys of a target in which kept keys have other bytes than in this cluster.
type KeyTranslator interface {
	// Translate returns the key in the target, which is valid until the next call.
	Translate(kept []byte) ([]byte, error)
}

// identityKeys implements RowKeys with IdentityKey.
type identityKeys struct {
	logKeys    [][]byte
	translator KeyTranslator // may be nil
}

func (identityKeys) Decode([][]byte) {}

func (k identityKeys) Key(row int) ([]byte, error) {
	key := IdentityKey(k.logKeys[row])
	if k.translator == nil {
		return key, nil
	}
	return k.translator.Translate(key)
}
