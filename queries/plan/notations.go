package plan

import (
	"leat/codecs"
	"leat/codecs/temporal"
	"leat/operators/aggregates"
	"leat/operators/stages"
	"leat/queries/expr"
)

// Equal intervals form one group, whose row has one of them as its key. Over tables that is the least text among the
// rows that exist, so the key can change. Over streams, a row keeps the key with which it was first emitted.

// writtenKeys returns the aggregates that choose these keys.
func (g *groupedRows) writtenKeys(l layout) (specs []aggregates.Spec) {
	for i, k := range g.keys {
		if k.written != nil {
			s := (&expr.Aggregate{Fn: "min", Arg: l.expr(k.written)}).Spec()
			s.OfKey = i + 1
			specs = append(specs, s)
		}
	}
	return specs
}

// buildNotations adds the operator that remembers the emitted keys. It is also there if only final rows are emitted,
// because an edit may change that.
func (g *groupedRows) buildNotations(b *building) {
	c := stages.NotationsConfig{
		Compared: temporal.Type{Logical: codecs.LogicalInterval}.Key, Follows: b.stage.rows.OverTables(),
	}
	for i, k := range g.keys {
		c.Keys = append(c.Keys, i)
		if k.written != nil {
			c.Varying = append(c.Varying, i)
		}
	}
	if c.Varying == nil {
		return
	}
	if !g.Window.Running {
		c.Keys = append(c.Keys, len(g.keys)+len(g.aggregates)) // the start of the window
	}
	b.add("aggregate", "the notations of intervals", stages.NewNotations(c))
	if g.Window.Endless() {
		b.Endless = append(b.Endless, b.last)
	}
}
