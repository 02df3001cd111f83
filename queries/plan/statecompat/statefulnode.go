package statecompat

import (
	"regexp"
	"slices"

	"leat/queries/plan/relation"
)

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

// sumName matches the names that SQL gives to the columns with sums. They begin with the name of the function.
var sumName = regexp.MustCompile(`\b(numeric_)?sum(_\d+)*\b`)

// Accepts is like fits. With lower.Traits.StaticTypes, a sum may also have changed to the function for bigint.
func (n StatefulNode) Accepts(other StatefulNode, staticTypes bool) bool {
	sameName := func(a, b string) bool {
		return sumName.ReplaceAllString(a, "sum") == sumName.ReplaceAllString(b, "sum")
	}
	return n.fits(other) || staticTypes && n.sameStep(other) && slices.EqualFunc(n.Columns, other.Columns, sameName) &&
		slices.EqualFunc(n.Filters, other.Filters, sameName)
}

// sameStateLayout reports whether the operators of a plan can continue with the state of those of an old one.
func (p *Plan) sameStateLayout(old *Plan) bool {
	before, errBefore := old.StatefulNodes()
	after, errAfter := p.StatefulNodes()
	return errBefore == nil && errAfter == nil && slices.EqualFunc(after, before, StatefulNode.fits)
}
