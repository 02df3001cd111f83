package tables

import (
	"bytes"

	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators/internal/entry"
)

// A deleted row stays in the table as a tombstone until its change has been emitted and the watermark has passed it.
// Until then other partitions may have older records of the row, and Debezium's tombstone record may follow.

// tombstones indexes the deleted rows whose changes have been emitted, by time. The watermark has usually passed a
// deletion by the time that it is emitted, and then it never gets here.
type tombstones struct {
	byTime *keyed.Multimap
	from   []byte // no member of byTime is less
	member []byte // buffer
}

const timeBytes = 8

func (g *tombstones) memberOf(t dataflow.Time, key []byte) []byte {
	g.member = append(entry.AppendTime(g.member[:0], t), key...)
	return g.member
}

func (g *tombstones) add(t dataflow.Time, key []byte) {
	member := g.memberOf(t, key)
	g.byTime.Insert(nil, member, nil)
	if bytes.Compare(member, g.from) < 0 {
		g.from = append(g.from[:0], member...)
	}
}

func (g *tombstones) remove(t dataflow.Time, key []byte) { g.byTime.Delete(nil, g.memberOf(t, key)) }

// take removes at most maxEntries tombstones from before a time, and returns their keys.
func (g *tombstones) take(before dataflow.Time) (keys [][]byte) {
	if g.byTime.Len() == 0 || len(g.from) > 0 && entry.ReadTime(g.from) >= before {
		return nil
	}
	var last []byte
	for member := range g.byTime.Scan(nil, g.from) {
		last = member
		if len(keys) == maxEntries || entry.ReadTime(member) >= before {
			break
		}
		keys = append(keys, member)
	}
	g.from = append(g.from[:0], last...)
	for i, member := range keys {
		g.byTime.Delete(nil, member)
		keys[i] = member[timeBytes:]
	}
	return keys
}

// keepTombstone is called for a deleted row when its change has been emitted.
func (t *Table) keepTombstone(v *version) {
	if v.place.t < t.reached {
		t.remove(v)
	} else {
		t.tombstones.add(v.place.t, v.key)
	}
}

// forgetDeleted removes some of the tombstones that the watermark has passed, and reports whether those were all.
func (t *Table) forgetDeleted() (done bool) {
	keys := t.tombstones.take(t.reached)
	for _, key := range keys {
		v, _ := t.lookup(key)
		t.remove(&v)
	}
	if len(keys) > 0 && t.rows.Len() == 0 && t.changes.len() == 0 {
		t.startOver()
	}
	return len(keys) < maxEntries
}
