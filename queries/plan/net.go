package plan

import (
	"leat/operators/netting"
	"leat/queries/spec"
)

// netNumber is the number of the netting operator in the logs of the state. It is above those of all other operators,
// and does not depend on them, because queries of release 0.3 have been stored without that operator.
const netNumber = 253

// buildNet adds the operator that keeps transient rows out of the results, if the query can have any.
func (o *outputRows) buildNet(b *building) {
	if !o.Spec.Tables() || emitsNetChanges(o.Spec) {
		return
	}
	names := b.stage.Sources[0].pathTexts()
	if o.join != nil {
		names = o.join.names()
	}
	b.add("net", "one change for each row",
		netting.New(netting.Config{Identity: o.identity, Names: names, OnlyAdds: b.Graph.OnlyAdds}))
	b.Graph.FixNumber(b.last, netNumber)
	b.Endless = append(b.Endless, b.last)
}

// emitsNetChanges reports whether a stage whose rows change emits them only when changes are due and all earlier
// operators are done, with one change for each row. Tables of topics, groups and "top" do. Joins and unions pass on
// each change as it comes, and the rows of a stream come whenever the watermark moves.
func emitsNetChanges(q *spec.Query) bool {
	switch source := &q.Sources[0]; {
	case !q.Tables():
		return q.Running() && q.Window.TTLMs == 0
	case q.Window != nil || q.Top != nil:
		return true
	case q.Join != nil || len(source.From) > 1 && !source.Rolling || source.Newest:
		return false
	case source.Rolling:
		return true
	case q.FiltersByTime(): // an updated row may be taken back before its new version is due
		return false
	default:
		return source.From == nil || emitsNetChanges(source.From[0])
	}
}
