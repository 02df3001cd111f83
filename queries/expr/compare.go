package expr

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"

	"leat/codecs"
	"leat/dataflow"
	"leat/queries/expr/functions"
)

// outcomes is a set of results of a comparison: bit 0 below, bit 1 equal, bit 2
// above. A comparison is true if its result is in the set.
type outcomes uint8

func outcomesOf(op opcode) outcomes {
	switch op {
	case opLt:
		return 0b001
	case opLe:
		return 0b011
	case opEq:
		return 0b010
	case opNe:
		return 0b101
	case opGe:
		return 0b110
	}
	return 0b100
}

// has takes -1, 0 or 1. The mask spares the compiler's check for a negative or large shift.
func (o outcomes) has(comparison int) truth { return truth(uint32(o)>>((comparison+1)&3)) & yes }

func (op opcode) orders() bool { return op >= opLt && op <= opGe }

// compare computes a op b. With null the result is false. Values of different kinds are not
// equal, and ordering them is an error.
func compare(op opcode, set outcomes, a, b codecs.Value) (truth, error) {
	if a.IsNull() || b.IsNull() {
		return no, nil
	}
	alike := a.Kind == b.Kind || a.IsNumber() && b.IsNumber()
	if op.orders() && (!alike || a.Kind == codecs.Bool || a.Kind == codecs.Object || a.Kind == codecs.Array) {
		return no, fmt.Errorf("%s of %s and %s%s", symbols[op].text, a.Kind, b.Kind, functions.NumberHint(a, b))
	}
	if !alike {
		return truthOf(op == opNe), nil
	}
	return set.has(codecs.Compare(a, b)), nil
}

// compare is the function compare for specs. For SQL, the result is null with null, and all values have an order.
func (e *Expr) compare(op opcode, set outcomes, a, b codecs.Value) (truth, error) {
	switch {
	case e.sql == nil:
		return compare(op, set, a, b)
	case a.IsNull() || b.IsNull():
		return unknown, nil
	}
	return set.has(codecs.Compare(a, b)), nil
}

// mirrored returns the operation with its operands swapped.
func mirrored(op opcode) opcode {
	switch op {
	case opLt:
		return opGt
	case opLe:
		return opGe
	case opGt:
		return opLt
	case opGe:
		return opLe
	}
	return op
}

func compileComparison(e *Expr) testFunc {
	a, b := e.args[0], e.args[1]
	switch {
	case e.changes != nil, e.byTime:
	case a.op == opField && b.op == opLiteral:
		return compareColumn(e, e.op, a.col, b.value)
	case a.op == opLiteral && b.op == opField:
		return compareColumn(e, mirrored(e.op), b.col, a.value)
	case b.op == opLiteral && e.sql != nil:
		return compareConverted(e, compareResult(e, compileValue(a), b.value))
	case b.op == opLiteral:
		return compareLowered(e, compareResult(e, compileValue(a), b.value))
	}
	op, set, x, y := e.op, outcomesOf(e.op), compileValue(a), compileValue(b)
	return func(b *dataflow.Batch, row int) (truth, error) {
		v, err := x(b, row)
		if err != nil {
			return no, err
		}
		w, err := y(b, row)
		if err != nil {
			return no, err
		}
		if e.changes != nil {
			v, w = e.changes.comparable(v, w)
		} else if e.byTime && v.Kind == codecs.String && w.Kind == codecs.String {
			v, w = comparedAsTimes(v, w, e.textZone)
		}
		c, err := e.compare(op, set, v, w)
		if err == nil {
			err = b.Spend(len(v.Str) + len(w.Str))
		}
		if err != nil {
			return no, e.at(err)
		}
		return c, nil
	}
}

// compareResult compares the result of an expression with a constant.
func compareResult(e *Expr, x valueFunc, constant codecs.Value) testFunc {
	op, set := e.op, outcomesOf(e.op)
	exact := constant.Kind == codecs.Int && constant.Int() > -1<<53 && constant.Int() < 1<<53
	equality := constant.Kind == codecs.String && !op.orders()
	return func(b *dataflow.Batch, row int) (c truth, err error) {
		v, err := x(b, row)
		switch {
		case err != nil:
			return no, err
		case exact && v.Kind == codecs.Int:
			c = set.has(cmp.Compare(v.Int(), constant.Int()))
		case exact && v.Kind == codecs.Float:
			c = set.has(codecs.CompareFloats(v.Float(), float64(constant.Int())))
		case equality && v.Kind == codecs.String:
			c = truthOf((v.Str == constant.Str) == (op == opEq))
		default:
			c, err = e.compare(op, set, v, constant)
		}
		if err == nil {
			err = b.Spend(len(v.Str) + len(constant.Str))
		}
		if err != nil {
			return no, e.at(err)
		}
		return c, nil
	}
}

