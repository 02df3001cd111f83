package view

import (
	"bytes"
	"context"

	"leat/log"
)

// The rows before Copy.Dropped have left the view, but a table may still have them. Reads skip them, so that all nodes
// answer alike. A purge deletes them later. It scans the whole table, and is needed once for each trim of the results.

// hasDropped reports whether the row at a position has left the view.
func (c Copy) hasDropped(at log.Offset) bool { return c.Dropped > 0 && at < c.Dropped }

// purgeProgress says where a purge continues. It is not stored, so a purge begins again after a restart.
type purgeProgress struct {
	from   []byte     // the next key; nil if no purge is in progress
	before log.Offset // Copy.Dropped when it began
}

// purge deletes the dropped rows among the next entries of a table, of which it reads about batchBytes.
func (t *table) purge(ctx context.Context, of Copy, batchBytes int) error {
	p := t.purging
	if p.from == nil {
		p = purgeProgress{from: t.prefix(windowSpace), before: of.Dropped}
	}
	err := t.update(ctx, func(e *edit) error {
		var gone []record
		c, end, size := e.before, t.prefix(latestSpace+1), 0
		ok := c.SeekGE(p.from)
		for p.from = nil; ok && bytes.Compare(c.Key(), end) < 0; ok = c.Next() {
			if size >= batchBytes {
				p.from = bytes.Clone(c.Key())
				break
			}
			size += len(c.Value()) + rowOverhead
			r := decodeRecord(c.Value())
			if !of.hasDropped(r.at) {
				continue
			}
			e.put(bytes.Clone(c.Key()), nil)
			if c.Key()[prefixLen-1] == latestSpace && len(e.Indexes) > 0 {
				gone = append(gone, record{row: bytes.Clone(r.row), group: bytes.Clone(r.group)})
			}
		}
		for _, ix := range e.Indexes {
			e.changes = t.index(e.changes, ix, gone)
		}
		if p.from == nil {
			e.Purged = p.before
		}
		return nil
	})
	if err == nil {
		t.purging = p
	}
	return err
}
