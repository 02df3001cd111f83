package operators

import (
	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed"
)

// A query with changes does not write the same row of a group twice in succession. So it keeps a hash of the last row
// that it has written. The hashes are state, and are committed with the rows. They therefore also cover the groups that
// an operator emits again after a restart or an edit.
//
// Running groups have the hash in their own entry, and pass it along in dataflow.Batch.Written. For all other groups,
// the Project has it in its lastRows.

// RowHashes has the settings for these hashes, which the operators of a job share. The job sets them before the first
// batch.
type RowHashes struct {
	// Salt is part of each hash. With another one, all rows count as changed.
	Salt uint64
	// Job is different for each job of the query.
	Job uint64
	// Unsaved reports whether the state must not have hashes yet. Then they last only as long as the job. nil = never.
	Unsaved func() bool
}

// AreSaved reports whether the hashes are part of the state. h may be nil.
func (h *RowHashes) AreSaved() bool { return h != nil && (h.Unsaved == nil || !h.Unsaved()) }

// of returns the hash of a row, which is never 0.
func (h *RowHashes) of(text []byte) uint64 { return max(1, codecs.KeyHash(text)^h.Salt) }

// OnlyChanged skips a grouped row that is the same as the last one with its key.
func (p *Project) OnlyChanged(h *RowHashes) { p.hashes = h }

// KeepHashes gives the Project a space for the hashes of OnlyChanged. Its input needs one unless it has
// dataflow.Batch.Written.
func (p *Project) KeepHashes() { p.last.saved = &keyed.Map{} }

// Spaces implements dataflow.Keyed.
func (p *Project) Spaces() []*keyed.Space {
	if p.last.saved == nil {
		return nil
	}
	return []*keyed.Space{&p.last.saved.Space}
}

// OftenEmpty implements dataflow.Sparse.
func (p *Project) OftenEmpty() {}

// isRepeated sets the next hash in Batch.Written for a row with this text, and reports whether it is the last one.
func (p *Project) isRepeated(w *dataflow.Written, op dataflow.UpsertOp, text []byte) bool {
	if op == dataflow.Withdraw {
		w.Next = 0
		return false
	}
	w.Next = p.hashes.of(text)
	return w.Next == w.Last
}

// emitChanged emits those rows of o that differ from the last ones with their keys. b is the input. An error leaves
// the hashes unchanged, so the caller can retry the batch.
func (p *Project) emitChanged(o *projection, b *dataflow.Batch, out dataflow.Emitter) error {
	l := &p.last
	l.begin(p.hashes, o.out.Keys)
	defer l.end()
	before := l.rows.Bytes()
	kept := o.out.Selected[:0]
	for row, text := range o.out.Values {
		if l.changes(o.out.Keys[row], p.hashes.of(text), b.Final) {
			kept = append(kept, int32(row))
		}
	}
	o.retain(kept)
	if err := p.emit(o, out); err != nil {
		l.undo()
		return err
	}
	for i := 0; b.Final && i < len(o.dead); i++ { // no row will remove their hashes
		o.key = appendRowKey(o.key[:0], p.keyed, b, o.dead[i].Row)
		l.forget(o.key)
	}
	return b.Charge(int(l.rows.Bytes() - before))
}

// retain removes all output rows except the given ones, which are in ascending order.
func (o *projection) retain(rows []int32) {
	out := &o.out
	out.Values = appendSelected(out.Values[:0], out.Values, rows)
	out.Keys = appendSelected(out.Keys[:0], out.Keys, rows)
	out.Headers = appendSelected(out.Headers[:0], out.Headers, rows)
	out.Times = appendSelected(out.Times[:0], out.Times, rows)
	out.Watermarks = appendSelected(out.Watermarks[:0], out.Watermarks, rows)
	o.selectAll()
}
