package plan

import "leat/operators/consolidation"

// consolidatorNumber is the number of the consolidation operator in the logs of the state. It is above those of all
// other operators, and does not depend on them, because queries of release 0.3 have been stored without that operator.
const consolidatorNumber = 253

// buildConsolidator adds the operator that keeps transient rows out of the results, if the query can have any.
func (o *outputRows) buildConsolidator(b *building) {
	if !o.rows.OverTables() || o.rows.Consolidated {
		return
	}
	names := b.stage.Sources[0].pathTexts()
	if o.join != nil {
		names = o.ungroupedColumns()
	} else if from := o.sources[0]; from.queuedColumns() != nil {
		names = from.shape(b, -1, nil).Names
	}
	c := consolidation.Config{Identity: b.layout.all(o.key), Names: names, OnlyAdds: b.Graph.OnlyAdds}
	b.add("net", "one change for each row", consolidation.New(c))
	b.Graph.FixNumber(b.last, consolidatorNumber)
	b.Endless = append(b.Endless, b.last)
}
