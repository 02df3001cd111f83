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
}

// latestShards divides latestRows by group among the workers. It is nil if all rows are written.
type latestShards []latestRows

func (s latestShards) shardOf(n *latestNote) int { return dataflow.OwnerOf(n.group, len(s)) }

// latestNote is what latestRows needs to know about a row.
type latestNote struct {
	key, group, text uint64 // hashes
	start            int64  // of the window
	running          bool   // there are no windows
	withdrawn, final bool
}

// latestRow has the elements of latestRows for a key and its group.
type latestRow struct {
	key, row, group uint64
	start           int64
	known, open     bool // the elements row and start exist
}

// begin starts a batch. If the previous one was not written, its changes are undone.
func (s latestShards) begin() {
	rows, starts := 0, 0
	for i := range s {
		l := &s[i]
		for _, old := range slices.Backward(l.undo) {
			restore(l.rows, old.key, old.row, old.known)
			restore(l.starts, old.group, old.start, old.open)
		}
		rows, starts = rows+len(l.rows), starts+len(l.starts)
	}
	s.settle()
	if rows > maxRunningRows && starts == 0 {
		for i := range s {
			clear(s[i].rows)
		}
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
func (s latestShards) settle() {
	for i := range s {
		s[i].undo = s[i].undo[:0]
	}
}

// note describes a row with this text. The first column is the start of the window, -1 if there are none.
func (o *projection) note(columns []int, b *dataflow.Batch, row int, op dataflow.UpsertOp, text []byte) latestNote {
	n := latestNote{text: codecs.KeyHash(text), running: columns[0] < 0, withdrawn: op == dataflow.Withdraw,
		final: b.Final}
	if !n.running {
		n.start = b.Columns.Cols[columns[0]].Value(row).Int()
	}
	o.key = appendRowKey(o.key[:0], columns[:1], b, row)
	group := len(o.key)
	o.key = appendRowKey(o.key, columns[1:], b, row)
	n.key, n.group = codecs.KeyHash(o.key), codecs.KeyHash(o.key[group:])
	return n
}

// changes reports whether a row has to be written or withdrawn.
func (l *latestRows) changes(n *latestNote) bool {
	if l.rows == nil {
		l.rows, l.starts = map[uint64]uint64{}, map[uint64]int64{}
	}
	old, gone := latestRow{key: n.key, group: n.group}, n.final || n.withdrawn
	old.row, old.known = l.rows[old.key]
	old.start, old.open = l.starts[old.group]
	l.undo = append(l.undo, old)
	written := n.withdrawn || !old.known || old.row != n.text || !n.running && (!old.open || old.start < n.start)
	restore(l.rows, old.key, n.text, !gone)
	switch {
	case n.running: // each group has a single row
	case gone && (written || old.start <= n.start):
		delete(l.starts, old.group)
	case written:
		l.starts[old.group] = n.start
	}
	return written
}
