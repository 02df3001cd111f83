package relation

import "slices"

// Span says which rows with the same keys form a group.
type Span uint8

// The spans of groups.
const (
	Endless      Span = iota // all of them
	Expiring                 // all of them, until there has been none for some time
	FixedWindows             // those in a tumbling or hopping window
	Sessions                 // those that are close in time; a late row may merge two sessions
)

// Aggregate makes one row of each group.
type Aggregate struct {
	Keys, Values []Column
	Span         Span
	Start, End   Column // of the window; unused for Endless and Expiring
	// Early emits a row whenever its group changes, and not only when it is final. Groups over tables always do that.
	Early bool
}

func (a Aggregate) derive(inputs []*Node) Properties {
	in := inputs[0]
	p := Properties{
		Columns: slices.Concat(a.Keys, a.Values), Key: a.Keys, Grouped: true, Windowed: a.Span >= FixedWindows,
		Order: in.Order.released(), Consolidated: in.OverTables() || a.Span == Endless,
	}
	if p.NullableKey = !p.Windowed; p.Windowed {
		p.Columns, p.Key = append(p.Columns, a.Start, a.End), append(slices.Clip(a.Keys), a.Start)
	}
	switch {
	case in.OverTables(), a.Early && a.Span == Sessions:
		p.Changes = Retract
	case a.Early:
		p.Changes = Upsert
	}
	p.OneRow = len(a.Keys) == 0 && (!p.Windowed || !p.IsTable())
	return p
}
