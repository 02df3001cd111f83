package store

import (
	"cmp"

	"leat/log/bus"
)

// A caller that learns only later whether a point is a state of the database moves the cut in steps, and goes on adding
// changes in between: it notes each such point, proposes the newest one when it begins to check it, and approves the
// proposal when the check has passed. A step that is left out is included in the next one of its kind.

// draft has changes of the cut that are not stored yet.
type draft struct {
	parts    []draftPart    // by the number of a table
	tables   []*TableWriter // those whose parts are set
	clockMs  int64
	position uint64
}

type draftPart struct {
	bus.TopicCut
	isSet bool
}

func newDraft(tables int) draft { return draft{parts: make([]draftPart, tables)} }

func (d *draft) set(t *TableWriter, at bus.TopicCut) {
	if !d.parts[t.number].isSet {
		d.tables = append(d.tables, t)
	}
	d.parts[t.number] = draftPart{at, true}
}

// drain passes the parts to a function, and removes them.
func (d *draft) drain(to func(*TableWriter, bus.TopicCut)) {
	for _, t := range d.tables {
		to(t, d.parts[t.number].TopicCut)
		d.parts[t.number] = draftPart{}
	}
	d.tables = d.tables[:0]
}

// NoteCut notes the ends of the tables in state Following as a possible cut. clockMs and position are those of
// bus.Cut, or 0 to keep them.
func (w *Writer) NoteCut(clockMs int64, position uint64) {
	for _, t := range w.uncommitted {
		t.uncommitted = false
		w.noted.set(t, bus.TopicCut{
			End: t.next, Whole: t.belongsToCut(), PendingColumns: t.table.PendingColumns, SchemaVersion: t.table.SchemaVersion,
		})
	}
	w.uncommitted, w.noted.clockMs = w.uncommitted[:0], max(w.noted.clockMs, clockMs)
	w.noted.position = cmp.Or(position, w.noted.position)
}

// ProposeCut sets the cut aside that was noted last. It replaces an earlier proposal.
func (w *Writer) ProposeCut() {
	w.noted.drain(w.proposed.set)
	w.proposed.clockMs, w.proposed.position = w.noted.clockMs, w.noted.position
}

// ApproveCut lets the next mark move the cut to the proposal. Tables that have left the cut since then stay out of it.
func (w *Writer) ApproveCut() {
	w.proposed.drain(w.approved.set)
	w.approved.clockMs, w.approved.position = w.proposed.clockMs, w.proposed.position
}

// Withhold keeps a table out of the cut although it is in state Following, from the next mark on. When that ends, the
// table joins the next cut that is noted.
func (t *TableWriter) Withhold(withheld bool) {
	if t.w.withheld[t.number] != withheld {
		t.w.withheld[t.number] = withheld
		t.noteLeaving()
		t.touch()
	}
}

func (t *TableWriter) belongsToCut() bool {
	return t.table.State == Following && !t.w.withheld[t.number]
}

// moveCut applies what has been approved, and the descriptions of the touched tables. The caller holds w.mu.
func (w *Writer) moveCut() {
	w.approved.drain(w.setCut)
	w.cut.ClockMs = max(w.cut.ClockMs, w.approved.clockMs)
	w.cut.Position = cmp.Or(w.approved.position, w.cut.Position)
	for _, t := range w.touched {
		if !t.belongsToCut() {
			w.noted.parts[t.number].Whole, w.proposed.parts[t.number].Whole = false, false
		}
		w.setCut(t, w.cut.Topics[t.id])
	}
}

func (w *Writer) setCut(t *TableWriter, at bus.TopicCut) {
	switch {
	case !at.Whole || !t.belongsToCut():
		at = bus.TopicCut{End: w.cut.Topics[t.id].End}
	case len(t.table.PendingColumns) > 0:
		at = t.withPendingColumns(at)
	}
	w.cut.set(t.id, at)
}
