package view

import (
	"bytes"
	"context"
	"slices"
	"time"

	"leat/codecs"
	"leat/codecs/jsoncodec"
	"leat/queries/output"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqltype"
)

// maxIndexes is the number of orders that a table maintains. Another one replaces that which was used longest ago.
const maxIndexes = 8

// index has all latest rows of a table once more, by their place in an ordering, so a page is one sequential read.
type index struct {
	ordering
	Space byte
	// Missing is the key of the first latest row that has yet to be added; nil if the index is complete. Changes of all
	// rows are applied to it from the beginning.
	Missing []byte

	used time.Time
}

// indexFor returns the index for an ordering, or nil.
func (h *header) indexFor(by ordering) *index {
	for i := range h.Indexes {
		if ix := &h.Indexes[i]; ix.equal(&by) {
			return ix
		}
	}
	return nil
}

// decodedRows is the number of rows whose values buildIndex decodes at once.
const decodedRows = 1024

// buildIndex creates the index for an ordering, or adds the next run of rows to it.
//
// The rows of a run are spread over the whole index, so a store on disk has to merge it with the earlier ones. That is
// most of the work unless the runs are few. A run is stored before the header that counts it. After a crash in between,
// its rows are added once more.
func (t *table) buildIndex(ctx context.Context, by ordering, now time.Time, runBytes int) error {
	return t.update(ctx, func(e *edit) error {
		ix := e.indexFor(by)
		if ix == nil { // changes have to be applied to it before it has any rows
			t.addIndex(e, by).used = now
			return nil
		}
		var rows []record
		c, prefix, size := e.before, t.prefix(latestSpace), 0
		ok := c.SeekGE(ix.Missing)
		for ix.Missing = nil; ok && bytes.HasPrefix(c.Key(), prefix); ok = c.Next() {
			if size >= runBytes {
				ix.Missing = bytes.Clone(c.Key())
				break
			}
			value := bytes.Clone(c.Value())
			rows, size = append(rows, decodeRecord(value)), size+len(value)+rowOverhead
			if len(rows) == decodedRows {
				e.run, rows = t.index(e.run, *ix, rows), rows[:0]
			}
		}
		e.run = t.index(e.run, *ix, rows)
		return nil
	})
}

func (t *table) addIndex(e *edit, by ordering) *index {
	if len(e.Indexes) == maxIndexes {
		oldest := slices.MinFunc(e.Indexes, func(a, b index) int { return a.used.Compare(b.used) })
		t.dropIndexes(e, func(ix index) bool { return ix.Space == oldest.Space })
	}
	space := byte(firstIndexSpace)
	for slices.ContainsFunc(e.Indexes, func(ix index) bool { return ix.Space == space }) {
		space++
	}
	e.Indexes = append(e.Indexes, index{ordering: by, Space: space, Missing: t.prefix(latestSpace)})
	return &e.Indexes[len(e.Indexes)-1]
}

func (t *table) dropIndexes(e *edit, drop func(index) bool) {
	e.Indexes = slices.DeleteFunc(e.Indexes, func(ix index) bool {
		if !drop(ix) {
			return false
		}
		e.changes = append(e.changes, change{key: t.prefix(ix.Space), end: t.prefix(ix.Space + 1)})
		return true
	})
}

// index appends the changes that add rows to an index, and remove those that have no encoding.
func (t *table) index(changes []change, ix index, rows []record) []change {
	if ix.KeyParts != nil {
		for _, r := range rows {
			key := slices.Concat(t.prefix(ix.Space), partsOf(r.group, ix.KeyParts), r.group)
			changes = append(changes, change{key: key, value: r.encoded})
		}
		return changes
	}
	texts := make([][]byte, len(rows))
	for i := range rows {
		texts[i] = output.Readable(rows[i].row)
	}
	var columns codecs.Columns
	jsoncodec.New(ix.paths()).Decode(texts, &columns) // only objects have values
	var by []byte
	keys := ix.keys()
	for column, key := range keys {
		if key.Type == (sqltype.Type{}) {
			continue
		}
		cells, rank := &columns.Cols[column], scalar.CellRank(key.Type)
		for i := range rows {
			cells.Set(i, rank(cells.Value(i)))
		}
	}
	for i, r := range rows {
		key := t.prefix(ix.Space)
		for column := range keys {
			by = codecs.AppendKey(by[:0], columns.Cols[column].Value(i))
			key = appendPlace(key, by[:min(len(by), ix.valueBytes(column))], nil, keys[column].Descending)
			if ix.Alone && column == 0 && string(by) != null {
				break
			}
		}
		changes = append(changes, change{key: append(key, r.group...), value: r.encoded})
	}
	return changes
}
