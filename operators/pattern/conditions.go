package pattern

import (
	"fmt"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators/internal/entry"
)

// selectRows is the maximum number of rows in a call of a dataflow.Selector.
const selectRows = 256

// tester evaluates the conditions of a pattern for the rows of one batch. They are numbered: first those of the steps,
// and then Config.Clear.
//
// A condition that reads no values is evaluated for every row, whether an attempt needs it or not. So whether such a
// condition makes a row a dead letter does not depend on the earlier rows.
type tester struct {
	conditions []Condition
	steps      int
	values     codecs.Columns // the first columns of batch; they have no cells unless a condition reads them
	width      int            // of values
	readValues bool
	// fields are the columns of batch that the conditions read. There are none if a condition reads only values.
	fields []int

	batch    dataflow.Batch // has the columns that Config describes
	holds    []uint32       // by row: a bit for each condition that reads no values and is true
	failures map[int]string // by row: why such a condition has failed
	selected []int32        // buffer
}

func newTester(c *Config) tester {
	t := tester{steps: len(c.Steps), width: c.values(), failures: map[int]string{}, selected: make([]int32, selectRows)}
	for i := range c.Steps {
		t.conditions = append(t.conditions, c.Steps[i].When)
	}
	if c.Clear != nil {
		t.conditions = append(t.conditions, *c.Clear)
	}
	t.readValues = slices.ContainsFunc(t.conditions, func(c Condition) bool { return c.ReadsValues })
	for _, condition := range t.conditions {
		if condition.ReadsValues && len(condition.Inputs) == 0 {
			t.fields = nil
			break
		}
		for _, input := range condition.Inputs {
			t.fields = append(t.fields, t.width+input)
		}
	}
	t.values.Reset(0, t.width)
	return t
}

// begin evaluates the conditions that read no values for the rows of b. inputs are its columns for Config.Inputs.
func (t *tester) begin(b *dataflow.Batch, inputs []codecs.Column) {
	if t.readValues {
		t.values.Reset(b.Rows, t.width)
	}
	t.batch.Rows, t.batch.Times, t.batch.Columns.Rows = b.Rows, b.Times, b.Rows
	t.batch.Columns.Cols = append(append(t.batch.Columns.Cols[:0], t.values.Cols...), inputs...)
	t.holds = codecs.Resize(t.holds, b.Rows)
	clear(t.holds)
	clear(t.failures)
	for i := range t.conditions {
		if t.conditions[i].ReadsValues {
			continue
		}
		for rows := range slices.Chunk(b.Selected, selectRows) {
			t.testRows(i, rows)
		}
	}
}

func (t *tester) testRows(condition int, rows []int32) {
	e, bit := t.conditions[condition].Expr, uint32(1)<<condition
	if many, is := e.(dataflow.Selector); is {
		if n, ok := many.Select(&t.batch, rows, t.selected); ok {
			rows, e = t.selected[:n], nil
		}
	}
	for _, row := range rows {
		holds, reason := true, ""
		if e != nil {
			holds, reason = t.evaluate(condition, int(row))
		}
		if holds {
			t.holds[row] |= bit
		} else if reason != "" && t.failures[int(row)] == "" {
			t.failures[int(row)] = reason
		}
	}
}

// isUnrelated reports whether a row has none of the fields that the conditions read, and no condition asks for that.
// Such a row is another kind of reading, and says nothing about the attempts or the alarm of its key.
func (t *tester) isUnrelated(row int) bool {
	if t.holds[row] != 0 {
		return false
	}
	for _, column := range t.fields {
		if !t.batch.Columns.Cols[column].Value(row).IsNull() {
			return false
		}
	}
	for i := 0; i < len(t.conditions) && len(t.fields) > 0; i++ {
		if t.conditions[i].ReadsValues {
			if holds, _ := t.evaluate(i, row); holds { // the values are still missing
				return false
			}
		}
	}
	return len(t.fields) > 0
}

// evaluate tests a row. If the condition fails, it returns the reason for the dead letter.
func (t *tester) evaluate(condition, row int) (holds bool, reason string) {
	t.batch.BeginRow()
	v, err := t.conditions[condition].Expr.Eval(&t.batch, row)
	switch {
	case err == nil:
		return v.Kind == codecs.Bool && v.Num != 0, ""
	case condition == t.steps:
		return false, fmt.Sprintf(`"clear": %v`, err)
	}
	return false, fmt.Sprintf(`"when" of step %d: %v`, condition+1, err)
}

// evaluateWith is like evaluate for a condition that reads values. These are encoded as in attempt.values.
func (t *tester) evaluateWith(condition, row int, values []byte) (holds bool, reason string) {
	r := entry.Reader{Src: values}
	for i := 0; i < t.width && len(r.Src) > 0; i++ {
		t.values.Cols[i].Set(row, r.Value())
	}
	return t.evaluate(condition, row)
}
