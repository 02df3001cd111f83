package lower

// Traits are the facts about a whole query that the nodes of its tree do not show, because they depend on how the tree
// was made. Code that needs one of them asks for it here, and not for the language of the query. The zero value
// describes a spec whose steps are lowered as they are written.
type Traits struct {
	// Optimized means that a planner has chosen the nodes. It has pushed the filters down already. It also chooses the
	// types of the joins, and may put further stages after one with windows.
	Optimized bool
	// StaticTypes means that the types of the columns select the casts, the aggregates and the types of the results. So
	// the same text may get other operators when a column gets a wider type.
	StaticTypes bool
	// ReadAfterWrite means that clients typically select the results right after they have written to the sources. On
	// another node, such a read waits for the next checkpoint.
	ReadAfterWrite bool
}

// statementTraits returns the traits of a query in SQL.
func statementTraits() Traits {
	return Traits{Optimized: true, StaticTypes: true, ReadAfterWrite: true}
}
