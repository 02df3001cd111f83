package sqltype

// integerDigits has the most digits that a value of each type of integers has.
var integerDigits = [...]int{Int2: 5, Int4: 10, Int8: 19}

// Widened returns the type for a column that has changed from t to next, while its earlier values are still in use.
// That is the smallest type with the values of both, so it is t itself if next is narrower. ok is false if the change
// is more than one of the limits of the values.
func (t Type) Widened(next Type) (_ Type, ok bool) {
	a, b := t.Element(), next.Element()
	isString := func(t Type) bool { return t.Is(Text) || t.Is(Varchar) }
	switch {
	case t == next:
		return t, true
	case t.Array != next.Array:
	case a.IsInteger() && b.IsInteger():
		t.Base = max(a.Base, b.Base)
		return t, true
	case a.IsInteger() && b.Is(Numeric):
		if next.Sized {
			next.Size = max(next.Size, integerDigits[a.Base]+next.Scale)
		}
		return next, next.Scale >= 0
	case isString(a) && isString(b), a.Base == b.Base && a.Fields == b.Fields && (a.IsTime() || a.Is(Numeric)):
		switch {
		case !t.Sized:
			return t, true
		case !next.Sized:
			return next, true
		}
		next.Size = max(next.Size, t.Size-t.Scale+next.Scale)
		return next, next.Scale >= t.Scale
	}
	return next, false
}

// WritesAlike reports whether the numbers that two types have in common are computed and written in the same way. It is
// true for types that are not numbers.
func (t Type) WritesAlike(other Type) bool {
	return !t.Element().IsNumber() || t.Base == other.Base && t.Sized == other.Sized && t.Scale == other.Scale
}
