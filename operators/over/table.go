package over

import (
	"bytes"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators/internal/entry"
)

// Table adds the results of window functions to the rows of a table, see dataflow.Batch.Retracted. Process only queues
// the changes. OnChanges, or the end of a bounded run, first applies all of them to the trees and retracts the rows
// that they replace. Then it reviews the partitions that have changed. So a row that moves is retracted before it is
// added.
//
// Besides the spaces of the aggregates, the trees and the outbox it has these, with all entries under the empty key:
//
//	space      member                     value
//	changes    length, partition | key    u8 replaces a row | the row without its key; nothing if it is removed
//	dirty      partition                  empty
//	progress                              the review of the first dirty partition, if a step has ended within it
type Table struct {
	window
	identity       []int
	changes, dirty queue
	progress       keyed.Map
	review         review
	loading        bool // the changes that are being emitted have found no rows
	member         []byte
}

// NewTable returns a Table without rows. identity has the columns that tell the rows apart, and that break ties.
func NewTable(c Config, order []SortKey, identity []int) (*Table, error) {
	t := &Table{identity: identity, changes: newQueue(), dirty: newQueue()}
	err := t.init(c, order)
	t.outbox.ofTable = true
	return t, err
}

// Spaces implements dataflow.Keyed.
func (t *Table) Spaces() []*keyed.Space {
	return t.spaces(&t.changes.Space, &t.dirty.Space, &t.progress.Space)
}

// Process implements dataflow.Operator. It never returns dataflow.ErrFull.
func (t *Table) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	t.loading = false
	b.Columns.Widen(len(t.columns))
	for _, at := range b.Selected {
		if err := t.read(b, int(at)); err != nil {
			out.Dead(b, int(at), err.Error())
			continue
		}
		t.member = append(entry.AppendSized(t.member[:0], t.incoming.per), t.incoming.key...)
		for _, c := range t.identity {
			t.member = codecs.AppendKey(t.member, b.Columns.Cols[c].Value(int(at)))
		}
		t.enqueue(b.Retracted != nil && b.Retracted[at])
		if err := b.Charge(len(t.member) + len(t.text)); err != nil {
			return err
		}
	}
	return nil
}

// enqueue combines the incoming row with the change that is queued for t.member.
func (t *Table) enqueue(retracted bool) {
	queued, found := t.changes.Get(nil, t.member)
	replaces := found && queued[0] != 0 || !found && retracted
	t.text = append(t.text[:0], 0)
	if replaces {
		t.text[0] = 1
	}
	if !retracted {
		r := t.incoming.row
		r.key = nil
		t.text = r.append(t.text)
	}
	if retracted && !replaces {
		t.changes.Delete(nil, t.member)
	} else {
		t.changes.put(t.member, t.text)
	}
}

// OnlyAdds implements dataflow.Adder.
func (t *Table) OnlyAdds() bool { return t.loading || t.nodes.Len()+t.outbox.refused.Len() == 0 }

// Drained implements dataflow.Adder.
func (t *Table) Drained() bool { return t.changes.Len()+t.dirty.Len()+t.outbox.refused.Len() == 0 }

// OnWatermark implements dataflow.WatermarkHandler. At the end of a bounded run it emits the changes.
func (t *Table) OnWatermark(w dataflow.Time, out dataflow.Emitter) (done bool, err error) {
	if w == dataflow.MaxTime {
		return t.OnChanges(out)
	}
	return true, nil
}

// OnChanges implements dataflow.ChangeHandler: each call emits at most one batch.
func (t *Table) OnChanges(out dataflow.Emitter) (done bool, err error) {
	t.loading = t.OnlyAdds() && !t.Drained()
	return t.step(out, func() bool {
		switch {
		case t.progress.Len() == 0 && t.changes.Len() > 0:
			t.applyChanges()
		case t.dirty.Len() > 0:
			t.reviewPartitions()
		default:
			return false
		}
		return true
	})
}

// applyChanges applies the first changes to the trees.
func (t *Table) applyChanges() {
	for _, e := range t.changes.first(t.budget/2, nil) {
		in := entry.Reader{Src: e.member}
		if per := in.Sized(); t.root == nil || !bytes.Equal(per, t.per) {
			if t.root != nil {
				t.close()
			}
			t.open(per)
			t.dirty.put(per, nil)
		}
		t.apply(in.Src, e.value[1:])
		t.changes.remove(e)
		if t.spent() {
			break
		}
	}
	t.close()
}

// apply sets the row of a key in the current partition, or removes it if encoded is empty.
func (t *Table) apply(key, encoded []byte) {
	var next row
	next.read(&entry.Reader{Src: encoded})
	next.key, next.marks = key, allMarks
	at := t.search(key)
	switch exists := at < t.end && bytes.Equal(t.row(at).key, key); {
	case exists && len(encoded) > 0:
		t.replace(at, &next)
	case exists:
		t.retract(t.row(at))
		t.replaceHeld(at, t.row(at), nil)
		t.remove(at)
		if t.end > 0 {
			t.edit(min(at, t.end-1), rewritten).marks = allMarks
		}
	case len(encoded) > 0:
		t.replaceHeld(t.insert(next), nil, &next)
	}
}

// replace gives a row other cells and operands.
func (t *Table) replace(at int, next *row) {
	if bytes.Equal(t.row(at).cells, next.cells) {
		return
	}
	r := t.edit(at, rewritten)
	t.retract(r)
	r.cells, r.marks = next.cells, r.marks|visit
	if bytes.Equal(r.operands, next.operands) {
		return
	}
	for k, c := range t.calls {
		if !bytes.Equal(nth(r.operands, k), nth(next.operands, k)) {
			r.marks |= c.mark()
		}
	}
	t.replaceHeld(at, r, next)
	t.edit(at, rewritten|regrouped).operands = next.operands
}

// retract takes a row out of the output, if it is there.
func (t *Table) retract(r *row) {
	if r.shown {
		r.shown = false
		t.outbox.add(outgoing{retracted: true, cells: r.cells, results: r.results})
	}
}

// reviewPartitions reviews the first dirty partitions.
func (t *Table) reviewPartitions() {
	const listed = 16 // few, because the first one may take the whole step
	for t.dirty.Len() > 0 {
		for _, e := range t.dirty.first(listed, nil) {
			var begun []byte
			if t.progress.Len() > 0 {
				begun, _ = t.progress.Get(nil)
				t.progress.Delete(nil)
			}
			t.open(e.member)
			t.review.read(begun, len(t.calls))
			done := t.reviewRows()
			t.close()
			if !done {
				t.progress.Insert(nil, t.review.append(nil))
				return
			}
			t.dirty.remove(e)
			t.work++
			if t.spent() || t.changes.Len() > 0 {
				return
			}
		}
	}
}
