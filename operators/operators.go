// Package operators has the operators that process one row at a time and keep no rows: they decode, assign event time,
// compute, filter, look up, unnest and project. Operators with state are in the packages below it.
//
// All operators use only event time, and their output does not depend on the sizes of batches. dataflow.Operator
// describes the rules for concurrent calls.
package operators

import (
	"unsafe"

	"leat/dataflow"
)

// Limits for the data of one row in state and output. A row that exceeds them becomes a dead letter.
const (
	// MaxKeyBytes bounds the canonical key of a group, all fields together.
	MaxKeyBytes = 64 << 10
	// MaxRowBytes bounds an output row as JSON.
	MaxRowBytes = 1 << 20
	// MaxRowDepth bounds the nesting of arrays and objects in an output row, because common JSON parsers refuse a whole
	// page of results if it is nested about 1,000 deep. It leaves room for what a query builds around a record, which
	// may be nested 512 deep.
	MaxRowDepth = 640
)

// Reusable returns a buffer for keys without its contents, or nil if an unusually long key has made it large. Operators
// have such a buffer for each source partition.
func Reusable(key []byte) []byte {
	if cap(key) > 2*MaxKeyBytes {
		return nil
	}
	return key[:0]
}

// keptBytes returns the size of a buffer that an operator may keep between batches for each of its sources.
func keptBytes(sources int) int { return max(256<<10, 64<<20/sources) }

// view returns b as a string without copying. It is valid only as long as b does not change.
func view(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// Rejected is a row that an operator reports as dead when the rest of its batch has been emitted.
type Rejected struct {
	Row    int
	Reason string
}

// Report makes dead letters of rows of a batch.
func Report(rows []Rejected, b *dataflow.Batch, out dataflow.Emitter) {
	for _, r := range rows {
		out.Dead(b, r.Row, r.Reason)
	}
}
