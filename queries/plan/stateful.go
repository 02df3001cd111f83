package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"leat/dataflow"
	"leat/internal/fault"
	"leat/internal/howto"
	"leat/queries/expr"
	"leat/queries/plan/statecompat"
	"leat/queries/spec"
)

// A new query stores the list of its stateful operators. Later plans of the query find each operator's state by its ID,
// wherever the operator is in the graph. So a release may add, remove and move stateless operators. If a release
// changes the rows that an operator stores, the list shows which columns the existing state has.

// statefulNode describes the stateful operators that a step may have. It leaves Number unset.
func (s *stage) statefulNode(of step) statecompat.StatefulNode {
	n := statecompat.StatefulNode{ID: s.nodesOf(of)[0].ID, Format: statecompat.FirstFormat}
	switch of := of.(type) {
	case *sourceStep:
		n.Columns = byPosition(of.layout, 0, of.decodedColumns())
		n.Columns = append(n.Columns, of.queuedColumns()...)
	case *joinStep:
		n.Columns, n.Filters, n.OnArrival = s.firstColumns(), s.pushedFilters(of), of.onArrival
		if !s.names.Choices.OrderedJoins && !s.rows.OverTables() {
			n.Format = statecompat.MarkedRows
		}
	case *overStep:
		n.Columns = s.ungroupedColumns()[:len(of.inputNames(s))+len(of.calls)]
	case *groupStep:
		n.Columns = s.firstGroupedNames()
	case *patternStep:
		n.Columns = of.identity()
	case *stageOutput:
		n.ID, n.Columns = s.id(stepRows), of.storedNames()
		if of.row != nil {
			n.Columns = of.row.FirstPassed
		}
	case *topStep:
		n.Columns = s.ungroupedColumns()
		if s.rows.Grouped {
			n.Columns = s.firstGroupedNames()
		} else if s.rows.RanksStream() {
			n.Columns = s.storedColumns() // stageOutput.storedNames and package statecompat check the other columns
		}
	default:
		n.Columns = s.firstColumns()
	}
	return n
}

// firstColumns returns what ungroupedColumns did before any edit gave the rows other columns.
func (s *stage) firstColumns() []string {
	p := s.names.Places.of(s)
	if row := cmp.Or(p.Join, p.Input); row != nil {
		return row.First
	}
	return s.ungroupedColumns()
}

// firstGroupedNames is the same for groupedNames.
func (s *stage) firstGroupedNames() []string {
	if p := s.places(); p != nil {
		return p.Columns
	}
	return s.groupedNames()
}

// recordStatefulNodes records the stateful operators that the step just built has added to the graph.
func (b *builder) recordStatefulNodes(of step) {
	if b.plan.once {
		return
	}
	added := len(b.Graph.StateNumbers()) - len(b.stateful)
	for i := range added {
		n := b.stage.statefulNode(of)
		if j, is := of.(*joinStep); is && b.plan.Optimized {
			n.Join = j.Type
		}
		if i > 0 {
			n.ID += fmt.Sprint("#", i+1)
		}
		b.stateful = append(b.stateful, n)
	}
}

// numberState assigns state numbers to the stateful operators. If the query has a stored list, it uses those numbers.
func (p *Plan) numberState(g *dataflow.Graph, nodes []statecompat.StatefulNode) error {
	numbers, stored := g.StateNumbers(), p.stored
	if edited := p.last().names.StateNumbers; stored == nil && edited != nil {
		if len(edited) != len(nodes) {
			return fmt.Errorf("the saved state has %d operators, but the plan has %d", len(edited), len(nodes))
		}
		copy(numbers, edited)
	}
	if stored != nil && len(stored) != len(nodes) {
		return fmt.Errorf("the saved state has %d operators, but the plan has %d", len(stored), len(nodes))
	}
	for i := range nodes {
		fits := func(other statecompat.StatefulNode) bool { return nodes[i].Accepts(other, p.StaticTypes) }
		if at := slices.IndexFunc(stored, fits); at >= 0 {
			numbers[i] = stored[at].Number
		} else if stored != nil {
			return fmt.Errorf("the saved state has no step like %q, with the columns %q", nodes[i].ID, nodes[i].Columns)
		}
		nodes[i].Number = numbers[i]
	}
	return g.NumberState(numbers)
}

