package localstore

import (
	"fmt"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2"
)

// TestIndexesOfLongKeysAreSmall: a seek reads the top level of the index of each table. That stays small for long keys
// that differ only at their ends, also after a compaction. Other keys keep their small blocks.
func TestIndexesOfLongKeysAreSmall(t *testing.T) {
	t.Parallel()
	const keys = 500
	for _, c := range []struct {
		name, format string
		blockBytes   int
	}{
		{"different beginnings", "k%-4000d", minBlockBytes},
		{"different ends", "k%04000d", 64 << 10},
	} {
		s := open(t, newFolder(Config{}), byLetter)
		ingest := func(position string) {
			must(t, s.Ingest(t.Context(), []byte(position), func(table Writer) {
				for i := range keys {
					table.Put(fmt.Appendf(nil, c.format, 1000+i), []byte(position))
				}
			}))
		}
		checkIndexes := func(after string) {
			// The first Ingest also flushes a table that has only the position, which is stored at KeyLimit.
			levels, err := s.db.SSTables(pebble.WithProperties(), pebble.WithKeyRangeFilter([]byte("k"), []byte("l")))
			must(t, err)
			if len(slices.Concat(levels...)) == 0 {
				t.Errorf("%s, after %s: no table has the keys", c.name, after)
			}
			for _, tables := range levels {
				for _, table := range tables {
					if p := table.Properties; p.IndexSize > p.DataSize/indexShare {
						t.Errorf("%s, after %s: an index of %d bytes for %d", c.name, after, p.IndexSize, p.DataSize)
					}
				}
			}
		}
		cursor, err := s.NewCursor(nil, nil)
		must(t, err)
		ingest("1")
		checkIndexes("Ingest")
		if cursor.First() {
			t.Errorf("%s: a cursor sees later entries", c.name)
		}
		must(t, cursor.Close())
		ingest("2")
		must(t, s.db.Compact(t.Context(), []byte("a"), []byte(KeyLimit), false))
		checkIndexes("a compaction")
		value, _, err := s.Get(nil, fmt.Appendf(nil, c.format, 1000+keys/2))
		if err != nil || string(value) != "2" || s.blockBytes != c.blockBytes {
			t.Errorf("%s: %q in blocks of %d bytes, %v", c.name, value, s.blockBytes, err)
		}
	}
}
