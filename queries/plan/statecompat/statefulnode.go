package statecompat

import (
	"regexp"
	"slices"

	"leat/queries/relation"
)

// StatefulNode describes a stateful operator. A query's catalogue entry lists these nodes, so that each operator keeps
// the Number under which its state is stored. The operator that consolidates results is not listed, because it always
// has the same number.
type StatefulNode struct {
	// ID is the ID of the plan step that the operator belongs to. If a plan step has several stateful operators, the
	// later ones get the suffixes "#2", "#3" and so on.
	ID     string `json:"id"`
	Number int    `json:"number"` // identifies the operator's records in the query's state log
	// Columns names the input columns that the operator's state depends on.
	Columns []string `json:"columns,omitempty"`
	// Filters are the conditions that have been pushed below a join. Rows that fail them are not in the join's state.
	Filters []string `json:"filters,omitempty"`
	// Join is the join type. It is set only for SQL queries, where the planner chooses the type. Old lists lack it.
	Join relation.JoinType `json:"join,omitempty"`
	// OnArrival is set for a join that emits matches as soon as rows arrive. Such a join has a different state format.
	OnArrival bool `json:"on_arrival,omitempty"`
	// Format numbers the form in which the operator stores its state. Old lists lack it, and fit any form.
	Format int `json:"format,omitempty"`
}

// The values of StatefulNode.Format. An operator that can no longer continue its earlier state gets a new one.
const (
	FirstFormat = 1
	MarkedRows  = 2 // a join of streams that counts its rows without a partner
)

// fits reports whether operator n can continue with the state that oldNode has stored.
func (n StatefulNode) fits(oldNode StatefulNode) bool {
	return n.sameStep(oldNode) && slices.Equal(n.Columns, oldNode.Columns) && slices.Equal(n.Filters, oldNode.Filters)
}

// sameStep reports whether both operators belong to the same plan step, have the same format and, if they are joins,
// are the same kind of join.
func (n StatefulNode) sameStep(other StatefulNode) bool {
	return n.ID == other.ID && n.OnArrival == other.OnArrival && agree(n.Join, other.Join) &&
		agree(n.Format, other.Format)
}

// agree reports whether two values are equal, or one is unknown.
func agree[T comparable](a, b T) bool {
	var unknown T
	return a == b || a == unknown || b == unknown
}

// sumName matches the names that SQL generates for sum columns. They begin with the name of the function.
var sumName = regexp.MustCompile(`\b(numeric_)?sum(_\d+)*\b`)

// sameName reports whether two names differ at most in the kinds of sums.
func sameName(a, b string) bool {
	return sumName.ReplaceAllString(a, "sum") == sumName.ReplaceAllString(b, "sum")
}

// Accepts reports whether operator n can continue with the state that oldNode has stored. staticTypes is true if
// the planner chooses aggregate functions by column type, as it does for SQL. In that case, a sum over integer and a
// sum over bigint count as the same.
func (n StatefulNode) Accepts(oldNode StatefulNode, staticTypes bool) bool {
	return n.fits(oldNode) || staticTypes && n.sameStep(oldNode) &&
		slices.EqualFunc(n.Columns, oldNode.Columns, sameName) &&
		slices.EqualFunc(n.Filters, oldNode.Filters, sameName)
}

// sameStateLayout reports whether each stateful operator of p can continue with the state of its counterpart in old.
func (p *Plan) sameStateLayout(old *Plan) bool {
	before, errBefore := old.StatefulNodes()
	after, errAfter := p.StatefulNodes()
	return errBefore == nil && errAfter == nil && slices.EqualFunc(after, before, StatefulNode.fits)
}
