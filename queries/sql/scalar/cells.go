package scalar

import (
	"encoding/base64"
	"strconv"

	"leat/codecs"
	"leat/dataflow"
	"leat/queries/expr"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltime"
	"leat/queries/sql/sqltype"
)

// A cell is a value as a decoder reads it from a record, or as it is written to one.

// Decode converts the cells of e, which have the type stored, to values of the type of e. It returns e itself if they
// are such values already. stored is nil for the elements of an array.
func Decode(e *Expr, stored *codecs.Type) *Expr { return DecodeChecked(e, stored, nil) }

// DecodeChecked is like Decode, but a cell that needs a conversion has to pass check first. check may be nil.
func DecodeChecked(e *Expr, stored *codecs.Type, check func(codecs.Value) error) *Expr {
	t := e.Type
	declared := stored == nil || declares(stored, t.As(nil))
	if stored != nil && declared && stored.Possible().Values() == t.Codec().Kinds.Values() &&
		(t.Is(sqltype.Bool) || t.IsInteger() || t.IsText() || t.Is(sqltype.Bytea)) {
		return e
	}
	f := function{name: "decoded", hidden: true, safe: declared, notation: declared, keeps: keptCells(t)}
	decode := decoderOf(t)
	if check != nil {
		unchecked := decode
		decode = func(cell codecs.Value) (codecs.Value, error) {
			if err := check(cell); err != nil {
				return cell, err
			}
			return unchecked(cell)
		}
	}
	f.eval = decoding(decode, f.keeps, t)
	return newCall(f, t, e)
}

// DecodeCell converts one cell to a value of a type.
func DecodeCell(t sqltype.Type, cell codecs.Value) (codecs.Value, error) {
	if cell.IsNull() {
		return cell, nil
	}
	return decoderOf(t)(cell)
}

// declares reports whether a schema says that its cells stand for values of type t.
func declares(stored *codecs.Type, t sqltype.Type) bool {
	own := sqltype.FromCodec(stored)
	return own == t || own.Plain() == t || own.Is(sqltype.Text) && t == sqltype.Of(sqltype.Varchar)
}

// keptCells returns the cells that are equal to their values of type t.
func keptCells(t sqltype.Type) expr.Range {
	const exactBits = 53
	switch {
	case t.IsInteger():
		return expr.Range{Kinds: codecs.Kinds(codecs.Int), Bits: t.Bits()}
	case t.Is(sqltype.Date):
		return expr.Range{Kinds: codecs.Kinds(codecs.String), Text: sqltime.IsOrdinaryDate}
	case HasDate(t) && !t.Sized:
		return expr.Range{Kinds: codecs.Kinds(codecs.String), Text: sqltime.IsOrdinaryTimestamp}
	case t.Is(sqltype.JSONB):
		return expr.Range{Kinds: codecs.Kinds(codecs.Object, codecs.Array, codecs.String)}
	case t.Is(sqltype.Float8):
		return expr.Range{Kinds: codecs.Kinds(codecs.Int, codecs.Float), Bits: exactBits}
	case t.Is(sqltype.Bool), t.Is(sqltype.Bytea), (t.IsText() || t.Is(sqltype.Numeric)) && !t.Sized:
		return expr.Range{Kinds: t.Codec().Kinds.Values()}
	}
	return expr.Range{}
}

// decoding returns the evaluator of Decode. Nearly every column is read through it, so it calls nothing for a cell that
// is a value already.
func decoding(decode unary, kept expr.Range, t sqltype.Type) direct {
	kept.Kinds &= t.Codec().Kinds
	return func(args []*expr.Expr) expr.Func {
		general := passing(decode, t)(args)
		column, isField := args[0].IsField()
		if !isField || kept.Kinds == 0 {
			return general
		}
		return func(b *dataflow.Batch, row int) (codecs.Value, error) {
			v := b.Columns.Cols[column].Value(row)
			if kept.Has(v.Kind, v.Num) && (kept.Text == nil || kept.Text(v.Str)) {
				return v.Plain().WithDetail(v.Detail()), nil
			}
			return general(b, row)
		}
	}
}

