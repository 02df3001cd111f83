package expr

import (
	"math"
	"strings"

	"leat/codecs"
	"leat/dataflow"
)

// selector is a filter that consists of comparisons, which must all be true.
type selector struct {
	filterFunc
	tests []selectFunc
}

// selectFunc is dataflow.Selector.Select for one comparison. rows and kept may be the same slice.
type selectFunc func(b *dataflow.Batch, rows, kept []int32) (n int, ok bool)

// columnTest compares a column with a text or a number.
type columnTest struct {
	col     int
	isText  bool
	text    string
	equal   bool // true: the column must equal text; false: it must differ
	orders  bool // text is compared by set, not by equal
	whole   int64
	float   float64 // the constant as a float
	isFloat bool    // whole is not set
	set     outcomes
	only    []Range // for each conversion of the column, the cells that it leaves as they are
}

// newSelector returns the selector for a condition, nil if the condition has another form.
func newSelector(e *Expr) *selector {
	conditions := []*Expr{e}
	if e.op == opAnd {
		conditions = e.args
	}
	s := &selector{filterFunc: filterFunc(compileTest(e))}
	for _, c := range conditions {
		if c.op < opEq || c.op > opGe || c.changes != nil {
			return nil
		}
		switch t := newColumnTest(c); {
		case t != nil:
			s.tests = append(s.tests, t.selectRows)
		case hasVector(c.args[0], 0) && hasVector(c.args[1], 0):
			s.tests = append(s.tests, func(b *dataflow.Batch, rows, kept []int32) (int, bool) {
				return selectByVectors(c, b, rows, kept)
			})
		default:
			return nil
		}
	}
	return s
}

// newColumnTest returns the test for a comparison, nil if the comparison has another form.
func newColumnTest(c *Expr) *columnTest {
	op, field, constant := c.op, c.args[0], c.args[1]
	if field.op == opLiteral {
		op, field, constant = mirrored(op), constant, field
	}
	field, only := field.unconverted()
	if field.op != opField || constant.op != opLiteral || c.byTime {
		return nil
	}
	t := &columnTest{col: field.col, set: outcomesOf(op), equal: op == opEq, only: only}
	switch v := constant.value; {
	case v.Kind == codecs.String && (!op.orders() || c.sql != nil):
		t.isText, t.text, t.orders = true, v.Str, op.orders()
	case v.Kind == codecs.Int && v.Int() > -1<<53 && v.Int() < 1<<53:
		t.whole, t.float = v.Int(), float64(v.Int())
	case v.Kind == codecs.Float && math.Abs(v.Float()) < 1<<53: // rounding a larger integer cannot change the order
		t.isFloat, t.float = true, v.Float()
	default:
		return nil
	}
	return t
}

// Select implements dataflow.Selector.
func (s *selector) Select(b *dataflow.Batch, rows, kept []int32) (n int, ok bool) {
	for _, test := range s.tests {
		if n, ok = test(b, rows, kept); !ok {
			return 0, false
		}
		rows = kept[:n]
	}
	return n, true
}

func (t *columnTest) selectRows(b *dataflow.Batch, rows, kept []int32) (n int, ok bool) {
	column := &b.Columns.Cols[t.col]
	for _, r := range t.only {
		if !r.hasAll(column, rows) {
			return 0, false
		}
	}
	if t.isText {
		return t.texts(column, rows, kept)
	}
	return t.numbers(column, rows, kept)
}

func (r Range) hasAll(c *codecs.Column, rows []int32) bool {
	for _, row := range rows {
		if kind := c.Kinds[row]; kind > codecs.Null && !r.Has(kind, c.Nums[row]) ||
			kind == codecs.String && r.Text != nil && !r.Text(c.Strs[row]) {
			return false
		}
	}
	return true
}

func (t *columnTest) texts(c *codecs.Column, rows, kept []int32) (n int, ok bool) {
	for _, row := range rows {
		kept[n] = row
		switch kind := c.Kinds[row]; {
		case kind == codecs.String && t.orders:
			n += int(t.set.has(strings.Compare(c.Strs[row], t.text)))
		case kind == codecs.String:
			if (c.Strs[row] == t.text) == t.equal {
				n++
			}
		case kind > codecs.Null:
			return 0, false
		}
	}
	return n, true
}

func (t *columnTest) numbers(c *codecs.Column, rows, kept []int32) (n int, ok bool) {
	for _, row := range rows {
		kept[n] = row
		switch kind := c.Kinds[row]; {
		case kind == codecs.Int && t.isFloat:
			n += int(t.set.has(order(float64(int64(c.Nums[row])), t.float)))
		case kind == codecs.Int:
			n += int(t.set.has(order(int64(c.Nums[row]), t.whole)))
		case kind == codecs.Float:
			n += int(t.set.has(codecs.CompareFloats(math.Float64frombits(c.Nums[row]), t.float)))
		case kind > codecs.Null:
			return 0, false
		}
	}
	return n, true
}
