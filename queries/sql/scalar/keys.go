package scalar

import (
	"strings"

	"leat/codecs"
	"leat/codecs/temporal"
	"leat/queries/sql/internal/jsonb"
	"leat/queries/sql/sqltype"
)

// Operators know nothing of the types of SQL. Where a type has its own equality or order, they get a key or a rank in
// place of a value. Keys and ranks are stored in the state of queries, so their notation must not change.

// keyOf returns the function that gives equal values of a type the same key, nil if expr.Expr.Key is enough.
func keyOf(t sqltype.Type) unary {
	if t.Array {
		return eachElement(t, t, equalityOf(t.Element()))
	}
	if t.Is(sqltype.Char) && !t.Sized {
		return unpadded
	}
	if t.User.IsCitext() {
		return lowered
	}
	return nil
}

// equalityOf is like keyOf, and includes what expr.Expr.Key does.
func equalityOf(t sqltype.Type) unary {
	if t.Is(sqltype.Interval) {
		return infallible(temporal.Type{Logical: codecs.LogicalInterval}.Key)
	}
	return keyOf(t)
}

// rankOf returns the function whose results codecs.Compare orders as Postgres orders a type, nil if none is needed.
func rankOf(t sqltype.Type) unary {
	switch {
	case t.Is(sqltype.Char):
		return unpadded
	case t.Array:
		return arrayRank(t)
	case t.User != nil:
		return userRank(t.User)
	case t.Is(sqltype.JSONB):
		return infallible(jsonb.Rank)
	case t.IsTime() && t.Base != sqltype.Time:
		return infallible(temporal.Type{Logical: t.Base.Logical()}.Rank)
	}
	return nil
}

func unpadded(v codecs.Value) (codecs.Value, error) {
	return codecs.StringValue(strings.TrimRight(v.Str, " ")), nil
}

func infallible(f func(codecs.Value) codecs.Value) unary {
	return func(v codecs.Value) (codecs.Value, error) { return f(v), nil }
}

// standIn applies a function that users do not see. It returns e itself if the function is nil.
func standIn(name string, e *Expr, convert unary, t sqltype.Type) *Expr {
	if convert == nil {
		return e
	}
	return newCall(function{name: name, eval: convert, safe: true, hidden: true}, t, e)
}

// IsHidden reports whether e is a conversion that the statement does not name, and that keeps the meaning of a value.
func (e *Expr) IsHidden() bool { return e.fn != nil && e.fn.hidden }

// Labeled returns a call with a name that has the values of e. It stays a call even if e is a constant.
func Labeled(name string, e *Expr) *Expr {
	same := infallible(func(v codecs.Value) codecs.Value { return v })
	return &Expr{
		Op: OpCall, Type: e.Type, Name: name, Args: []*Expr{e},
		fn: &function{name: name, eval: same, safe: true}, eval: same, below: e.Size(), canFail: e.canFail,
	}
}

// Key returns the expression by which rows are grouped or joined in place of e, after expr.Expr.Key has been applied to
// it. It is e itself for nearly all types.
func Key(e *Expr) *Expr { return standIn("key of", e, keyOf(e.Type), e.Type) }

// KeyValue is like Key for a value. It does not change null, or an array that is too long to be converted.
func KeyValue(t sqltype.Type, v codecs.Value) codecs.Value {
	if convert := keyOf(t); convert != nil && !v.IsNull() {
		if key, err := convert(v); err == nil {
			return key
		}
	}
	return v
}

// equated returns an expression whose values are equal for codecs.Compare exactly if those of e are equal.
func equated(e *Expr) *Expr { return standIn("key of", e, equalityOf(e.Type), e.Type) }

// NullKey is like Key, and has a key for null that no value has.
func NullKey(e *Expr) *Expr {
	mixed, null := sqltype.Of(sqltype.JSONB), codecs.BytesValue("")
	if e.Type.Is(sqltype.Bytea) {
		null = codecs.StringValue("")
	}
	return newCall(function{name: "null_key", nulls: true, safe: true, eval: infallible(func(v codecs.Value) codecs.Value {
		if v.IsNull() {
			return null
		}
		return v
	})}, mixed, equated(e))
}

const rankName = "rank of"

// IsRank reports whether e is a call that Rank has added.
func (e *Expr) IsRank() bool { return e.IsHidden() && e.Name == rankName }

// Rank returns an expression whose values codecs.Compare orders as Postgres orders those of e. Null stays null.
func Rank(e *Expr) *Expr {
	switch {
	case HasDate(e.Type):
		return dateRank(e)
	case e.Type.Array || e.Type.Is(sqltype.JSONB):
		f := function{name: rankName, eval: rankOf(e.Type), work: partsWork, safe: true, hidden: true}
		return newCall(f, sqltype.Of(sqltype.Bytea), e)
	}
	return standIn(rankName, e, rankOf(e.Type), sqltype.Of(sqltype.Text))
}

// CellRank returns the function that gives the cells of a type the ranks of their values, see Rank. It does not change
// null, or a cell that is not a value of the type.
func CellRank(t sqltype.Type) func(codecs.Value) codecs.Value {
	rank := decoderOf(t).then(rankOf(t).orSame())
	return func(cell codecs.Value) codecs.Value {
		if cell.IsNull() || cell.IsNumber() && t.IsFloat() { // an integer among floats must not be rounded
			return cell
		}
		if v, err := rank(cell); err == nil {
			return v
		}
		return cell
	}
}

// FromKey restores the scale of a numeric that an operator has rebuilt from its key.
func FromKey(e *Expr) *Expr {
	if !e.Type.Is(sqltype.Numeric) {
		return e
	}
	return renotated("from key", e, e.Type.FitNumeric)
}

// renotated applies a function that only changes the notation of values. It returns e itself if the function is nil.
func renotated(name string, e *Expr, convert unary) *Expr {
	if convert == nil {
		return e
	}
	return newCall(function{name: name, eval: convert, safe: true, hidden: true, notation: true}, e.Type, e)
}
