package plan

import (
	"cmp"
	"fmt"
	"slices"

	"leat/dataflow"
	"leat/internal/fault"
	"leat/internal/howto"
	"leat/queries/plan/relation"
	"leat/queries/spec"
)

// A new query stores the list of its operators with state. Each later plan of the query finds the state of an operator
// by its ID, wherever the operator is in the graph. So a release may add, remove and move operators without state. If
// it changes the rows that an operator stores, the list shows what the state has.

// StatefulNode describes an operator with state. The catalogue stores it. The consolidation of results is not listed,
// because it has a fixed number, see consolidatorNumber.
type StatefulNode struct {
	// ID is that of its step. The further operators of a step have "#2", "#3" and so on after it.
	ID     string `json:"id"`
	Number int    `json:"number"` // in the logs of the state
	// Columns are the names of the columns of the rows that it gets, as far as its state depends on them.
	Columns []string `json:"columns,omitempty"`
	// Filters are the conditions that have been pushed below a join. Its state lacks the rows that fail them.
	Filters []string `json:"filters,omitempty"`
	// Join is the type of a join in SQL, where the planner chooses it. Release 0.5 did not store it.
	Join relation.JoinType `json:"join,omitempty"`
	// OnArrival is set for a join that pairs its rows on arrival, and so stores them differently.
	OnArrival bool `json:"on_arrival,omitempty"`
}

// fits reports whether an operator can continue with the state of another one.
func (n StatefulNode) fits(other StatefulNode) bool {
	return n.sameStep(other) && slices.Equal(n.Columns, other.Columns) && slices.Equal(n.Filters, other.Filters)
}

// sameStep is like fits, and ignores the columns and the filters.
func (n StatefulNode) sameStep(other StatefulNode) bool {
	return n.ID == other.ID && n.OnArrival == other.OnArrival && (n.Join == other.Join || n.Join == "" || other.Join == "")
}

// statefulNode describes the operators with state that a step may have, except for their numbers.
func (s *stage) statefulNode(of step) StatefulNode {
	n := StatefulNode{ID: s.nodesOf(of)[0].ID}
	switch of := of.(type) {
	case *source:
		n.Columns = arranged(of.layout, 0, of.decodedColumns())
		n.Columns = append(n.Columns, of.queuedColumns()...)
	case *joinStep:
		n.Columns, n.Filters, n.OnArrival = s.stored(), s.pushedBelow(of), of.onArrival
	case *overRows:
		n.Columns = s.ungroupedColumns()[:len(of.inputNames(s))+len(of.calls)]
	case *groupedRows:
		n.Columns = s.groupedNames()
	case *stageOutput:
		n.ID, n.Columns = s.id(stepRows), of.storedNames()
	case *rankedRows:
		n.Columns = s.ungroupedColumns()
		if s.rows.Grouped {
			n.Columns = s.groupedNames()
		} else if s.rows.RanksStream() {
			n.Columns = s.stored() // see stageOutput.storedNames and computesAlike for the others
		}
	default:
		n.Columns = s.ungroupedColumns()
	}
	return n
}

// noteState lists the operators with state that the last step has added to the graph.
func (b *building) noteState(of step) {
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

// numberState gives the operators with state their numbers: those in the stored list, if the query has one.
func (p *Plan) numberState(g *dataflow.Graph, nodes []StatefulNode) error {
	numbers, stored := g.StateNumbers(), p.stored
	if stored != nil && len(stored) != len(nodes) {
		return fmt.Errorf("the state is that of %d operators, and the plan has %d", len(stored), len(nodes))
	}
	for i := range nodes {
		fits := func(other StatefulNode) bool { return p.fitsState(nodes[i], other) }
		if at := slices.IndexFunc(stored, fits); at >= 0 {
			numbers[i] = stored[at].Number
		} else if stored != nil {
			return fmt.Errorf("the state has no step like %q, with the columns %q", nodes[i].ID, nodes[i].Columns)
		}
		nodes[i].Number = numbers[i]
	}
	return g.NumberState(numbers)
}

// Misfit returns the error for a query whose stored state does not fit the plan. cause says what the state has.
func (p *Plan) Misfit(cause error) error {
	inSQL := ""
	if p.Subject().IsSQL { // replacing the view with the same statement would compute nothing
		inSQL = ", and so does dropping the view and creating it again"
	}
	return fault.New(fault.Conflict, "state_incompatible", `query %q cannot continue, because its stored state does not `+
		`fit its plan (%w): %s computes the state again from the sources%s`, p.Name, cause,
		howto.RebuildQuery.For(p.Name), inSQL)
}

// statefulNodes returns the operators with state, in the order of the graph.
func (p *Plan) statefulNodes() ([]StatefulNode, error) {
	built, err := p.Build(slices.Repeat([]Partitions{{Count: 1, Began: 1}}, len(p.Sources)), nil)
	return built.stateful, err
}

// StatefulNodes returns the list that a new version of a query stores, see Names.StatefulNodes. It is nil with Keys04,
// because such a version numbers its operators by their places.
func (p *Plan) StatefulNodes() []StatefulNode {
	if !p.ExactKeys {
		return nil
	}
	nodes, _ := p.statefulNodes() // a plan that cannot be built fails when it runs
	return nodes
}

// StateNumbers returns the numbers that the operators with state have in the state log.
func (p *Plan) StateNumbers() (numbers []int, _ error) {
	nodes, err := p.statefulNodes()
	for _, n := range nodes {
		numbers = append(numbers, n.Number)
	}
	return numbers, err
}

// storesAlike reports whether the operators of a plan can continue with the state of those of an old one.
func (p *Plan) storesAlike(old *Plan) bool {
	before, errBefore := old.statefulNodes()
	after, errAfter := p.statefulNodes()
	return errBefore == nil && errAfter == nil && slices.EqualFunc(after, before, StatefulNode.fits)
}

// maxStateful is the maximum number of operators with state. Each has a number of one byte in the logs of the state.
const maxStateful = 250

// checkSize returns a problem if the query has too many operators with state.
func (p *Plan) checkSize() spec.Problems {
	if !p.HasStages() {
		return nil
	}
	nodes, _ := p.statefulNodes() // a plan that cannot be built fails when it runs
	if len(nodes) <= maxStateful {
		return nil
	}
	q := p.query
	r := q.Reporter()
	remedy := `make some stages a query of their own, and read that with {"query": NAME}`
	if p.Subject().IsSQL {
		remedy = "make a part of the statement a materialized view of its own, and select from that"
	}
	r.Invalid(cmp.Or(q.At.Member("with"), q.At), "the query has %d tables, joins and other steps with state, more than "+
		"%d: %s", len(nodes), maxStateful, remedy)
	return r.Problems()
}
