package top

import (
	"leat/codecs"
	"leat/dataflow"
)

// Order is a value by which rows are ranked. Rows in which it is null come last in both directions.
type Order struct {
	Expr       dataflow.Expr
	Descending bool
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
		s.rank = appendRank(s.rank, value(by.Expr), by.Descending)
	}
	for _, per := range c.Per {
		s.per = codecs.AppendKey(s.per, value(per))
	}
	return failure
}

func (s *standing) reset() { s.per, s.rank = s.per[:0], s.rank[:0] }

// appendRank appends bytes that sort as the values do, with null last. No rank is the beginning of another one.
func appendRank(dst []byte, v codecs.Value, descending bool) []byte {
	if v.IsNull() {
		return append(dst, 0xFF) // neither a key nor an inverted key begins with it
	}
	from := len(dst)
	dst = append(codecs.AppendKey(dst, v), 0) // the key of a number may be the beginning of a greater one
	if descending {
		invert(dst[from:])
	}
	return dst
}

func invert(text []byte) {
	for i := range text {
		text[i] = ^text[i]
	}
}
