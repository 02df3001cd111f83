package view

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"math"
	"slices"

	"leat/log"
)

// If the latest row of a group may be withdrawn in favour of another window's, a table also has the rows of those
// windows that can still become the latest.

// keepsWindows reports whether the table for the logs has such rows.
func (l *logs) keepsWindows() bool { return l.window == nil && fallsBack(l.query) }

// windowsKey returns the beginning of the keys of a group's windows.
func (t *table) windowsKey(group []byte) []byte {
	return append(binary.BigEndian.AppendUint16(t.prefix(windowSpace), uint16(len(group))), group...)
}

func (t *table) windowKey(r *record) []byte { return appendSorted(t.windowsKey(r.group), r.start) }

func appendSorted(dst []byte, n int64) []byte {
	return binary.BigEndian.AppendUint64(dst, uint64(n)^1<<63)
}

// applyWindows applies records of one group, each of another window, in the order of the log. It returns the latest row
// of the group afterwards.
func (t *table) applyWindows(e *edit, records []record) (latest record) {
	withdrawn := map[int64]bool{}
	for _, r := range records {
		if r.withdraws() {
			withdrawn[r.start], r.encoded = true, nil
		} else {
			latest = r
		}
		e.put(t.windowKey(&r), r.encoded)
	}
	if latest.encoded != nil {
		return latest
	}
	for r := range scanPrefix(e.before, t.windowsKey(records[0].group), nil) {
		if !withdrawn[r.start] && (latest.encoded == nil || r.at > latest.at) {
			latest = decodeRecord(bytes.Clone(r.encoded))
		}
	}
	return latest
}

// neededWindows returns the rows of a group that may become the latest, in the order of the log, and calls obsolete for
// the others. Rows of open windows may still be withdrawn, so the last two rows of closed windows are needed: the last
// one may belong to a long session.
func (t *table) neededWindows(c cursor, group []byte, closed int64, obsolete func(*record)) (rows []record) {
	byPosition := func(a, b record) int { return cmp.Compare(a.at, b.at) }
	for r := range scanPrefix(c, t.windowsKey(group), nil) { // by start, so the closed windows come first
		if rows = append(rows, decodeRecord(bytes.Clone(r.encoded))); r.start < closed && len(rows) > 2 {
			slices.SortFunc(rows, byPosition)
			obsolete(&rows[0])
			rows = rows[1:]
		}
	}
	slices.SortFunc(rows, byPosition)
	return rows
}

// maxPruned limits the memory for pruning. What is left goes with the next change of its group.
const maxPruned = 1 << 16

// pruneWindows deletes the obsolete rows of the groups in a batch, which is sorted by group. The table must have all
// withdrawals from closed windows.
func (t *table) pruneWindows(ctx context.Context, batch []record, closed int64) error {
	return t.update(ctx, func(e *edit) error {
		for _, r := range slices.CompactFunc(batch, func(a, b record) bool { return bytes.Equal(a.group, b.group) }) {
			t.neededWindows(e.before, r.group, closed, func(old *record) {
				if len(e.changes) < maxPruned {
					e.put(t.windowKey(old), nil)
				}
			})
		}
		return nil
	})
}

// The rows of all windows would be as large as the result log. So a table only records which windows each zone of the
// log has, and the rows of a certain window are read from these zones.

const zoneBits = 12 // a zone has 4096 positions

// zone has the bounds of the window starts in a zone. reach is the highest start in it and in all zones before it.
type zone struct{ number, low, high, reach int64 }

func (t *table) zoneKey(number int64) []byte { return appendSorted(t.prefix(zoneSpace), number) }

// zoneAt decodes the entry at which a cursor is, if it is valid and the entry is a zone.
func zoneAt(c cursor, valid bool) (z zone, ok bool) {
	if !valid || c.Key()[prefixLen-1] != zoneSpace {
		return z, false
	}
	field := func(data []byte) int64 { return int64(binary.BigEndian.Uint64(data) ^ 1<<63) }
	return zone{field(c.Key()[prefixLen:]), field(c.Value()), field(c.Value()[8:]), field(c.Value()[16:])}, true
}

