package operatortest

import (
	"errors"
	"strings"
	"sync/atomic"

	"leat/codecs"
	"leat/dataflow"
)

// Compared is the condition of a join that filters each of two rows, and compares their operands. As in the language
// of queries, values of different kinds are not equal, and cannot be ordered.
type Compared struct {
	Less, Equal, Greater bool // outcomes for the right operand; without any, nothing is compared
	// Number returns the number that stands for a row. The left side is 0.
	Number func(b *dataflow.Batch, row, side int) int64
	// Mixed gives some rows other kinds of operands, rejects some, and fails for some. Otherwise the operand is the
	// number.
	Mixed bool
	Calls atomic.Int64 // of Eval and of the filters
}

// Comparisons returns the outcomes of <, <=, >, >=, != and of no comparison.
func Comparisons() []*Compared {
	return []*Compared{
		{Less: true}, {Less: true, Equal: true}, {Greater: true}, {Greater: true, Equal: true},
		{Less: true, Greater: true}, {},
	}
}

type exprFunc func(b *dataflow.Batch, row int) (codecs.Value, error)

func (f exprFunc) Eval(b *dataflow.Batch, row int) (codecs.Value, error) { return f(b, row) }

// Parts returns the filters and the operands, by side.
func (c *Compared) Parts() (filters, operands [2]dataflow.Expr) {
	for side := range filters {
		filters[side] = exprFunc(func(b *dataflow.Batch, row int) (codecs.Value, error) {
			c.Calls.Add(1)
			return codecs.BoolValue(c.accepts(c.Number(b, row, side))), nil
		})
		if c.Less || c.Greater {
			operands[side] = exprFunc(func(b *dataflow.Batch, row int) (codecs.Value, error) {
				return c.operand(c.Number(b, row, side))
			})
		}
	}
	return filters, operands
}

func (c *Compared) accepts(n int64) bool { return !c.Mixed || n%5 != 4 }

func (c *Compared) operand(n int64) (codecs.Value, error) {
	if !c.Mixed || n < 12 {
		return codecs.IntValue(n), nil
	}
	others := []codecs.Value{
		codecs.NullValue(), codecs.FloatValue(3), codecs.FloatValue(2.5),
		{Kind: codecs.Decimal, Str: "3.00000000000000000000001"},
		codecs.StringValue("a"), codecs.StringValue("a\x00"), codecs.StringValue(""), codecs.StringValue("b"),
		codecs.StringValue(strings.Repeat("a", 248)), codecs.BoolValue(true),
	}
	if int(n-12) >= len(others) {
		return codecs.Value{}, errors.New("no operand")
	}
	return others[n-12], nil
}

// MixedNumbers is how many numbers from 0 on have all the operands of Compared.Mixed.
const MixedNumbers = 23

// Eval implements dataflow.Expr. The filters come last, so the comparison may fail for rows that they reject.
func (c *Compared) Eval(b *dataflow.Batch, row int) (codecs.Value, error) {
	c.Calls.Add(1)
	left, right, holds := c.Number(b, row, 0), c.Number(b, row, 1), true
	if c.Less || c.Greater {
		x, errLeft := c.operand(left)
		y, errRight := c.operand(right)
		alike := x.Kind == y.Kind && x.Kind != codecs.Bool || x.IsNumber() && y.IsNumber()
		order := codecs.Compare(y, x)
		switch {
		case errLeft != nil || errRight != nil:
			return codecs.Value{}, errors.Join(errLeft, errRight)
		case x.IsNull() || y.IsNull():
			holds = false
		case !alike && c.Less != c.Greater:
			return codecs.Value{}, errors.New("no order")
		default:
			holds = order < 0 && c.Less || order == 0 && c.Equal || order > 0 && c.Greater
		}
	}
	return codecs.BoolValue(holds && c.accepts(left) && c.accepts(right)), nil
}
