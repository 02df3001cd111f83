package lower

import (
	"leat/codecs"
	"leat/queries/relation"
	"leat/queries/spec"
)

// values returns the rows of a source of constants. A member has the kinds of its values as its type, unless one of
// them is an array or an object.
func (b *binder) values(v *spec.Values) *relation.Node {
	op := relation.Values{Rows: v.Rows, Settings: b.Settings}
	for i, name := range v.Members {
		var kinds codecs.KindSet
		for _, row := range v.Rows {
			kinds |= codecs.Kinds(row[i].Kind)
		}
		t := codecs.UnknownType()
		if !kinds.Has(codecs.Array) && !kinds.Has(codecs.Object) {
			t = codecs.ScalarType(kinds)
		}
		op.Columns, op.Types = append(op.Columns, relation.NewColumn(name)), append(op.Types, t)
	}
	return relation.New(op)
}
