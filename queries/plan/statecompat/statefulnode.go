package statecompat

import (
	"regexp"
	"slices"

	"leat/queries/plan/relation"
)

// StatefulNode describes a stateful operator. The catalogue stores a list of them with each query. The operator that
// consolidates results is not listed, because its state number is fixed.
type StatefulNode struct {
	// ID is the ID of the operator's step. Further operators of the same step get the suffixes "#2", "#3" and so on.
	ID     string `json:"id"`
	Number int    `json:"number"` // identifies it in the state log
	// Columns names the input columns that its state depends on.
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

// sameStep is like fits, but ignores the columns and the filters.
func (n StatefulNode) sameStep(other StatefulNode) bool {
	return n.ID == other.ID && n.OnArrival == other.OnArrival && (n.Join == other.Join || n.Join == "" || other.Join == "")
}

// sumName matches the names that SQL generates for sum columns. They begin with the name of the function.
var sumName = regexp.MustCompile(`\b(numeric_)?sum(_\d+)*\b`)

// Accepts reports whether an operator can continue with the state of other. With staticTypes (see lower.Traits), the
// two may also differ in whether a sum uses the function for integer or that for bigint.
func (n StatefulNode) Accepts(other StatefulNode, staticTypes bool) bool {
	sameName := func(a, b string) bool {
		return sumName.ReplaceAllString(a, "sum") == sumName.ReplaceAllString(b, "sum")
	}
	return n.fits(other) || staticTypes && n.sameStep(other) && slices.EqualFunc(n.Columns, other.Columns, sameName) &&
		slices.EqualFunc(n.Filters, other.Filters, sameName)
}

// sameStateLayout reports whether each stateful operator of p can continue with the state of its counterpart in old.
func (p *Plan) sameStateLayout(old *Plan) bool {
	before, errBefore := old.StatefulNodes()
	after, errAfter := p.StatefulNodes()
	return errBefore == nil && errAfter == nil && slices.EqualFunc(after, before, StatefulNode.fits)
}
