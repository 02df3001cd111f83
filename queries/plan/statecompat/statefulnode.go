package statecompat

import (
	"regexp"
	"slices"

	"leat/queries/plan/relation"
)

// StatefulNode describes a stateful operator. The catalogue stores a list of them with each query. The operator that
// consolidates results is not listed, because its state number is fixed.
type StatefulNode struct {
	// ID is the ID of the plan step that the operator belongs to. If a plan step has several stateful operators, the
	// later ones get the suffixes "#2", "#3" and so on.
	ID     string `json:"id"`
	Number int    `json:"number"` // the state number, which identifies the operator in the state log
	// Columns names the input columns that the operator's state depends on.
	Columns []string `json:"columns,omitempty"`
	// Filters are the conditions that have been pushed below a join. Rows that fail them are not in the join's state.
	Filters []string `json:"filters,omitempty"`
	// Join is the join type. It is set only for SQL queries, where the planner chooses the type. Release 0.5 did not
	// store it.
	Join relation.JoinType `json:"join,omitempty"`
	// OnArrival is set for a join that emits matches as soon as rows arrive. Such a join has a different state format.
	OnArrival bool `json:"on_arrival,omitempty"`
}

// fits reports whether operator n can continue with the state that operator other has stored.
func (n StatefulNode) fits(other StatefulNode) bool {
	return n.sameStep(other) && slices.Equal(n.Columns, other.Columns) && slices.Equal(n.Filters, other.Filters)
}

// sameStep is like fits, but ignores the columns and the filters.
func (n StatefulNode) sameStep(other StatefulNode) bool {
	return n.ID == other.ID && n.OnArrival == other.OnArrival && (n.Join == other.Join || n.Join == "" || other.Join == "")
}

// sumName matches the names that SQL generates for sum columns. They begin with the name of the function.
var sumName = regexp.MustCompile(`\b(numeric_)?sum(_\d+)*\b`)

// Accepts reports whether operator n can continue with the state that operator other has stored. staticTypes is true if
// column types select the aggregate functions (lower.Traits.StaticTypes). The two operators may then differ in whether
// a sum is over integer or over bigint.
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
