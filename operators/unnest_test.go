package operators

import (
	"errors"
	"strings"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators/internal/operatortest"
)

// zeros is an Elements for arrays that contain only zeros.
type zeros struct{}

func (zeros) Len(array string) (int, error) { return strings.Count(array, "0"), nil }

func (z zeros) Elements(arrays []string, into *codecs.Columns) (ends []int, err error) {
	rows := 0
	for _, array := range arrays {
		rows += strings.Count(array, "0")
		ends = append(ends, rows)
	}
	into.Reset(rows, 1)
	return ends, nil
}

// TestUnnestAfterAnExchange: the operators that make such batches need not set MaxRows. The longest arrays of the rows
// before and after a change fit in one batch, and more do not.
func TestUnnestAfterAnExchange(t *testing.T) {
	t.Parallel()
	longest := codecs.ArrayValue("[" + strings.Repeat("0,", MaxElements-1) + "0]")
	short := codecs.ArrayValue("[0]")
	for _, c := range []struct {
		arrays []codecs.Value
		rows   int
		err    error
	}{
		{[]codecs.Value{short}, 1, nil},
		{[]codecs.Value{longest, longest}, 2 * MaxElements, nil},
		{[]codecs.Value{longest, longest, short}, 0, dataflow.ErrManyRows},
	} {
		b, out := operatortest.Column(c.arrays...), &operatortest.Collector{}
		b.Source = -1
		err := NewUnnest(UnnestConfig{Record: -1, Whole: -1, Elements: []Elements{zeros{}}}).Process(0, b, out)
		if !errors.Is(err, c.err) || len(out.Selected) != c.rows {
			t.Errorf("%d arrays: got %d rows and %v, want %d and %v", len(c.arrays), len(out.Selected), err, c.rows, c.err)
		}
	}
}
