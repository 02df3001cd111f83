package relation

// Filter keeps the rows for which a condition holds.
type Filter struct{}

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
	// Leaves means that the condition may stop holding for a row as time passes.
	Leaves bool
	// Immutable means that rows of the input enter and leave, but are never updated.
	Immutable bool
}

// RowNumber is the hidden column that tells the rows of a stream apart after a TemporalFilter.
const RowNumber = "(number)"

func (f TemporalFilter) derive(inputs []*Node) Properties {
	p := inputs[0].Properties
	if p.IsTable() {
		// An updated row may be retracted before its new version is due.
		p.Consolidated = p.Consolidated && f.Immutable
	} else {
		number := NewHidden(RowNumber)
		p = Properties{Columns: p.adding(number).Columns, Key: []Column{number}, Order: Unordered, Consolidated: true}
	}
	if f.Leaves {
		p.Changes = Retract
	}
	return p
}

// Distinct drops the rows of a stream that repeat an earlier one.
type Distinct struct{}

func (Distinct) derive(inputs []*Node) Properties {
	p := inputs[0].Properties
	p.Order = p.Order.released()
	return p
}
