package sink

import (
	"leat/codecs"
	"leat/queries/results/output"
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

// identityKeys implements RowKeys with IdentityKey.
type identityKeys [][]byte

func (identityKeys) Decode([][]byte) {}

func (k identityKeys) Key(row int) ([]byte, error) { return IdentityKey(k[row]), nil }