// compareColumn compares a column with a constant. If the kinds are as expected, it does so
// without making a Value.
func compareColumn(e *Expr, op opcode, col int, constant codecs.Value) testFunc {
	set := outcomesOf(op)
	slow := func(v codecs.Value) (truth, error) {
		c, err := e.compare(op, set, v, constant)
		if err != nil {
			return no, e.at(err)
		}
		return c, nil
	}
	switch {
	case constant.Kind == codecs.Int && constant.Int() > -1<<53 && constant.Int() < 1<<53:
		i, f := constant.Int(), float64(constant.Int())
		return func(b *dataflow.Batch, row int) (truth, error) {
			c := &b.Columns.Cols[col]
			switch c.Kinds[row] {
			case codecs.Int:
				return set.has(cmp.Compare(int64(c.Nums[row]), i)), nil
			case codecs.Float:
				return set.has(codecs.CompareFloats(math.Float64frombits(c.Nums[row]), f)), nil
			}
			return slow(c.Value(row))
		}
	case constant.Kind == codecs.Float:
		f := constant.Float()
		return func(b *dataflow.Batch, row int) (truth, error) {
			c := &b.Columns.Cols[col]
			if c.Kinds[row] == codecs.Float {
				return set.has(codecs.CompareFloats(math.Float64frombits(c.Nums[row]), f)), nil
			}
			return slow(c.Value(row))
		}
	case constant.Kind == codecs.String && !op.orders():
		text, equal := constant.Str, truthOf(op == opEq)
		return func(b *dataflow.Batch, row int) (truth, error) {
			c := &b.Columns.Cols[col]
			if c.Kinds[row] != codecs.String {
				return slow(c.Value(row))
			}
			if c.Strs[row] == text {
				return equal, nil
			}
			return equal ^ yes, nil
		}
	}
	return func(b *dataflow.Batch, row int) (truth, error) { return slow(b.Columns.Cols[col].Value(row)) }
}

// valueSet has the values of an `in` list, grouped by type. Numbers are found by their exact value.
type valueSet struct {
	texts  map[string]struct{}
	ints   map[int64]struct{}
	floats map[float64]struct{} // numbers that are not int64
	others map[string]struct{}  // numbers that are neither int64 nor float64, by their digits
	bools  [2]bool
	null   bool
}

func newValueSet(list []codecs.Value) *valueSet {
	s := &valueSet{ints: make(map[int64]struct{}), floats: make(map[float64]struct{}),
		others: make(map[string]struct{}), texts: make(map[string]struct{})}
	for _, v := range list {
		switch v = v.Canonical(); v.Kind {
		case codecs.Uint, codecs.Decimal:
			s.others[string(codecs.AppendJSON(nil, v))] = struct{}{}
		case codecs.Int:
			s.ints[v.Int()] = struct{}{}
		case codecs.Float:
			if i, ok := exactInt(v.Float()); ok {
				s.ints[i] = struct{}{}
			} else {
				s.floats[v.Float()] = struct{}{}
			}
		case codecs.String:
			s.texts[v.Str] = struct{}{}
		case codecs.Bool:
			s.bools[v.Num] = true
		default:
			s.null = true
		}
	}
	return s
}

// exactInt converts f to an int64 if that is exact.
func exactInt(f float64) (int64, bool) {
	if f < -(1<<63) || f >= 1<<63 || f != math.Trunc(f) {
		return 0, false
	}
	return int64(f), true
}

func (s *valueSet) has(v codecs.Value) bool {
	found := false
	switch v.Kind {
	case codecs.Missing, codecs.Null:
		return s.null
	case codecs.Bool:
		return s.bools[v.Num]
	case codecs.Int:
		_, found = s.ints[v.Int()]
	case codecs.Float:
		if i, ok := exactInt(v.Float()); ok {
			_, found = s.ints[i]
		} else if _, found = s.floats[v.Float()]; !found && len(s.others) > 0 {
			_, found = s.others[string(codecs.AppendJSON(nil, v.Canonical()))]
		}
	case codecs.Uint:
		_, found = s.others[strconv.FormatUint(v.Num, 10)]
	case codecs.Decimal:
		if v = v.Canonical(); v.Kind != codecs.Decimal {
			return s.has(v)
		}
		_, found = s.others[v.Str]
	case codecs.String:
		_, found = s.texts[v.Str]
	}
	return found
}

// compileIn compiles x in [a, b], which means x == a or x == b, so a nil in the list matches
// null.
func compileIn(e *Expr) testFunc {
	list := slices.Clone(e.list)
	for i := 0; e.convert != nil && i < len(list); i++ {
		list[i] = e.convert(list[i])
	}
	set := newValueSet(list)
	if e.sql != nil {
		return compileTypedIn(e, set)
	}
	if e.changes != nil {
		return compileConvertedIn(e, set)
	}
	if x := e.args[0]; x.op == opField {
		col := x.col
		return func(b *dataflow.Batch, row int) (truth, error) {
			return truthOf(set.has(b.Columns.Cols[col].Value(row))), nil
		}
	}
	x := compileValue(e.args[0])
	return loweredIn(e.args[0], set.texts, func(b *dataflow.Batch, row int) (truth, error) {
		v, err := x(b, row)
		return truthOf(err == nil && set.has(v)), err
	})
}