// passing returns the evaluator of a conversion between cells and values of type t. It keeps their details, also those
// of nulls.
func passing(convert unary, t sqltype.Type) direct {
	return func(args []*expr.Expr) expr.Func {
		return (&function{nulls: true}).ofOne(args, func(v codecs.Value) (codecs.Value, error) {
			switch {
			case v.IsNull():
				return codecs.NullValue().WithDetail(v.Detail()), nil
			case v.Detail() == 0:
				return convert(v)
			}
			cell := v
			if v.Kind != codecs.Int || !t.IsTime() { // else the detail has the microseconds
				cell = v.WithoutDetail()
			}
			converted, err := convert(cell)
			return t.KeepDetail(converted, v), err
		})
	}
}

// decoderOf returns the function that converts any cell but null to a value of a type. In general, it reads the text of
// the cell as a literal.
func decoderOf(t sqltype.Type) unary {
	switch {
	case t.Array:
		return arrayDecoder(t)
	case t.IsTime():
		return timeDecoder(t)
	case t.Is(sqltype.JSONB):
		return decodeJSONB
	}
	toNumber, _ := conversion(sqltype.Of(sqltype.Numeric), t, assignment)
	return func(v codecs.Value) (codecs.Value, error) {
		switch {
		case v.Kind == codecs.String && (t.IsText() || t.IsTransient()):
			return t.FitText(v.Str, false)
		case v.Kind == codecs.String && t.Is(sqltype.Bytea):
			return fromBase64(v.Str)
		case v.Kind == codecs.String:
			return t.Parse(v.Str)
		case v.Kind == codecs.Bool && t.Is(sqltype.Bool), v.Kind == codecs.Bytes && t.Is(sqltype.Bytea):
			return v, nil
		case v.IsNumber() && t.Is(sqltype.Numeric):
			return t.FitNumeric(v)
		case v.IsNumber() && t.IsNumber():
			if n, err := toNumber.convert(v); err != nil || t.IsFloat() || codecs.Compare(n, v) == 0 {
				return n, err
			}
		case v.Kind == codecs.Bytes:
			return t.Parse(v.Str)
		}
		return t.Parse(string(codecs.AppendJSON(nil, v)))
	}
}

func fromBase64(text string) (codecs.Value, error) {
	data, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return codecs.Value{}, sqlstate.Errorf(sqlstate.InvalidParameterValue, "invalid base64: %s", codecs.Excerpt(text))
	}
	return codecs.BytesValue(string(data)), nil
}

// Encode converts the values of e to cells for the JSON of a result. It returns e itself for most types.
func Encode(e *Expr) *Expr {
	encode, isJSONB := encoderOf(e.Type), e.Type.Is(sqltype.JSONB)
	if encode == nil || isJSONB && e.Op == OpCall && e.Name == "decoded" { // no cell stands for JSON's null
		return e
	}
	// For jsonb it is more than a notation, because the two nulls become one.
	f := function{name: "encoded", eval: passing(encode, e.Type), safe: true, hidden: true, notation: !isJSONB}
	return newCall(f, e.Type, e)
}

// encoderOf returns the function that converts a value other than null to its cell, nil if they are the same.
func encoderOf(t sqltype.Type) unary {
	if t.Is(sqltype.JSONB) {
		return infallible(t.ToCell)
	}
	if !t.IsNumber() || t.IsInteger() {
		return nil
	}
	return func(v codecs.Value) (codecs.Value, error) {
		switch {
		case !v.IsFinite():
			return codecs.StringValue(t.Format(v)), nil
		case t.Base == sqltype.Numeric:
			return t.FitNumeric(v)
		case t.Base == sqltype.Float4: // with its shortest digits
			f, err := strconv.ParseFloat(t.Format(v), 64)
			return codecs.FloatValue(f), err
		}
		return codecs.FloatValue(v.AsFloat()), nil
	}
}
