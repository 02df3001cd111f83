package tables

import (
	"bytes"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/dataflow"
)

// routed is what Route has found out about the records of a batch. See plain.go.
type routed struct {
	parser
	plain   bool   // all records are; otherwise the next fields are incomplete
	edits   []edit // by row
	texts   []byte // the cells of edits, and the keys in absent
	absent  []spelling
	ignored int // number of the records that say nothing about the rows
}

// edit is what a plain record does to the row of its key.
type edit struct {
	effect          effect
	tombstoneRecord bool   // of a table that is not ByRecord
	from, to        uint32 // of the cells in routed.texts
	position        debezium.Position
}

// effect is the kind of an edit. The kinds of deletions differ in what makes them plain.
type effect uint8

const (
	ignores effect = iota
	sets
	deletesAny      // the key is that of the record, so the table need not have it
	deletesKnown    // the table must have the key, as a row or as a tombstone
	deletesExisting // the table must have a row with the key
)

// spelling is a key that a tombstone record would delete in place of its own, if the table had such a row.
type spelling struct {
	hash     uint64
	from, to int // in routed.texts
}

// Route implements dataflow.Receiver.
func (t *Table) Route(_ int, b *dataflow.Batch, routes *dataflow.Routes, _ dataflow.Emitter) error {
	p, ok := routes.Prepared.(*routed)
	if !ok {
		p = &routed{}
		p.init(t.Config)
		routes.Prepared = p
	}
	p.StopAt(t.reader.stopped)
	if err := p.reader.beginChecked(b, t.ByRecord); err != nil {
		return err
	}
	if p.texts = p.texts[:0]; cap(p.texts) > keptTextBytes {
		p.texts = nil
	}
	p.plain, p.oddKeys, p.ignored = true, false, 0
	p.edits, p.absent = codecs.Resize(p.edits, b.Rows), p.absent[:0]
	for _, row := range b.Selected {
		p.edits[row], routes.Hashes[row] = edit{}, 0
		if !p.plain {
			continue
		}
		r := p.read(b, int(row))
		if p.isIgnored(r) {
			p.ignored++
			continue
		}
		p.plain = p.prepare(r, &p.edits[row]) && len(p.texts)+len(routes.Keys()) <= dataflow.MaxBatchBytes
		routes.Add(row, append(routes.Keys(), p.key...))
	}
	p.endBatch()
	return p.reader.err
}

// keptTextBytes is the largest buffer for cells that is reused.
const keptTextBytes = 1 << 20

// prepare sets the edit of a record, and p.key to the key of its row. It returns false if the record is not plain.
func (p *routed) prepare(r *record, e *edit) (plain bool) {
	switch {
	case r.kind == truncation, p.ByRecord && !(r.key.Exists() && r.isOwnName()):
		return false
	case r.kind == deletion || r.kind == tombstoneRecord:
		return p.prepareDeletion(r, e)
	case p.reader.mayHaveUnchanged(r.Batch, r.row), p.looksWithdrawn(r), p.computeKey(r, false) != "",
		len(p.before) > 0 && !bytes.Equal(p.before, p.key),
		r.kind == insertion && p.reader.keyInHeader(r.Batch, r.row, debezium.OldKeyHeader).Exists():
		return false
	}
	from := len(p.texts)
	p.texts = p.appendCells(p.texts, p.values)
	*e = edit{effect: sets, from: uint32(from), to: uint32(len(p.texts)), position: r.position}
	return len(p.aliasFor(r)) == 0
}

// prepareDeletion is prepare for a record that deletes a row. It follows Table.delete and Table.deletedBy.
func (p *routed) prepareDeletion(r *record, e *edit) (plain bool) {
	if p.reader.keyInHeader(r.Batch, r.row, debezium.NewKeyHeader).Exists() {
		return false
	}
	if p.ByRecord {
		e.effect = deletesAny
		return p.computeKey(r, false) == ""
	}
	*e = edit{effect: deletesKnown, tombstoneRecord: r.kind == tombstoneRecord, position: r.position}
	p.findDeletedKey(r)
	if len(p.before) > 0 {
		p.key = append(p.key[:0], p.before...)
	} else if !p.spellKey(r, e) {
		return false
	}
	clear(p.values) // they may be those of another key
	return r.kind == tombstoneRecord || len(p.aliasFor(r)) == 0
}

// spellKey sets p.key to the likeliest key that the key of a record spells, and returns false if there is none.
func (p *routed) spellKey(r *record, e *edit) bool {
	keys, _ := p.keysFor(r.key)
	if len(keys) == 0 {
		return false
	}
	p.key = append(p.key[:0], keys[0]...)
	if r.kind != tombstoneRecord || p.Op < 0 {
		e.effect = deletesExisting
		return true
	}
	for _, key := range keys[1:] { // Debezium's tombstone record usually finds the tombstone that its deletion has left
		p.absent = append(p.absent, spelling{codecs.KeyHash(key), len(p.texts), len(p.texts) + len(key)})
		p.texts = append(p.texts, key...)
	}
	return true
}
