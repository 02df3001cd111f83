package catalogue

import (
	"fmt"
	"hash/fnv"

	"leat/log/bus"
	"leat/queries/stored/checkpoint"
)

// TablesFingerprint returns a hash of the schemas (keys and columns) of the database tables that version q reads. It
// covers tables that are read at consistent cuts, directly or through upstream queries. It returns "" if there are no
// such tables.
func (q *Query) TablesFingerprint() string {
	var shapes []any
	for _, s := range q.Parsed.Topics() {
		if s.Table != nil && s.Described != nil {
			shapes = append(shapes, s.Described.Key, s.Described.Row.Stored())
		} else if s.Table != nil && s.Writer != nil && s.Writer.Sources != nil {
			shapes = append(shapes, s.Writer.Key, s.Writer.Row.Stored())
		}
	}
	if shapes == nil {
		return ""
	}
	hash := fnv.New64a()
	hash.Write(bus.EncodeDoc(shapes))
	return fmt.Sprintf("%016x", hash.Sum64())
}

// HasOutdatedResults reports whether q has adopted new columns or keys of its tables that are not yet in its results.
// saved is the checkpoint of q.
func (q *Query) HasOutdatedResults(saved *checkpoint.Checkpoint) bool {
	return q.Parsed != nil && !saved.Completed && saved.WholeTables != "" && saved.WholeTables != q.TablesFingerprint()
}
