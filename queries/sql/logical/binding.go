package logical

import "slices"

// BindingKind is the construct that a Binding describes. The values are stored.
type BindingKind string

// The kinds of bindings, and what Binding.Columns has for each.
const (
	BindsColumn    BindingKind = "column"     // the column that a name refers to
	BindsOutput    BindingKind = "output"     // nothing: a name in GROUP BY refers to an output
	BindsStar      BindingKind = "star"       // the expansion of *
	BindsJoin      BindingKind = "join"       // the left and the right column for each name of USING or NATURAL
	BindsAlias     BindingKind = "alias"      // the columns that the alias of a table renames
	BindsJoinAlias BindingKind = "join_alias" // the same for the alias of a join
)

// Binding records how a part of a view's SELECT was resolved when the view was created.
type Binding struct {
	Kind    BindingKind   `json:"kind"`
	At      int           `json:"at"` // a byte offset in the SELECT
	Columns []BoundColumn `json:"columns,omitempty"`
	Up      int           `json:"up,omitempty"` // the number of levels between a name and the FROM with its column
	// Fixed is the number of leading columns of a * whose positions matter. It exceeds len(Columns) if their count does.
	Fixed int `json:"fixed,omitempty"`
	// Aliases is the column list that renames the outputs of the SELECT with a *.
	Aliases []string `json:"aliases,omitempty"`
}

// BoundColumn identifies a column of a FROM clause.
type BoundColumn struct {
	Item int    `json:"item,omitempty"` // the index of its table, subquery or function
	Name string `json:"name"`
}

// SameColumns reports whether two bindings of the same construct agree. Their offsets may differ.
func (b Binding) SameColumns(other Binding) bool {
	return b.Kind == other.Kind && b.Up == other.Up && slices.Equal(b.Columns, other.Columns)
}
