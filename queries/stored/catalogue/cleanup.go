package catalogue

import (
	"cmp"

	"leat/log/bus"
)

// Cleanup lists the data of a version of a query that is still to be deleted.
type Cleanup struct {
	ID    string `json:"id"`
	Shard uint64 `json:"shard"`
	// KV is the namespace of a sink, whose shard has the sink's progress. KVShard is only read: old documents
	// have that shard in place of KV, or 0 if it equals Shard.
	KV      string `json:"kv,omitempty"`
	KVShard uint64 `json:"kv_shard,omitempty"`
}

// PutCleanup schedules the logs and the checkpoints of versions for deletion. Rows that they wrote to sinks are kept.
func (c *Catalogue) PutCleanup(t *bus.Txn, versions ...*Query) {
	for _, q := range versions {
		left := Cleanup{ID: q.ID, Shard: q.Shard}
		for i := range q.Sinks {
			left.KV = cmp.Or(q.Sinks[i].Namespace, left.KV)
		}
		t.Puts = append(t.Puts, left.Doc())
	}
}

// Doc returns the document that stores c.
func (c Cleanup) Doc() bus.Doc { return bus.Doc{Key: CleanupPrefix + c.ID, Value: bus.EncodeDoc(c)} }
