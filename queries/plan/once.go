package plan

import (
	"slices"

	"leat/dataflow"
	"leat/operators"
	"leat/operators/consolidation"
	"leat/queries/relation"
	"leat/queries/spec"
)

// Once returns a copy of the plan that reads up to the current ends of its topics, and computes only the final rows of
// each step. So a row that a continuous query would retract later cannot become a dead letter. The copy cannot save its
// state, and is meant for engine.RunScratch. It has no memory limit of its own.
func (p *Plan) Once() *Plan {
	once := *p
	once.once, once.Changes, once.PairsOnArrival, once.MaxStateBytes = true, false, false, 0
	once.Sources = slices.Clone(p.Sources)
	for i := range once.Sources {
		once.Sources[i].UntilEnd = true
	}
	return &once
}

// endlessDelayMs is the whole range of event times.
const endlessDelayMs = 2 * dataflow.MaxEventTime

// OverAllRecords is like Once, but the plan starts at the first records, and no row is late whatever their order. So
// windows and joins keep their state until the input ends, unless they use the append time.
func (p *Plan) OverAllRecords() *Plan {
	all := p.Once()
	all.MaxDiskBytes = 0
	for i := range all.Sources {
		s := &all.Sources[i]
		s.Start = spec.Start{Kind: spec.StartEarliest}
		s.MaxDelay, s.LiveFrom, s.IdleTimeout, s.IdleAdvance = 0, 0, 0, false
		if !s.isInOrder() {
			s.MaxOutOfOrderness = endlessDelayMs
		}
	}
	return all
}

// isInOrder reports whether the offsets of the source's records give their order.
func (s *Source) isInOrder() bool {
	return s.Table || s.Writer == nil && s.EventTime == operators.AppendTime
}

// IsOnce reports whether the plan is a result of Once.
func (p *Plan) IsOnce() bool { return p.once }

// maxPruned is the largest limit or offset of a top-N for which a one-time plan discards the rows beyond the limit.
const maxPruned = 100_000

// emitsKeysOnce reports whether the aggregation or top-N of the current stage emits at most one row per key. That is
// not so for groups with a TTL, which can expire and start again.
func (b *builder) emitsKeysOnce() bool {
	groups, n := relation.Find[relation.Aggregate](b.stage.rows)
	return b.plan.once && (n == nil || groups.Window.TTLMs == 0)
}

// replacesOnce reports whether a one-time plan passes groups on as a table although they can expire and start again. If
// the restarted group fails "having", the earlier row has to be withdrawn. This does not apply to groups that go
// straight to the results: there each one emits its own final row.
func (b *builder) replacesOnce() bool {
	passedOn := !b.stage.Final || b.stage.ranked != nil
	return b.plan.once && !b.emitsKeysOnce() && b.stage.rows.IsTable() && passedOn
}

// fitsOneWindow reports whether running groups can be computed as a single window over all rows. That is faster,
// because a window does not encode its groups for a store, and frees them all at once.
func (g *groupStep) fitsOneWindow(b *builder) bool {
	return b.plan.once && g.Window.Endless() && b.laneCount > 0 && !b.stage.rows.OverTables()
}

// holdUntilEnd adds, in a one-time plan, an operator that emits only the rows that were never retracted. columns must
// include the key.
func (b *builder) holdUntilEnd(columns []int, names []string) {
	if b.plan.once {
		c := consolidation.Config{Identity: columns, Names: names, OnlyAdds: func() bool { return false }}
		b.add("net", "the last row of each key", consolidation.New(c))
		b.Endless = append(b.Endless, b.last)
	}
}
