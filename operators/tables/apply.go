package tables

import (
	"bytes"
	"fmt"
	"iter"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators"
)

// Process implements dataflow.Operator. It applies records of any kind, one after the other. See plain.go for how
// several workers apply the usual ones.
func (t *Table) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	if err := t.reader.beginChecked(b, t.ByRecord); err != nil {
		return err
	}
	t.resumed[b.Source-t.First].pass(b)
	if len(t.Computed) == 0 {
		t.rows.Fetch(t.keysOf(b, b.Selected))
	}
	used, passed := 0, 0
	for i, row := range b.Selected {
		if i%keyed.PrefetchedKeys == 0 && len(t.Computed) == 0 {
			t.rows.Prefetch(t.keysOf(b, b.Selected[i:min(len(b.Selected), i+keyed.PrefetchedKeys)]))
		}
		r := t.read(b, int(row))
		t.convertAlias(r)
		reason := ""
		switch {
		case t.isIgnored(r):
			passed++
			continue
		case r.kind == truncation:
			t.truncate(r)
		case t.ByRecord && !r.key.Exists() && (r.kind == deletion || r.kind == tombstoneRecord):
			reason = noKey
		case r.kind == deletion || r.kind == tombstoneRecord:
			reason = t.delete(r)
		default:
			reason = t.upsert(r)
		}
		if reason == unmatchedDeletion {
			t.failure = t.refuseDeletion(b, int(row))
		}
		if t.failure != nil {
			return t.failure
		}
		if reason != "" {
			out.Dead(b, int(row), reason)
			continue
		}
		used++
	}
	t.endBatch()
	out.Used(used)
	out.Filtered(passed)
	return t.reader.err
}

// keysOf returns the keys of some records, which need not be computed. Each is valid until the next one.
func (t *Table) keysOf(b *dataflow.Batch, rows []int32) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for _, row := range rows {
			if t.key = t.AppendKey(t.key[:0], &b.Columns, int(row)); !yield(t.key) {
				break
			}
		}
		t.key = t.key[:0]
	}
}

const (
	noKey = "the record is a deletion, but has no key"
	// withdrawalEnd ends what a sink without a key writes for a row that is gone. Ordinary data may end so too.
	withdrawalEnd = `"` + operators.WithdrawnMember + `":true}`
)

// upsert applies a record that has a row. If that is impossible, it returns the reason.
func (t *Table) upsert(r *record) (reason string) {
	var unchanged []codecs.Path
	patched := false
	switch {
	case !t.reader.mayHaveUnchanged(r.Batch, r.row):
	case t.reader.onlyColumns && len(t.before) == 0 && (t.Op < 0 || len(t.Before) > 0):
		unchanged, patched = t.reader.unchangedColumns(t.values)
	default:
		unchanged, patched = t.reader.unchanged(r.Values[r.row], t.values)
	}
	if t.looksWithdrawn(r) {
		t.warnings.add(fmt.Sprintf(keylessWithdrawal, t.Topic))
	}
	reason = t.computeKey(r, patched)
	var waiting *carryover
	if r.kind == insertion && r.key.Exists() {
		r.oldKey = t.reader.keyInHeader(r.Batch, r.row, debezium.OldKeyHeader)
	}
	if unchanged != nil {
		waiting = t.inherit(r, unchanged)
	}
	if r.oldKey.Exists() {
		t.arrive(r, waiting)
	}
	if unchanged != nil {
		reason = t.computeKey(r, true)
	}
	if reason != "" {
		return reason
	}
	t.cells = t.appendCells(t.cells[:0], t.values)
	v := version{place: r.place, position: r.position, cells: t.cells, pass: t.passOf(r.place.partition)}
	v.alias = t.aliasFor(r)
	if t.KeyKinds != nil {
		t.dropFormerRows(r, v.alias)
	}
	if t.Op >= 0 && !t.ByRecord && len(v.alias) > 0 {
		v.commit = debezium.CommitOf(t.envelopeOf(r), 0)
	}
	if t.isTruncated(&v) {
		v.cells = nil
	}
	newest := t.store(r, v)
	if !newest && v.pass > 0 {
		t.seenAgain(&v)
	}
	if waiting != nil || r.displaced || t.carryovers.byName.Len() > 0 {
		t.settle(r, newest || r.displaced, unchanged, waiting)
	}
	return ""
}

// store makes a version the row of t.key, and deletes the row that the record replaces if that has another key. It
// returns false if the table already has a later record.
func (t *Table) store(r *record, v version) (newest bool) {
	if t.ByRecord {
		return t.dropOtherSpellings(r) && t.newest(t.key, v)
	}
	if len(t.before) > 0 && !bytes.Equal(t.before, t.key) {
		if old, known := t.lookup(t.before); !known || t.mayBe(r, &old) {
			t.newest(t.before, r.tombstone())
		}
	}
	if len(v.alias) == 0 {
		return t.newest(t.key, v)
	}
	old, known := t.lookup(t.key)
	if known {
		// The deletion of one row does not hold back another one that takes over its key from a different partition.
		another := len(old.cells) == 0 && len(old.alias) > 0 && !bytes.Equal(old.alias, v.alias) &&
			old.place.partition != v.place.partition
		if v.precedes(&old) && !another {
			if t.Op >= 0 && len(v.cells) > 0 && old.place.partition != v.place.partition && !bytes.Equal(old.alias, v.alias) {
				r.displaced = t.carryovers.hasRoom()
				t.takeAlias(r, &v)
			}
			return false
		}
	}
	if bytes.Equal(old.alias, v.alias) {
		v.shared = old.shared
	} else {
		t.displace(r, old)
		t.takeAlias(r, &v)
	}
	t.put(t.key, &old, v)
	return true
}

// newest sets the row of a key, unless the present one comes from a later place.
func (t *Table) newest(key []byte, v version) (newest bool) {
	old, known := t.lookup(key)
	if known && v.place.before(old.place) {
		return false
	}
	t.put(key, &old, v)
	return true
}

// delete applies a record that deletes a row. If that is impossible, it returns the reason.
func (t *Table) delete(r *record) (reason string) {
	if t.ByRecord {
		if reason := t.computeKey(r, false); reason != "" {
			return reason
		}
		t.depart(r, t.spelledAs(r.key))
		t.store(r, version{place: r.place, alias: t.aliasFor(r)})
		return ""
	}
	t.findDeletedKey(r)
	if len(t.before) == 0 && !r.key.Exists() {
		return noKey
	}
	old, known := t.deletedBy(r)
	t.depart(r, old)
	if !known {
		return t.deleteUnknown(r)
	}
	t.key = append(t.key[:0], old.key...)
	t.before = t.before[:0]
	clear(t.values) // they may be those of another key
	gone := r.tombstone()
	if r.kind == deletion { // the tombstone record that follows has to find this row
		gone.alias = t.aliasFor(r)
	} else if bytes.Equal(old.alias, r.nameOf()) {
		gone.alias = old.alias
	}
	if r.kind == tombstoneRecord && len(old.cells) == 0 {
		gone.position = old.position
	}
	t.store(r, gone)
	return ""
}
