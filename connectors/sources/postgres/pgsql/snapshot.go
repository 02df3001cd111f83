package pgsql

import (
	"slices"
	"strconv"
	"strings"
)

// Snapshot is a Postgres MVCC snapshot: it says which transactions were visible to a statement. A transaction may still
// be invisible after its commit has arrived in the replication stream. This can last indefinitely if the transaction is
// waiting for a synchronous standby. The zero value sees no transaction.
//
// Transaction IDs have 32 bits, as in the replication stream. They wrap around, so only recent ones can be compared.
type Snapshot struct {
	valid   bool
	end     uint32 // the snapshot's xmax: transactions with this ID or a later one are invisible
	running []uint32
}

// ParseSnapshot reads the result of pg_current_snapshot, such as 10:20:10,14.
func ParseSnapshot(text string) (s Snapshot) {
	for i, field := range strings.FieldsFunc(text, func(r rune) bool { return r == ':' || r == ',' }) {
		xid, _ := strconv.ParseUint(field, 10, 64)
		switch {
		case i == 1:
			s.valid, s.end = true, uint32(xid)
		case i > 1:
			s.running = append(s.running, uint32(xid))
		}
	}
	return s
}

// Sees reports whether the committed transaction xid was visible.
func (s Snapshot) Sees(xid uint32) bool {
	return s.valid && int32(xid-s.end) < 0 && !slices.Contains(s.running, xid)
}

// Valid reports whether s is not the zero value.
func (s Snapshot) Valid() bool { return s.valid }
