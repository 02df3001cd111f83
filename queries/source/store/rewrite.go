package store

import (
	"encoding/binary"
	"fmt"
	"slices"

	"leat/log"
	"leat/log/bus"
)

// rewriteBytes is about how much of a topic one call of LiveRecords passes on.
const rewriteBytes = 128 << 10

// LiveRecords calls visit for the next few records from an offset on, and before end, that are the newest of their key
// and not deletions. It returns the offset at which to continue. The caller has marked all of its changes, and visit
// may call Put.
//
// A call takes a short time whatever the size of the topic. So the first calls only extend the index, and return from.
func (t *TableWriter) LiveRecords(from, end log.Offset, visit func(log.Record)) (next log.Offset, err error) {
	if complete, err := t.extendIndex(2); err != nil || !complete {
		return from, err
	}
	x := &t.w.index
	frames, err := t.readFrames(from, rewriteBytes)
	if err != nil {
		return from, err
	}
	records := frames.Records(from)
	for r, ok := records.Next(); ok && r.Offset < end; r, ok = records.Next() {
		if len(r.Value) == 0 {
			continue
		}
		var room [8]byte
		newest, found, err := x.store.Get(room[:0], t.indexKey(r.Key))
		if err != nil {
			return from, err
		}
		if found && log.Offset(binary.BigEndian.Uint64(newest)) == r.Offset {
			visit(r)
		}
	}
	if err := records.Err(); err != nil {
		return from, fmt.Errorf("read %s from offset %d: %w", t.table.Topic, from, err)
	}
	return min(frames.Next(), end), nil
}

// withPendingColumns adds the pending columns of the table to a cut that was made before its last description. The rows
// of that cut may not fit the description, which new queries use.
func (t *TableWriter) withPendingColumns(cut bus.TopicCut) bus.TopicCut {
	if cut.Whole {
		names := slices.Concat(cut.PendingColumns, t.table.PendingColumns)
		cut.PendingColumns = slices.Compact(slices.Sorted(slices.Values(names)))
	}
	return cut
}
