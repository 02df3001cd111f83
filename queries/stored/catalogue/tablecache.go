package catalogue

import (
	"leat/internal/memory"
	"leat/log/bus"
	"leat/queries/plan/sourcetable"
	"leat/queries/source/store"
	"leat/queries/spec"
	"leat/queries/stored/decoded"
)

// StoredTable is the description that a source has stored for a table, and the one for plans. It is immutable.
type StoredTable struct {
	Stored    store.Table
	Described *spec.SourceTable
}

// TableCache keeps the tables whose descriptions have not changed. Describing a table takes longer than a SELECT by
// key, especially if an enum has many labels. The zero value is ready for use. It is safe for concurrent use.
type TableCache struct{ tables decoded.Cache[StoredTable] }

// CountIn is like decoded.Cache.CountIn.
func (c *TableCache) CountIn(pool *memory.Pool) { c.tables.CountIn(pool) }

// Load returns the table of a topic that a source owns, or the zero value if none has been stored. shard is that of its
// partition. A nil c keeps nothing.
func (c *TableCache) Load(docs bus.DocReader, shard uint64, topic bus.Topic) (StoredTable, error) {
	if c == nil {
		c = new(TableCache)
	}
	return c.tables.Load(docs, shard, store.TableKey(topic.Source(), topic.ID), func(doc bus.Doc) (StoredTable, error) {
		stored, err := bus.DecodeDoc[store.Table](doc)
		return StoredTable{Stored: stored, Described: sourcetable.Describe(topic.Name, &stored)}, err
	})
}
