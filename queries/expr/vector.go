package expr

import (
	"math"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/queries/expr/functions"
)

// A comparison such as price * 0.9 > reserve is computed for many rows at once, one operation after the other. That
// covers only the usual case, in which all operands and results are ordinary numbers. If any row has a null, another
// kind or an overflow, the caller evaluates the rows one by one. So the code here produces no errors.
//
// The arithmetic of SQL has no vectors. In x > 0 AND 1 / y > 0, SQL divides even if x is null, whereas a selector drops
// that row after the first comparison, and would miss the error.

// vectorRows is the maximum number of rows in a vector. Vectors are on the stack.
const vectorRows = 128

// maxVectorDepth limits the nesting of operations, and so the vectors that exist at the same time.
const maxVectorDepth = 8

// vector has the value of an expression for some rows.
type vector struct {
	kind codecs.Kind // of all values: Int or Float
	rows int
	nums [vectorRows]uint64 // as in codecs.Value
}

// hasVector reports whether vector.compute can compute an expression. depth is the number of operations around it.
func hasVector(e *Expr, depth int) bool {
	switch e.op {
	case opField:
		return e.kinds&(KindInt|KindFloat) != 0
	case opLiteral:
		return e.value.Kind == codecs.Int || e.value.Kind == codecs.Float
	case opAdd, opSub, opMul, opDiv, opMod:
		return e.apply == nil && e.changes == nil && e.sql == nil && depth < maxVectorDepth &&
			hasVector(e.args[0], depth+1) && hasVector(e.args[1], depth+1)
	}
	return false
}

// selectByVectors is dataflow.Selector.Select for a comparison whose operands have vectors.
func selectByVectors(e *Expr, b *dataflow.Batch, rows, kept []int32) (n int, ok bool) {
	set := outcomesOf(e.op)
	var x, y vector
	for some := range slices.Chunk(rows, vectorRows) {
		if !x.compute(e.args[0], b, some) || !y.compute(e.args[1], b, some) {
			return 0, false
		}
		if x.kind == codecs.Int && y.kind == codecs.Int {
			for i, row := range some {
				kept[n] = row
				n += int(set.has(order(int64(x.nums[i]), int64(y.nums[i]))))
			}
			continue
		}
		if !x.toFloats() || !y.toFloats() {
			return 0, false
		}
		for i, row := range some {
			kept[n] = row
			n += int(set.has(order(math.Float64frombits(x.nums[i]), math.Float64frombits(y.nums[i]))))
		}
	}
	return n, true
}

// order is cmp.Compare for numbers other than NaN. It has no branches, which the processor could not predict.
func order[T int64 | float64](x, y T) int { return int(truthOf(x > y)) - int(truthOf(x < y)) }

// compute sets the vector for at least one row. It returns false if the rows have to be evaluated one by one.
func (v *vector) compute(e *Expr, b *dataflow.Batch, rows []int32) bool {
	v.rows = len(rows)
	nums := v.nums[:len(rows)]
	switch e.op {
	case opField:
		kinds, cells := b.Columns.Cols[e.col].Kinds, b.Columns.Cols[e.col].Nums
		v.kind = kinds[rows[0]]
		for i, row := range rows {
			if kinds[row] != v.kind {
				return false
			}
			nums[i] = cells[row]
		}
		return v.kind == codecs.Int || v.kind == codecs.Float
	case opLiteral:
		v.kind = e.value.Kind
		for i := range nums {
			nums[i] = e.value.Num
		}
		return true
	}
	var other vector
	if !v.compute(e.args[0], b, rows) || !other.compute(e.args[1], b, rows) {
		return false
	}
	op := functions.Operator(e.op - opAdd)
	if v.kind == codecs.Int && other.kind == codecs.Int && e.op != opDiv {
		return op.ApplyToInts(nums, other.nums[:len(nums)])
	}
	return v.toFloats() && other.toFloats() && op.ApplyToFloats(nums, other.nums[:len(nums)])
}

// toFloats converts integers to floats. It returns false if that may not be exact, or if a float is not ordinary: one
// from 2^53 on can stand for an integer, and NaN and the infinities have rules of their own.
func (v *vector) toFloats() bool {
	nums := v.nums[:v.rows]
	if v.kind == codecs.Int {
		v.kind = codecs.Float
		for i, n := range nums {
			nums[i] = math.Float64bits(float64(int64(n)))
		}
	}
	const sign, firstLarge = 1 << 63, (1023 + 53) << 52
	for _, n := range nums {
		if n&^sign >= firstLarge {
			return false
		}
	}
	return true
}
