package split

import (
	"leat/cluster/fsm"
	"leat/cluster/state"
	"leat/log/bus"
)

// TableKey is the document of the metadata shard with the shard of each slot, a byte each. There is none until the
// first slots move.
const TableKey = "cluster/slots"

// slotsPerShard is the number of slots for each data shard that a cluster began with. Slot n begins in data shard
// n modulo their number, which is the shard that the hash of a namespace's name selects.
const slotsPerShard = 256

// Table says which shard has the namespaces of each slot.
type Table struct {
	named   int
	shards  []byte // empty while no slot has moved
	version uint64 // of the document
}

// NewTable returns the table of a cluster that began with so many data shards, from the document TableKey.
func NewTable(named int, value []byte, version uint64) Table { return Table{named, value, version} }

// TableOf returns the table in a replica of the metadata shard.
func TableOf(metadata *fsm.Store, named int) Table {
	doc, _ := metadata.Doc(TableKey)
	return NewTable(named, doc.Value, doc.Version)
}

func (t Table) count() int { return t.named * slotsPerShard }

// ShardOfSlot returns the shard of a slot.
func (t Table) ShardOfSlot(slot int) uint64 {
	if slot < len(t.shards) {
		return uint64(t.shards[slot])
	}
	return bus.MetaShard + 1 + uint64(slot%t.named)
}

// ShardOf returns the shard of the documents with the prefix of a namespace.
func (t Table) ShardOf(prefix string) uint64 {
	slot, _ := state.SlotOf(prefix, t.count())
	return t.ShardOfSlot(slot)
}

// assign returns the transaction that gives slots to a shard, unless the table has changed.
func (t Table) assign(slots []int, to uint64) bus.Txn {
	shards := make([]byte, t.count())
	for slot := range shards {
		shards[slot] = byte(t.ShardOfSlot(slot))
	}
	for _, slot := range slots {
		shards[slot] = byte(to)
	}
	return bus.Txn{
		Shard: bus.MetaShard, Fence: &bus.Fence{Key: TableKey, Version: t.version},
		Puts: []bus.Doc{{Key: TableKey, Value: shards}}, Frees: true,
	}
}
