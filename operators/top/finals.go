package top

import (
	"bytes"
	"encoding/binary"

	"leat/operators/internal/entry"
)

// A row that never changes again is final: that of a session that has ended, or any row of a stream. A row with N final
// rows ahead of it can never be among the first, so a Table keeps at most N final rows of each ranking. In this
// file, N includes Config.Offset.

// finalsOf returns the number of final rows of a ranking. If there are N, last is the member in Table.order of the
// last one.
func (t *Table) finalsOf(per []byte) (n int, last []byte) {
	value, found := t.counts.Get(per)
	if !found {
		return 0, nil
	}
	count, size := binary.Uvarint(value)
	return int(count), value[size:]
}

// admits reports whether fewer than N final rows are ahead of the current row, which has the given key.
func (t *Table) admits(key []byte) bool {
	n, last := t.finalsOf(t.per)
	return n < t.end() || bytes.Compare(t.memberOf(key, group{rank: t.rank}), last) < 0
}

// addFinal records that the current row, which admits has accepted, is final. It removes the row that it displaces.
func (t *Table) addFinal(key []byte) {
	n, last := t.finalsOf(t.per)
	t.finals.Insert(t.per, t.reversed(t.memberOf(key, group{rank: t.rank})), key)
	if n == t.end() {
		displaced, _ := t.finals.Get(t.per, t.reversed(last))
		t.finals.Delete(t.per, t.reversed(last))
		t.remove(displaced)
	} else {
		n++
	}
	t.value = binary.AppendUvarint(t.value[:0], uint64(n))
	if n == t.end() {
		for member := range t.finals.Scan(t.per, nil) {
			from := len(t.value)
			t.value = append(t.value, member[:len(member)-1]...)
			entry.Invert(t.value[from:])
			break
		}
	}
	t.counts.Put(t.per, t.value)
}

// reversed returns the member in Table.finals for one in Table.order. It is valid until the next call.
func (t *Table) reversed(member []byte) []byte {
	t.inverse = append(append(t.inverse[:0], member...), 0) // a key may be the beginning of a greater one
	entry.Invert(t.inverse)
	return t.inverse
}

// removeFinals removes the final rows of a ranking, and returns their number.
func (t *Table) removeFinals(per []byte) int {
	if t.counts.Len() == 0 || !t.counts.Delete(per) {
		return 0
	}
	t.listed = t.listed[:0]
	for member, key := range t.finals.Scan(per, nil) {
		t.listed = append(t.listed, [2][]byte{member, key})
	}
	for _, e := range t.listed {
		t.finals.Delete(per, e[0])
		t.remove(e[1])
	}
	clear(t.listed)
	return len(t.listed)
}
