package relation

import (
	"leat/codecs"
	"leat/queries/expr"
)

// Unnest makes a row of each element of an array. Over a table, Index becomes a part of the key. Without one, the key
// is not unique, so an Aggregate has to follow.
type Unnest struct {
	Array     Expr        // reads a column
	Path      codecs.Path // of that column
	As        Column      // has the element
	Index     *Column     // has the position of the element, from 0; may be nil
	KeepEmpty bool        // a row without elements passes once, too
	// Checked refuses a field that the type of the elements lacks. Otherwise such a field is missing.
	Checked bool
	// Renumber is operators.UnnestConfig.Renumber. Stored state depends on it.
	Renumber bool
	// Condition filters the resulting rows; it has no tree if all pass.
	Condition Expr
}

// ElementIndex is the name of an Unnest.Index that is hidden.
const ElementIndex = "(index)"

func (Unnest) facts() Facts { return Facts{} }

func (u Unnest) derive(inputs []*Node) Properties {
	in := inputs[0]
	first := u.Path.Concat(codecs.NewPath(codecs.Step{IsIndex: true}))
	element := u.As.with(elementValues{&in.Properties, first, u.Checked})
	element.decoded = true
	whole := in.other
	whole.Kinds = expr.KindOther
	p := in.adding(element, Column{ID: newID(), Hidden: true, values: sameValues(whole), whole: true, exact: true})
	if u.Index != nil {
		p = p.indexed(*u.Index, u.KeepEmpty)
	}
	p.OneRow = false
	return p
}

// elementValues describes the elements of an array.
type elementValues struct {
	rows    *Properties
	first   codecs.Path // of the first element in these rows
	checked bool
}

// At implements values. Expressions accept any kinds for an element, see expr.Type.Kinds.
func (v elementValues) At(below codecs.Path) (expr.Type, error) {
	known, err := v.rows.Field(v.first.Concat(below))
	t := v.rows.other
	t.Of = known.Of
	if !v.checked {
		err = nil
	}
	return t.OrNull(), err
}
