package windows

import (
	"bytes"
	"cmp"

	"leat/operators/aggregates"
)

// ranked is a partial result with the first bytes of its key, which decide most comparisons.
type ranked struct {
	prefix             uint64
	aggregates.Partial // Order is by source, then pane
}

func (r ranked) compare(other ranked) int {
	if r.prefix != other.prefix {
		return cmp.Compare(r.prefix, other.prefix)
	}
	if c := bytes.Compare(r.Key(), other.Key()); c != 0 {
		return c
	}
	return int(r.Order - other.Order)
}
