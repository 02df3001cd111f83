// Package operators has the operators that queries are built of, one file each. They use only event time, and their
// output does not depend on the sizes of batches. dataflow.Operator describes the rules for concurrent calls.
package operators

import (
	"fmt"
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

// growthMeter charges the growth of an operator's groups while it processes a batch. The operator cannot know in
// advance what a row adds, because that depends on whether the group exists and on what its aggregates keep.
type growthMeter struct {
	charged   int64 // size of the state at the last call of charge
	allocated int64 // the least memory since due last returned true
}

const (
	meterRows  = 32      // rows between two measurements
	meterBytes = 1 << 20 // less growth is not charged yet
)

// due reports whether the groups have allocated so much that the operator should free their garbage and call charge.
func (m *growthMeter) due(allocated int64) bool {
	if allocated-m.allocated <= meterBytes {
		m.allocated = min(m.allocated, allocated)
		return false
	}
	m.allocated = allocated
	return true
}

// charge charges the growth since the last call.
func (m *growthMeter) charge(b *dataflow.Batch, bytes int64) error {
	grown := bytes - m.charged
	m.charged = bytes
	return b.Charge(int(grown))
}

// resize returns s with length n; the contents are not kept.
func resize[T any](s []T, n int) []T {
	if n <= cap(s) {
		return s[:n]
	}
	return make([]T, n, max(n, 2*cap(s)))
}

// view returns b as a string without copying. It is valid only as long as b does not change.
func view(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// rejected is a row that an operator reports as dead when the rest of its batch has been emitted.
type rejected struct {
	row    int
	reason string
}

func report(rows []rejected, b *dataflow.Batch, out dataflow.Emitter) {
	for _, r := range rows {
		out.Dead(b, r.row, r.reason)
	}
}

func failed(what string, err error) string { return fmt.Sprintf("%s: %v", what, err) }
