package top

import (
	"leat/codecs"
	"leat/dataflow"
	"leat/operators/internal/entry"
)

// Order is a value by which rows are ranked. Rows in which it is null come last in both directions, or
// first with NullsFirst.
type Order struct {
	Expr                   dataflow.Expr
	Descending, NullsFirst bool
}

// standing says where a row stands.
type standing struct {
	per  []byte // identifies its ranking
	rank []byte // sorts the rows of the ranking, the first one lowest
}

// evaluate appends the canonical keys of Per and the ranks of By. An expression that fails counts as null, and the
// first such error is returned.
func (c *Config) evaluate(s *standing, b *dataflow.Batch, row int) (failure error) {
	b.BeginRow()
	value := func(e dataflow.Expr) codecs.Value {
		v, err := e.Eval(b, row)
		if err == nil {
			return v
		}
		if failure == nil {
			failure = err
		}
		return codecs.NullValue()
	}
	for _, by := range c.By {
		s.rank = entry.AppendRank(s.rank, value(by.Expr), by.Descending, by.NullsFirst)
	}
	for _, per := range c.Per {
		s.per = codecs.AppendKey(s.per, value(per))
	}
	return failure
}

func (s *standing) reset() { s.per, s.rank = s.per[:0], s.rank[:0] }
