package lower

import (
	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/spec"
)

// Expected lists what one stage expects of the kinds of values. Package sample compares it with records.
type Expected struct {
	Keys       []Comparison
	ArrayCalls []ArrayCall
	Equalities []Comparison
	Spellings  []Spelling
}

// Spelling has fields whose values are compared with each other as they are written. That is wrong if a value has two
// spellings in a key, or if times that are not in ISO 8601 are sorted.
type Spelling struct {
	At      *spec.Node
	Fields  []Field
	Ordered bool // the values are sorted; otherwise they are keys
}

// Field is a field in the records of a source.
type Field struct {
	Source int // index in Query.Inputs
	Path   codecs.Path
}

// Ambiguity is a part of an expression that the records may show to be a mistake.
type Ambiguity struct {
	expr.Ambiguity
	InRecord codecs.Path // its field without the name of a side
}

// Comparison is a test for equality in a join.
type Comparison struct {
	At     *spec.Node
	Kinds  [2]expr.Kinds // of its sides, as far as the spec and the schemas say; see ComparableKinds
	Fields [2]*Field     // by side: the field that tells more; nil if there is none
	// Warning describes the comparison if its sides have these kinds, which are never equal. It may return "".
	Warning func(kinds [2]expr.Kinds) string
}

// ArrayCall is an expr.AggregateLike with the fields that its argument comes from.
type ArrayCall struct {
	At     *spec.Node
	Text   string
	Fields []Field
	Nested bool // it is in the argument of an aggregate, or takes the result of one
	// OfPattern is as in expr.Settings.
	OfPattern bool
}

// ComparableKinds returns the kinds of the values that may be equal to a value of some kinds in a join.
func ComparableKinds(kinds expr.Kinds) expr.Kinds {
	if kinds &^= expr.KindNull; kinds&expr.KindNumber != 0 {
		kinds |= expr.KindNumber // 1 and 1.0 are equal
	}
	return kinds
}

// NeverEqual reports whether no values of two sets of comparable kinds are equal. An empty set is an unknown one.
func NeverEqual(kinds [2]expr.Kinds) bool {
	return kinds[0] != 0 && kinds[1] != 0 && kinds[0]&kinds[1] == 0
}
