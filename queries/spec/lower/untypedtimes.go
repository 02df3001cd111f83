package lower

import (
	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/relation"
)

// noteTimes sets Query.ByValue if the results of an expression, which may be nil, depend on the types of its times.
func (b *binder) noteTimes(e *expr.Expr) {
	if b.stage.ByValue == "" && e.NeedsTimeTypes() {
		b.stage.ByValue = e.String()
	}
}

// noteUnitedTimes is noteTimes for the members of a union, which get a common type.
func (b *binder) noteUnitedTimes(union *relation.Node) {
	if len(union.Inputs) < 2 || b.Catalog == nil {
		return
	}
	for _, member := range union.Inputs[0].RowType().Fields {
		origins, _ := union.Origins(codecs.MemberPath(member.Name)) // whoever reads the member reports a problem
		for _, o := range origins {
			b.noteTimes(o.Value.Tree)
		}
	}
}
