package statements

import (
	"cmp"
	"context"
	"encoding/binary"
	"math"
	"slices"

	"leat/codecs"
	"leat/queries/node/workload"
	"leat/queries/sql"
)

// sorter has the rows of a statement with ORDER BY. Each ends with a value for each element of the order.
type sorter struct {
	entries []sortEntry
	kinds   codecs.KindSet // of the first of those values
}

// sortEntry has a prefix that decides most comparisons, which then need not fetch the row from memory.
type sortEntry struct {
	prefix uint64
	row    []codecs.Value
}

func (s *sorter) add(order []sql.Order, row []codecs.Value) {
	first := row[len(row)-len(order)]
	prefix, reversed := uint64(math.MaxUint64), order[0].NullsFirst
	if !first.IsNull() {
		prefix, reversed, s.kinds = prefixOf(first), order[0].Descending, s.kinds|codecs.Kinds(first.Kind)
	}
	if reversed {
		prefix = ^prefix
	}
	s.entries = append(s.entries, sortEntry{prefix, cloneRow(row)})
}

// prefixOf returns a number that is not greater for a lesser value of the same kind.
func prefixOf(v codecs.Value) uint64 {
	switch v.Kind {
	case codecs.Int:
		return v.Num ^ 1<<63
	case codecs.String:
		var start [8]byte
		copy(start[:], v.Str)
		return binary.BigEndian.Uint64(start[:])
	}
	return 0
}

// sort leaves the rows in any order if ctx ends.
func (s *sorter) sort(ctx context.Context, task *workload.Task, order []sql.Order) {
	oneKind, comparisons, ended := s.kinds&(s.kinds-1) == 0, uint16(0), false
	slices.SortFunc(s.entries, func(a, b sortEntry) int {
		if comparisons++; comparisons == 0 {
			ended = task.Step() != nil || ctx.Err() != nil
		}
		switch {
		case ended: // equal rows are sorted at once
			return 0
		case oneKind && a.prefix != b.prefix:
			return cmp.Compare(a.prefix, b.prefix)
		}
		return compareRows(order, a.row[len(a.row)-len(order):], b.row[len(b.row)-len(order):])
	})
}

func compareRows(order []sql.Order, a, b []codecs.Value) int {
	for i := range order {
		result, reversed := 0, order[i].NullsFirst
		switch x, y := a[i], b[i]; {
		case !x.IsNull() && !y.IsNull():
			result, reversed = codecs.Compare(x, y), order[i].Descending
		case !x.IsNull():
			result = -1
		case !y.IsNull():
			result = 1
		}
		if reversed {
			result = -result
		}
		if result != 0 {
			return result
		}
	}
	return 0
}
