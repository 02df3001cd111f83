package plan

import (
	"slices"

	"leat/dataflow"
	"leat/operators"
	"leat/operators/consolidation"
	"leat/queries/plan/relation"
	"leat/queries/spec"
)

// Once returns a copy of the plan that reads what its topics have, and computes only the final rows of each step. So a
// row that a continuous query would retract later cannot become a dead letter. The state of such a plan cannot be
// saved, so it is for engine.RunScratch. It has no limit of its own on its memory.
func (p *Plan) Once() *Plan {
	once := *p
	once.once, once.Changes, once.PairsOnArrival, once.MaxStateBytes = true, false, false, 0
	once.Sources = slices.Clone(p.Sources)
	for i := range once.Sources {
		once.Sources[i].UntilEnd = true
	}
	return &once
}

// OverAllRecords is like Once, but the plan starts at the first records, and no row is late whatever their order. So
// windows and joins keep their state until the input ends, unless they go by the append time.
func (p *Plan) OverAllRecords() *Plan {
	all := p.Once()
	all.MaxDiskBytes = 0
	for i := range all.Sources {
		s := &all.Sources[i]
		s.Start = spec.Start{Kind: spec.StartEarliest}
		s.MaxDelay, s.IdleTimeout, s.IdleAdvance = 0, 0, false
		if ordered := s.Table || s.Writer == nil && s.EventTime == operators.AppendTime; !ordered {
			s.MaxOutOfOrderness = 2 * dataflow.MaxEventTime // the whole range of event times
		}
	}
	return all
}

// IsOnce reports whether the plan is a result of Once.
func (p *Plan) IsOnce() bool { return p.once }

// maxPruned is the largest number of first rows for which a plan that runs once does not store the others.
const maxPruned = 100_000

// emitsKeysOnce reports whether the groups or the top of the current stage emit at most one row for each key. A group
// with a time to live may begin again.
func (b *builder) emitsKeysOnce() bool {
	groups, n := relation.Find[relation.Aggregate](b.stage.rows)
	return b.plan.once && (n == nil || groups.Window.TTLMs == 0)
}

// replacesOnce reports whether a plan that runs once passes the groups of the current stage on as a table, although a
// group may begin again. Its later row then has to withdraw the earlier one if it fails "having". Groups that go
// straight to the results are not replaced: each gets its final row.
func (b *builder) replacesOnce() bool {
	passedOn := !b.stage.Final || b.stage.ranked != nil
	return b.plan.once && !b.emitsKeysOnce() && b.stage.rows.IsTable() && passedOn
}

// fitsOneWindow reports whether running groups can be computed as those of a window that has all rows. That is faster,
// because the groups of a window are not encoded for a store, and are dropped together.
func (g *groupStep) fitsOneWindow(b *builder) bool {
	return b.plan.once && g.Window.Endless() && b.laneCount > 0 && !b.stage.rows.OverTables()
}

// holdUntilEnd adds an operator that passes on only the rows that are not retracted, if the plan runs once. The columns
// have to include the key.
func (b *builder) holdUntilEnd(columns []int, names []string) {
	if b.plan.once {
		c := consolidation.Config{Identity: columns, Names: names, OnlyAdds: func() bool { return false }}
		b.add("net", "the last row of each key", consolidation.New(c))
		b.Endless = append(b.Endless, b.last)
	}
}
