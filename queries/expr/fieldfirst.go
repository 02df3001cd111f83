package expr

import (
	"leat/codecs"
	"leat/dataflow"
	"leat/queries/expr/functions"
)

// Many operations have one field as an operand, and otherwise literals. The functions here compile them so that they
// need no call for each operand. general is the same operation for any operands; it is returned if e has another form.
// Both count the same steps of work.

// fieldWithNumber compiles arithmetic such as price * 0.9 or 100 - share.
func fieldWithNumber(e *Expr, op functions.Operator, general valueFunc) valueFunc {
	field, literal := e.args[0], e.args[1]
	swapped := field.op == opLiteral
	if swapped {
		field, literal = literal, field
	}
	if field.op != opField || literal.op != opLiteral || !literal.value.IsNumber() {
		return general
	}
	col, number := field.col, literal.value
	return func(b *dataflow.Batch, row int) (v codecs.Value, err error) {
		v = b.Columns.Cols[col].Value(row)
		switch {
		case v.IsNull():
			return codecs.NullValue(), nil
		case swapped:
			v, err = op.Apply(number, v)
		default:
			v, err = op.Apply(v, number)
		}
		return v, e.at(err)
	}
}

// textWithLiterals compiles a call such as replace(name, "-", " ").
func textWithLiterals(e *Expr, eval functions.Three, general valueFunc) valueFunc {
	y, z := e.args[1].value, e.args[2].value
	if e.args[0].op != opField || e.call.Arg(0).Kinds&KindText == 0 || !takesLiteral(e, 1) || !takesLiteral(e, 2) ||
		y.IsNull() || z.IsNull() {
		return general
	}
	col, work := e.args[0].col, e.work()
	fixedWork := callWork + work*(len(y.Str)+len(z.Str))
	return func(b *dataflow.Batch, row int) (codecs.Value, error) {
		v := b.Columns.Cols[col].Value(row)
		if v.Kind != codecs.String {
			return general(b, row)
		}
		err := b.Spend(fixedWork + work*len(v.Str))
		if err == nil {
			v, err = eval(v, y, z)
		}
		if err == nil && v.Str != "" {
			err = b.Spend(len(v.Str))
		}
		return v, e.at(err)
	}
}

// takesLiteral reports whether argument i of a call is a literal that needs neither a check nor a conversion.
func takesLiteral(e *Expr, i int) bool {
	a := e.args[i]
	return a.op == opLiteral && a.value.Kind != codecs.Uint && a.kinds&^KindNull&^e.call.Arg(i).Kinds == 0
}
