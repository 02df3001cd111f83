package top

import (
	"bytes"
	"encoding/binary"
	"slices"

	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators/internal/entry"
)

// A Table usually reads the first rows of a ranking again after each change. If they may be many, it stores where they
// begin and end instead, and moves these bounds. A change then costs only the rows that enter or leave.
//
//	space        key    member                          value
//	8 bounds     per                                    for each bound: rows | length, member
//	9 backward   per    reversed member of order        as in order, with outdated flags; rows before any bound
//	10 pending   empty  0 | key                         key; the row may have to be withdrawn
//	                    1 | per | member of order       key; the row may have to be emitted

// maxScanned is the greatest number of first rows that are read again after each change.
const maxScanned = 10_000

// IsPlain reports whether a ranking keeps a small and fixed number of its very first rows. Only a Table can do more.
func (c *Config) IsPlain() bool { return c.Offset == 0 && !c.Ties && c.N > 0 && c.N <= maxScanned }

// end returns the number of rows up to the last one that is kept, without ties.
func (c *Config) end() int { return min(c.Offset, 1<<61) + min(c.N, 1<<61) }

// boundSpaces has the spaces of a Table that stores bounds.
type boundSpaces struct {
	bounds            keyed.Map
	backward, pending *keyed.Multimap
}

// bound lies between two rows of a ranking.
type bound struct {
	member []byte // those of the rows before it are less
	rows   int    // before it
}

func (b *bound) follows(member []byte) bool { return bytes.Compare(member, b.member) < 0 }

// bounds follow the skipped rows of a ranking, the next N rows, and the ties. They may be anywhere while it is dirty.
type bounds [3]bound

const (
	afterSkipped = iota
	afterN
	afterTies
)

func (b *bounds) keep(member []byte) bool {
	return !b[afterSkipped].follows(member) && (b[afterN].follows(member) || b[afterTies].follows(member))
}

func (b *bounds) anyFollows(member []byte) bool {
	return b[afterSkipped].follows(member) || b.keep(member)
}

func (t *Table) boundsOf(per []byte) (b bounds) {
	value, _ := t.many.bounds.Get(per)
	in := entry.Reader{Src: value}
	for i := range b {
		b[i] = bound{rows: int(in.Uvarint()), member: in.Sized()}
	}
	return b
}

func (t *Table) putBounds(per []byte, all *bounds) {
	rows := 0
	t.value = t.value[:0]
	for _, b := range all {
		t.value, rows = entry.AppendSized(binary.AppendUvarint(t.value, uint64(b.rows)), b.member), rows+b.rows
	}
	if rows == 0 {
		t.many.bounds.Delete(per)
	} else {
		t.many.bounds.Put(per, t.value)
	}
}

// count records that a group has joined its ranking for n = 1, or has left it for n = -1.
func (t *Table) count(key []byte, g group, n int) {
	b, member := t.boundsOf(g.per), t.memberOf(key, g)
	if g.is(written) {
		t.many.pending.Put(nil, toWithdraw(key), key)
	}
	if g.is(gone) || !b.anyFollows(member) {
		return
	}
	if n > 0 {
		t.classify(g.per, member, t.placeOf(g, false), &b)
	} else {
		t.many.backward.Delete(g.per, t.reversed(member))
		t.many.pending.Delete(nil, toEmit(g.per, member))
	}
	for i := range b {
		if b[i].follows(member) {
			b[i].rows += n
		}
	}
	t.putBounds(g.per, &b)
}

func toWithdraw(key []byte) []byte     { return append([]byte{0}, key...) }
func toEmit(per, member []byte) []byte { return slices.Concat([]byte{1}, per, member) }

// classify updates the entries of a row that is new, or that a bound has passed.
func (t *Table) classify(per, member, place []byte, b *bounds) {
	if b.anyFollows(member) {
		t.many.backward.Put(per, t.reversed(member), place)
	} else {
		t.many.backward.Delete(per, t.reversed(member))
	}
	key, _ := decodePlace(member, place)
	if b.keep(member) {
		t.many.pending.Put(nil, toEmit(per, member), key)
	} else if g, _ := t.group(key); g.is(written) {
		t.many.pending.Put(nil, toWithdraw(key), key)
	}
}