// Misfit returns the error for a query whose stored state does not fit the plan. cause describes the mismatch.
func (p *Plan) Misfit(cause error) error {
	inSQL := ""
	if p.Subject().IsSQL { // replacing the view with the same statement would not recompute it
		inSQL = ", and so does dropping the view and creating it again"
	}
	return fault.New(fault.Conflict, "state_incompatible", `query %q cannot continue, because its stored state does `+
		`not match its plan (%w): %s computes the state again from the sources%s`, p.Name, cause,
		howto.ReplaceQuery.For(p.Name), inSQL)
}

// statefulNodes builds the plan, and returns its stateful operators in graph order.
func (p *Plan) statefulNodes() ([]statecompat.StatefulNode, error) {
	built, err := p.Build(slices.Repeat([]Partitions{{Count: 1, Began: 1}}, len(p.Sources)), nil, nil)
	return built.stateful, err
}

// StatefulNodes returns the list that a new version of a query stores, see Names.StatefulNodes.
func (p *Plan) StatefulNodes() []statecompat.StatefulNode {
	nodes, _ := p.statefulNodes() // a plan that cannot be built fails when it runs
	return nodes
}

// StateSpan returns how far event time must advance past a record of a source until the state no longer depends on it.
// bounded is false if the state may depend on it for ever, which only joins of streams rule out.
func (p *Plan) StateSpan(of *Source) (spanMs int64, bounded bool) {
	mayKeepRows := func(n statecompat.StatefulNode) bool { return !strings.HasPrefix(n.ID, "join") }
	_, spanMs = p.Waits()
	return spanMs, !of.Table && !of.Static && !slices.ContainsFunc(p.StatefulNodes(), mayKeepRows)
}

// checkSize returns a problem if the query has too many stateful operators.
func (p *Plan) checkSize() spec.Problems {
	if !p.HasStages() {
		return nil
	}
	nodes, _ := p.statefulNodes() // a plan that cannot be built fails when it runs
	if len(nodes) <= dataflow.MaxStateful {
		return nil
	}
	q := p.query
	r := q.Reporter()
	remedy := `move some stages to a separate query, and read it with {"query": NAME}`
	if p.Subject().IsSQL {
		remedy = "move a part of the statement to a separate materialized view, and select from it"
	}
	r.Invalid(cmp.Or(q.At.Member("with"), q.At), "the query has %d tables, joins and other steps with state, more than "+
		"%d: %s", len(nodes), dataflow.MaxStateful, remedy)
	return r.Problems()
}

// keepIntegerSums keeps the state of sums usable after a column has been widened from integer to bigint. The two types
// use different sum functions with different state, so the query keeps the function that it began with. That function
// is exact, and fails if the total does not fit in 64 bits. p.stored must be set.
func (p *Plan) keepIntegerSums() {
	p.eachAggregate(func(s *stage, of step, column string, a *expr.Aggregate) {
		if !isWidenedSum(a) {
			return
		}
		if g, is := of.(*groupStep); is && s.places() != nil {
			i := slices.Index(g.names, column) - len(g.keys)
			if s.places().Function(i) == "sum" {
				a.Fn = "sum"
			}
			return
		}
		n := s.statefulNode(of)
		accepts := func(stored statecompat.StatefulNode) bool { return n.Accepts(stored, p.StaticTypes) }
		at := slices.IndexFunc(p.stored, accepts)
		i := slices.Index(n.Columns, column)
		if at >= 0 && i >= 0 && strings.Contains(column, a.Fn) && !strings.Contains(p.stored[at].Columns[i], a.Fn) {
			a.Fn = "sum"
		}
	})
}

// eachAggregate calls visit for the aggregates of all groups and window functions, with the names of their columns.
func (p *Plan) eachAggregate(visit func(s *stage, of step, column string, a *expr.Aggregate)) {
	for _, s := range p.stages {
		if g := s.groups; g != nil {
			for i := range g.aggregates {
				visit(s, g, g.aggregates[i].Name, &g.aggregates[i])
			}
		}
		for _, o := range s.overs {
			for i := range o.calls {
				visit(s, o, "over "+o.calls[i].Name, &o.calls[i].Aggregate)
			}
		}
	}
}
