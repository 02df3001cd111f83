package plan

import "leat/operators/netting"

// netNumber is the number of the netting operator in the logs of the state. It is above those of all other operators,
// and does not depend on them, because queries of release 0.3 have been stored without that operator.
const netNumber = 253

// buildNet adds the operator that keeps transient rows out of the results, if the query can have any.
func (o *outputRows) buildNet(b *building) {
	if !o.Spec.Rows.OverTables() || o.Spec.Rows.Consolidated {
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