// before calls yield for the rows before a bound, the last one first.
func (t *Table) before(per []byte, b bound, yield func(member, place []byte) bool) {
	from := bytes.Clone(b.member)
	entry.Invert(from)
	for reversed, place := range t.many.backward.Scan(per, from) {
		member := bytes.Clone(reversed[:len(reversed)-1])
		entry.Invert(member)
		if b.follows(member) && !yield(member, place) {
			return
		}
	}
}

// shift moves a bound by at most so many rows, and returns their number. precedes says whether the row with an index in
// the ranking belongs before the bound.
func (t *Table) shift(per []byte, all *bounds, which, most int, precedes func(index int, member []byte) bool) int {
	b := &all[which]
	t.listed = t.listed[:0]
	t.before(per, *b, func(member, place []byte) bool {
		if len(t.listed) == most || precedes(b.rows-1, member) {
			return false
		}
		t.listed, *b = append(t.listed, [2][]byte{member, place}), bound{member, b.rows - 1}
		return true
	})
	for member, place := range t.order.Scan(per, b.member) {
		if len(t.listed) == most || !precedes(b.rows, member) {
			break
		}
		t.listed, *b = append(t.listed, [2][]byte{member, place}), bound{append(slices.Clip(member), 0), b.rows + 1}
	}
	for _, e := range t.listed {
		t.classify(per, e[0], e[1], all)
	}
	clear(t.listed)
	return len(t.listed)
}

// balance moves the bounds of a ranking toward their places. If the result is less than most, they have got there.
func (t *Table) balance(per []byte, most int) (moved int) {
	b := t.boundsOf(per)
	moved += t.shift(per, &b, afterSkipped, most, func(index int, _ []byte) bool { return index < t.Offset })
	moved += t.shift(per, &b, afterN, most-moved, func(index int, _ []byte) bool { return index < t.end() })
	if t.Ties && t.N > 0 {
		var tied bound
		t.before(per, b[afterN], func(member, place []byte) bool {
			tied.member = append(slices.Clip(rankOf(member, place)), 0xFF) // no key begins with that byte
			return false
		})
		moved += t.shift(per, &b, afterTies, most-moved, func(_ int, member []byte) bool { return tied.follows(member) })
	}
	t.putBounds(per, &b)
	return moved
}

// front returns the first entries under the empty key that are not less than from, and moves from to the first one.
func front(m *keyed.Multimap, from *[]byte) (list [][2][]byte) {
	for member, value := range m.Scan(nil, *from) {
		if list = append(list, [2][]byte{member, value}); len(list) == min(maxRows, int(m.Len())) {
			break
		}
	}
	*from = list[0][0]
	return list
}

// changeMany is OnChanges for a Table that stores bounds. It first balances all rankings.
func (t *Table) changeMany(out dataflow.Emitter) (done bool, err error) {
	switch e := &t.emitting; {
	case t.dirty.Len() > 0:
		budget := 2 * maxRows
		for _, dirty := range front(t.dirty, &e.from) {
			if budget -= t.balance(dirty[0], budget); budget == 0 {
				break
			}
			t.dirty.Delete(nil, dirty[0])
		}
	case len(e.ops) > 0:
		_, err := t.emit(out)
		return false, err
	case e.decided != nil:
		for _, pending := range e.decided {
			t.many.pending.Delete(nil, pending[0])
		}
		e.decided = nil
	case t.many.pending.Len() > 0:
		e.decided = front(t.many.pending, &e.pendingFrom)
		for _, pending := range e.decided {
			t.decideRow(pending[0], pending[1])
		}
	default:
		e.forget()
		t.stamp()
		return true, nil
	}
	dataflow.Worked(out)
	return false, nil
}

// decideRow lists the operation for an entry of pending, if the row still needs it.
func (t *Table) decideRow(pending, key []byte) {
	g, found := t.group(key)
	e, b, member := &t.emitting, t.boundsOf(g.per), t.memberOf(key, g)
	kept := found && !g.is(gone) && b.keep(member)
	if !kept && g.is(written) && pending[0] == 0 {
		e.ops = append(e.ops, groupOp{key, dataflow.Withdraw})
	}
	if !kept || !bytes.Equal(pending, toEmit(g.per, member)) {
		return
	}
	switch place, _ := t.order.Get(g.per, member); {
	case flags(place[0])&settled != 0:
	case g.is(written):
		e.ops = append(e.ops, groupOp{key, dataflow.Replace})
	default:
		e.ops = append(e.ops, groupOp{key, dataflow.Upsert})
	}
}
