package scalar

import (
	"leat/codecs"
	"leat/queries/sql/internal/tochar"
	"leat/queries/sql/sqltype"
)

const templateWork = 128

var templateFunctions = []function{
	{name: "to_char", takes: "T text", gives: "text", each: timestamps + " interval", eval: prepare(timeToChar),
		work: templateWork, doc: "Writes or reads a time by a template of Postgres, such as `'YYYY-MM-DD HH24:MI:SS'`."},
	{name: "to_date", takes: "text text", gives: "date", eval: prepare(timeFromChar), work: templateWork},
	{name: "to_timestamp", takes: "text text", gives: "timestamptz", eval: prepare(timeFromChar), work: templateWork},
	{name: "to_char", takes: "T text", gives: "text", each: "int4 int8 numeric float4 float8", eval: prepare(numberToChar),
		work: templateWork, doc: "Writes or reads a number by a template such as `'FM999,990.00'`, in the locale C."},
	{name: "to_number", takes: "text text", gives: "numeric", eval: prepare(numberFromChar), work: templateWork},
}

// byTemplate applies the template in the second argument of a call to the first.
func byTemplate[T any](call *Expr, compile func(string) (T, error), apply func(T, codecs.Value) (codecs.Value, error),
) (evaluator, error) {
	template, err := parsedOnce(call.Args[1], compile)
	return binary(func(v, text codecs.Value) (codecs.Value, error) {
		t, err := template(text.Str)
		if err != nil {
			return v, err
		}
		return apply(t, v)
	}), err
}

func timeToChar(call *Expr) (evaluator, error) {
	l, read := call.Args[0].Type.Base.Logical(), timeReader(call.Args[0])
	return byTemplate(call, tochar.CompileTime, func(t *tochar.Time, v codecs.Value) (codecs.Value, error) {
		return t.Format(l, read(v))
	})
}

func timeFromChar(call *Expr) (evaluator, error) {
	l, write := call.Type.Base.Logical(), timeWriter(call.Type)
	return byTemplate(call, tochar.CompileTime, func(t *tochar.Time, v codecs.Value) (codecs.Value, error) {
		return write(t.Parse(l, v.Str))
	})
}

func numberToChar(call *Expr) (evaluator, error) {
	return byTemplate(call, tochar.CompileNumber, func(t *tochar.Number, v codecs.Value) (codecs.Value, error) {
		floatDigits := 0
		switch base := call.Args[0].Type.Base; {
		case base == sqltype.Float4:
			floatDigits = 6
		case base == sqltype.Float8, base == sqltype.Int4 && t.IsScientific(): // Postgres then rounds it as a float
			floatDigits = 15
		}
		return codecs.StringValue(t.Format(v, floatDigits)), nil
	})
}

func numberFromChar(call *Expr) (evaluator, error) {
	return byTemplate(call, tochar.CompileNumber, func(t *tochar.Number, v codecs.Value) (codecs.Value, error) {
		return t.Parse(v.Str)
	})
}
