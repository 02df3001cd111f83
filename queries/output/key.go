package output

import (
	"encoding/binary"

	"leat/codecs"
	"leat/operators"
)

// The records of a log with a sink, and those of grouped results, have a key that begins with their route: a uvarint,
// which is 0 for grouped rows and the partition of the source row plus 1 for others. The key of a grouped row continues
// with:
//
//	00 | FF, or nothing | canonical key of the window's start, or of null | canonical key of each group_by value
//
// FF means that the record withdraws a row. codecs/key.go has the canonical keys.

// AppendRoute appends the route of a row from a source partition, -1 for a grouped row.
func AppendRoute(dst []byte, partition int) []byte {
	return binary.AppendUvarint(dst, uint64(partition+1))
}

// RoutePartition returns the partition of the route in a key, 0 for grouped rows.
func RoutePartition(key []byte) int32 {
	n, _ := binary.Uvarint(key)
	return max(0, int32(n)-1)
}

// Route returns the route in a key.
func Route(key []byte) []byte {
	_, n := binary.Uvarint(key)
	return key[:max(0, n)]
}

// IsWithdrawal reports whether a record of the result log withdraws a row.
func IsWithdrawal(key []byte) bool {
	return len(key) > 1 && key[0] == 0 && key[1] == operators.WithdrawnKey
}

// GroupOf splits the key of a grouped row into the start of its window, null for running groups,
// and the canonical key of its group. ok is false for other rows.
func GroupOf(key []byte) (start codecs.Value, group []byte, ok bool) {
	switch {
	case IsWithdrawal(key):
		key = key[2:]
	case len(key) < 2 || key[0] != 0:
		return start, nil, false
	default:
		key = key[1:]
	}
	start, group, err := codecs.DecodeKey(key)
	return start, group, err == nil
}
