package aggregates

import (
	"encoding/binary"

	"leat/codecs"
)

var count = Function{
	Name: "count", Doc: "the number of rows, or of those where x is not null",
	CountsRows: true, AnyLength: true, InAnyOrder: true,
	Type:  anInteger,
	words: counts{}, ofTables: counts{},
}

// counts has the number of values in one word.
type counts struct{}

func (counts) layout() (n int, places []int) { return 1, nil }

func (counts) add(_ *Groups, w []uint64, _ *operand) { w[0]++ }

func (counts) retract(_ *Groups, w []uint64, _ *operand) { w[0]-- }

func (counts) join(_ *Groups, w []uint64, _ *Groups, other []uint64) { w[0] += other[0] }

func (counts) result(a *accumulator, parts []Partial) (codecs.Value, error) {
	total := uint64(0)
	for _, part := range parts {
		total += part.words(a)[0]
	}
	return codecs.IntValue(int64(total)), nil
}

func (counts) append(dst []byte, _ *Groups, w []uint64) []byte {
	return binary.AppendUvarint(dst, w[0])
}

func (counts) restore(r *reader, _ *Groups, w []uint64) { w[0] = r.Uvarint() }
