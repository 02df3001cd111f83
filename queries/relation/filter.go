package relation

// Filter keeps the rows for which a condition holds.
type Filter struct {
	Condition Expr // without a tree, all rows pass
	// Early means that a later Filter tests the condition again, see PushFilters. This one then keeps the rows for which
	// the condition is null or fails, too.
	Early bool
}

func (Filter) facts() Facts { return Facts{} }

func (Filter) derive(inputs []*Node) Properties {
	p := inputs[0].Properties
	if p.Changes == Upsert { // the new version of a row may not pass
		p.Changes = Retract
	}
	return p
}

// TemporalFilter keeps the rows for which a condition with now() holds at present. Its output is a table, even if its
// input is a stream.
type TemporalFilter struct {
	Condition Expr
	// Leaves means that the condition may stop holding for a row as time passes.
	Leaves bool
	// Immutable means that rows of the input enter and leave, but are never updated.
	Immutable bool
}

// RowNumber is the hidden column that tells the rows of a stream apart after a TemporalFilter.
const RowNumber = "(number)"

func (TemporalFilter) facts() Facts { return Facts{Timed: true} }

func (f TemporalFilter) derive(inputs []*Node) Properties {
	p := inputs[0].Properties
	if p.IsTable() {
		// An updated row may be retracted before its new version is due.
		p.Consolidated = p.Consolidated && f.Immutable
	} else {
		number := NewHidden(RowNumber).with(sameValues(p.other))
		p = Properties{
			Columns: p.adding(number).Columns, Key: []Column{number}, Order: Unordered, Consolidated: true, context: p.context,
		}
	}
	if f.Leaves {
		p.Changes = Retract
	}
	return p
}
