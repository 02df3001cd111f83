package scalar

import (
	"math"

	"leat/codecs"
	"leat/dataflow"
	"leat/queries/expr"
	"leat/queries/sql/sqltype"
)

// integerArithmetic takes a constant time and no memory, so it counts no work.
func integerArithmetic(op byte, t sqltype.Type) direct {
	unused := uint(64-t.Bits()) % 64
	return func(args []*expr.Expr) expr.Func {
		left, right := args[0].Func(), args[1].Func()
		return func(b *dataflow.Batch, row int) (codecs.Value, error) {
			v, err := left(b, row)
			if err != nil {
				return v, err
			}
			w, err := right(b, row)
			if err != nil || v.IsNull() || w.IsNull() {
				return codecs.NullValue(), err
			}
			y := sqltype.Integer(w)
			switch z, ok := computeInteger(op, sqltype.Integer(v), y); {
			case ok && z<<unused>>unused == z:
				return codecs.IntValue(z), nil
			case !ok && y == 0:
				return v, errDivisionByZero
			}
			return v, outOfRange(t)
		}
	}
}

// computeInteger returns false for a division by zero, and if the result has more than 64 bits.
func computeInteger(op byte, x, y int64) (z int64, ok bool) {
	switch op {
	case '+':
		return x + y, x+y > x == (y > 0)
	case '-':
		return x - y, x-y < x == (y > 0)
	case '*':
		short := int64(int32(x)) == x && int64(int32(y)) == y
		return x * y, short || y == 0 || x*y/y == x && (x != math.MinInt64 || y != -1)
	case '&':
		return x & y, true
	case '|':
		return x | y, true
	case '#':
		return x ^ y, true
	}
	switch {
	case y == 0:
		return 0, false
	case op == '%':
		return x % y, true
	}
	return x / y, x != math.MinInt64 || y != -1
}

// shiftBits takes the count modulo 32 or 64, as processors do for Postgres, and drops the bits that do not fit.
func shiftBits(call *Expr) (evaluator, error) {
	bits, left := call.Type.Bits(), call.Name == "<<"
	return binary(func(v, count codecs.Value) (codecs.Value, error) {
		x, n := sqltype.Integer(v), sqltype.Integer(count)&int64(max(bits, 32)-1)
		if left {
			return codecs.IntValue(x << n << (64 - bits) >> (64 - bits)), nil
		}
		return codecs.IntValue(x >> n), nil
	}), nil
}
