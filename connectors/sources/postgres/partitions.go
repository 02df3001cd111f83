package postgres

import (
	"crypto/sha256"
	"fmt"

	"leat/connectors/sources/postgres/chunks"
	"leat/queries/source/store"
)

// If some partitions may differ from the topic and have few rows, these rows are first compared with the topic. They
// are equal if, for example, a partition was empty when it was attached or removed. In that case the table needs no
// copy, and stays in the cut.
//
// Otherwise the table gets a partial copy, which reads only the rows within the bounds of these partitions, and at its
// end deletes only keys within these bounds. Postgres skips the other partitions, unless the table is partitioned by
// hash.

// maxComparedRows is the greatest number of rows that are compared with the topic.
const maxComparedRows = 10_000

// partitions is the stored state that only a partitioned table has. It is part of the type detail.
type partitions struct {
	// Bounds has the known bounds of the partitions in Shape.Versions, by OID. Names has the names of the key columns
	// that these bounds use.
	Bounds map[uint32]string `json:"bounds,omitempty"`
	Names  []string          `json:"names,omitempty"`
	// FirstChanges has an entry, by OID, for each partition that has had changes and whose file is newer than
	// Shape.Versions.
	FirstChanges map[uint32]firstChange `json:"first_changes,omitempty"`

	// Copying has the bounds of the partial copy that is in progress, and Queued those of the next one.
	Copying []string `json:"copying,omitempty"`
	Queued  []string `json:"queued,omitempty"`
	// Idle means that a partial copy is queued, and that no copy of the table is in progress. In memory such a table is
	// in the state Following, because all changes are stored. Its stored state is Copying, which keeps it out of the
	// cut.
	Idle bool `json:"idle,omitempty"`
}

// comparison holds the hashes of the rows that some partitions had in one snapshot, for comparing them with the topic.
type comparison struct {
	region
	rows map[string][sha256.Size]byte // by record key
}

// beginComparison reads and hashes the rows of the partitions in g. It returns nil if there are more than
// maxComparedRows, or if they cannot be read now.
func (ex *examiner) beginComparison(t *table, g region) (*comparison, error) {
	c, l := &comparison{region: g, rows: map[string][sha256.Size]byte{}}, t.layout
	var row []byte
	columns := chunks.ColumnList(t.detail.Shape.Columns)
	ok, err := ex.probe(fmt.Sprintf("SELECT %s FROM %s WHERE %s LIMIT %d", columns, t.seen.Name,
		anyOf(g.bounds), maxComparedRows+1), func(texts [][]byte) {
		keyTexts, _ := l.KeyTexts(nil, texts)
		if len(keyTexts) < l.KeyColumns() {
			c.rows[""] = [sha256.Size]byte{} // no record has an empty key, so the comparison fails
			return
		}
		row = l.AppendRow(row[:0], texts, nil)
		c.rows[string(l.AppendKey(nil, keyTexts))] = sha256.Sum256(row)
	})
	if !ok || len(c.rows) > maxComparedRows {
		return nil, err
	}
	return c, nil
}

// finishComparison reports whether the topic has exactly the rows of c. All transactions that were visible to
// beginComparison must have arrived in the replication stream. A row that has changed since then counts as a
// difference.
func (ex *examiner) finishComparison(t *table, c *comparison) (equal bool, err error) {
	if t.state != store.Following {
		return false, nil
	}
	if err := ex.progress.mark(); err != nil {
		return false, err
	}
	for key, sum := range c.rows {
		if previous, err := t.writer.Previous([]byte(key)); err != nil || sha256.Sum256(previous.Row) != sum {
			return false, err
		}
	}
	equal = true
	ok, err := ex.keysWithin(t, c.bounds, c.since, t.writer.Next(), func(key []byte) bool {
		_, equal = c.rows[string(key)]
		return equal
	})
	return ok && equal, err
}
