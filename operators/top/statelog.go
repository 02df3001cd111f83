package top

import (
	"leat/dataflow"
	"leat/operators/internal/entry"
)

// In release 0.3, a Table has an entry for each group in the state log:
//
//	key    'g' | canonical group key
//	value  flags u8 | cells
//
// The flags are written and gone.
const groupEntry = 'g'

// Restore implements dataflow.Keyed. The next OnChanges emits the first groups of all rankings again.
func (t *Table) Restore(e dataflow.StateEntry) error {
	if len(e.Key) == 0 || e.Key[0] != groupEntry {
		return entry.ErrDamaged
	}
	defer t.stamp()
	key := e.Key[1:]
	if e.Deleted {
		if old, found := t.group(key); found {
			t.move(key, old, true, group{flags: gone, per: old.per})
		}
		return nil
	}
	in, columns := entry.Reader{Src: e.Value}, 0
	f := flags(in.Byte())
	for ; len(in.Src) > 0 && !in.Bad; columns++ {
		in.Value()
	}
	if in.Bad || columns < max(1, len(t.rows.Identity)) || f > written|gone {
		return entry.ErrDamaged
	}
	t.place(key, f, e.Value[1:])
	return nil
}