// zoneWriter records the zones of consecutive records. A nil zoneWriter does nothing.
type zoneWriter struct {
	table   *table
	edit    *edit
	trimmed int64 // zones before this one are no longer needed
	zone
}

// newZoneWriter continues the zones of a table at e.Next.
func (t *table) newZoneWriter(e *edit, l *logs) *zoneWriter {
	if q := l.query.Parsed; l.window != nil || !q.Rows.Windowed {
		return nil
	}
	w := &zoneWriter{table: t, edit: e, trimmed: int64(l.copy.Results-1) >> zoneBits}
	number := int64(e.Next-1) >> zoneBits
	w.zone = zone{number, math.MaxInt64, math.MinInt64, math.MinInt64}
	if z, ok := zoneAt(e.before, e.before.SeekGE(t.zoneKey(number))); ok && z.number == number {
		w.zone = z
	}
	return w
}

func (w *zoneWriter) add(at log.Offset, start int64) {
	if w == nil {
		return
	}
	if number := int64(at) >> zoneBits; number != w.number {
		w.flush()
		w.zone = zone{number, start, start, w.reach}
		t := w.table
		if number%256 == 0 && w.trimmed > 0 {
			w.edit.changes = append(w.edit.changes, change{key: t.prefix(zoneSpace), end: t.zoneKey(w.trimmed)})
		}
	}
	w.low, w.high, w.reach = min(w.low, start), max(w.high, start), max(w.reach, start)
}

func (w *zoneWriter) flush() {
	if w != nil {
		w.edit.put(w.table.zoneKey(w.number), appendSorted(appendSorted(appendSorted(nil, w.low), w.high), w.reach))
	}
}

// inWindow returns logs that have only the rows of a window. all is a snapshot of the table of all windows.
func (l logs) inWindow(start int64, all *Rows) *logs {
	l.window, l.zones = &start, all
	return &l
}

// nextZone returns the first part of a range of positions that may have rows of the window. If there is none, it
// returns the end of the range twice.
func (l *logs) nextZone(from, to log.Offset) (begin, end log.Offset) {
	c, t, window := l.zones.cursor, l.zones.table, *l.window
	if from < l.copy.Results { // the copy is not ordered by time
		if z, ok := zoneAt(c, c.SeekGE(t.zoneKey(int64(l.copy.Results-1)>>zoneBits))); !ok || window <= z.reach {
			return from, to
		}
		from = l.copy.Results
	}
	for z, ok := zoneAt(c, c.SeekGE(t.zoneKey(int64(from)>>zoneBits))); ok; z, ok = zoneAt(c, c.Next()) {
		first := log.Offset(z.number << zoneBits)
		if z.low <= window && window <= z.high {
			return min(max(from, first), to), min(first+1<<zoneBits, to)
		}
	}
	return min(max(from, l.zones.Offset), to), to // nothing is known about later records
}

// find returns the row in the window of the first of the groups that has one, or nil.
func (l *logs) find(ctx context.Context, groups [][]byte) ([]byte, error) {
	rows := make([][]byte, len(groups))
	end, err := l.scan(ctx, l.copy.first(), l.results.Next, func(r record) bool {
		if i := slices.IndexFunc(groups, func(group []byte) bool { return bytes.Equal(group, r.group) }); i >= 0 {
			rows[i] = bytes.Clone(r.row)
			if r.withdraws() {
				rows[i] = nil
			}
		}
		return true
	})
	if err == nil && end < l.results.Next {
		return nil, errBehind(l.results.Next - end)
	}
	if i := slices.IndexFunc(rows, func(row []byte) bool { return row != nil }); i >= 0 {
		return rows[i], err
	}
	return nil, err
}
