package tablejoin

import (
	"errors"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators/joins"
)

// laborious is a condition that takes much work.
type laborious struct{}

func (laborious) Eval(b *dataflow.Batch, _ int) (codecs.Value, error) {
	return codecs.BoolValue(false), b.Spend(dataflow.MaxRowWork)
}

func TestConditionStops(t *testing.T) {
	j, done := New(joins.Config{Condition: laborious{}}, [2]Table{}), make(chan struct{})
	j.Divide(dataflow.Alone{})
	j.StopAt(done)
	close(done)
	for _, by := range []*joiner{&j.joiner, &j.owner(0).joiner} {
		if _, err := by.test(joins.Left, []byte{}, []byte{}); !errors.Is(err, dataflow.ErrStopped) {
			t.Errorf("the condition ends with %v", err)
		}
	}
}
