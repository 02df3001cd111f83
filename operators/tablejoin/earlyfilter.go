package tablejoin

import (
	"leat/codecs"
	"leat/dataflow"
	"leat/operators"
)

// NewEarlyFilter returns a filter for the rows of one side of a join. condition must never fail. keys are the values
// that the join compares. The filter also keeps the rows that the join may have to report as dead letters because of
// their keys.
func NewEarlyFilter(condition dataflow.Expr, keys []dataflow.Expr) *operators.Filter {
	return operators.NewFilter(earlyTest{condition, keys})
}

type earlyTest struct {
	condition dataflow.Expr
	keys      []dataflow.Expr
}

// longKeyBytes is so far below operators.MaxKeyBytes that shorter values fit in a key, whatever their encoding.
const longKeyBytes = operators.MaxKeyBytes / 64

// Eval implements dataflow.Expr.
func (t earlyTest) Eval(b *dataflow.Batch, row int) (codecs.Value, error) {
	if keep, err := t.condition.Eval(b, row); err != nil || keep.Bool() {
		return keep, err
	}
	size := 0
	for _, key := range t.keys {
		v, err := key.Eval(b, row)
		if size += len(v.Str); err != nil || size > longKeyBytes {
			return codecs.BoolValue(true), nil
		}
	}
	return codecs.BoolValue(false), nil
}
