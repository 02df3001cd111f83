package operators

import (
	"slices"

	"leat/codecs"
	"leat/dataflow"
)

// latestRows has a hash of the last row that was written for each key of a query with changes, so that
// the same row is not written twice in succession. A sink may have one key for all windows of a group: so a row is
// written again after one of an earlier window, or a withdrawal. It is not part of the state: after a restart, the
// first row of each key is always written.
type latestRows struct {
	rows   map[uint64]uint64 // hash of the last row by the hash of its key, until the row is final
	starts map[uint64]int64  // by the hash of the group: of the window whose row was written last, until that is final
	undo   []latestRow       // what the rows of the batch that is being written have replaced
	key    []byte
}

// latestRow has the elements of latestRows for a key and its group.
type latestRow struct {
	key, row, group uint64
	start           int64
	known, open     bool // the elements row and start exist
}

// begin starts a batch. If the previous one was not written, its changes are undone.
func (l *latestRows) begin() {
	if l == nil {
		return
	}
	for _, old := range slices.Backward(l.undo) {
		restore(l.rows, old.key, old.row, old.known)
		restore(l.starts, old.group, old.start, old.open)
	}
	l.settle()
	if len(l.rows) > maxRunningRows && len(l.starts) == 0 {
		clear(l.rows)
	}
}

// maxRunningRows limits the hashes for running groups, of which there may be more than fit in memory. When they are
// forgotten, the next row of each key is written even if it is the same as the last one.
const maxRunningRows = 1 << 19

func restore[V any](in map[uint64]V, key uint64, v V, exists bool) {
	if exists {
		in[key] = v
	} else {
		delete(in, key)
	}
}

// settle is called when the batch has been written.
func (l *latestRows) settle() {
	if l != nil {
		l.undo = l.undo[:0]
	}
}

// changes reports whether a row with this text has to be written or withdrawn. The first column is the start of the
// window, -1 if there are none.
func (l *latestRows) changes(columns []int, b *dataflow.Batch, row int, act dataflow.Act, text []byte) bool {
	start, gone := int64(0), b.Final || act == dataflow.Withdraw
	if columns[0] >= 0 {
		start = b.Columns.Cols[columns[0]].Value(row).Int()
	}
	l.key = appendRowKey(l.key[:0], columns[:1], b, row)
	group := len(l.key)
	l.key = appendRowKey(l.key, columns[1:], b, row)
	old := latestRow{key: codecs.KeyHash(l.key), group: codecs.KeyHash(l.key[group:])}
	old.row, old.known = l.rows[old.key]
	old.start, old.open = l.starts[old.group]
	l.undo = append(l.undo, old)
	next, running := codecs.KeyHash(text), columns[0] < 0
	written := act == dataflow.Withdraw || !old.known || old.row != next || !running && (!old.open || old.start < start)
	restore(l.rows, old.key, next, !gone)
	switch {
	case running: // each group has a single row
	case gone && (written || old.start <= start):
		delete(l.starts, old.group)
	case written:
		l.starts[old.group] = start
	}
	return written
}
