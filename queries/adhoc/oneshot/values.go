package oneshot

import (
	"leat/codecs"
	"leat/dataflow"
	"leat/queries/expr"
	"leat/queries/spec"
)

// values are the expressions whose values are columns of a row. Their columns follow those of the decoder and those of
// the headers and append times.
type values struct {
	names *expr.Fields
	exprs []*expr.Expr
}

// valueBase numbers the columns of values until all fields are known.
const valueBase = 2 * expr.MetaBase

// add returns the column of an expression.
func (v *values) add(p parser, names *expr.Fields, f spec.Field) int {
	names.WithMeta = true
	defer func() { names.WithMeta = false }()
	e, err := expr.Parse(f.Expr, names)
	if err != nil {
		p.Invalid(f.At, "%v", err)
		return 0
	}
	names.NoteNullTests(e)
	v.exprs = append(v.exprs, e)
	return valueBase + len(v.exprs) - 1
}

// place returns where a column is once all fields are known.
func (v *values) place(column int) int {
	if column < valueBase {
		return v.names.Place(column)
	}
	return len(v.names.Paths) + len(v.names.Meta) + column - valueBase
}

// computed is a column with the value of an expression.
type computed struct {
	column int
	expr   dataflow.Expr
}

func (v *values) computed() (all []computed) {
	for i, e := range v.exprs {
		all = append(all, computed{v.place(valueBase + i), e.WithColumns(v.place).Value()})
	}
	return all
}

// compute adds the values of a row. The columns have to be there. After an error the row has none of them.
func compute(all []computed, b *dataflow.Batch, row int) error {
	for _, c := range all {
		v, err := c.expr.Eval(b, row)
		if err != nil {
			release(all, b, row)
			return err
		}
		b.Columns.Cols[c.column].Set(row, b.Detach(v))
	}
	return nil
}

// release removes the values of a row, so that their memory can be freed.
func release(all []computed, b *dataflow.Batch, row int) {
	for _, c := range all {
		b.Columns.Cols[c.column].Set(row, codecs.Value{})
	}
}
