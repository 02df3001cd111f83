package state

import (
	"cmp"
	"maps"
	"slices"

	"leat/cluster/internal/wire"
	"leat/log"
)

// AppendPartitionID appends the encoded ID of a partition.
func AppendPartitionID(dst []byte, id PartitionID) []byte {
	return wire.AppendUint(wire.AppendUint(dst, id.Topic), id.Partition)
}

// ReadPartitionID decodes what AppendPartitionID has encoded.
func ReadPartitionID(r *wire.Reader) PartitionID {
	return PartitionID{Topic: r.Uint(), Partition: int32(r.Int())}
}

// ComparePartitions orders partitions by topic ID, and then by number.
func ComparePartitions(a, b PartitionID) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}

func sortedPartitions[V any](m map[PartitionID]V) []PartitionID {
	return slices.SortedFunc(maps.Keys(m), ComparePartitions)
}

func readTopic(r *wire.Reader) Topic {
	t := Topic{ID: r.Uint()}
	t.SetKind(r.Byte())
	t.CreatedMs, t.Name = r.Int(), r.String()
	t.Shards = make([]uint64, r.Count())
	for i := range t.Shards {
		t.Shards[i] = r.Uint()
	}
	return t
}

func readRemember(r *wire.Reader, timed bool) Remember {
	o := Remember{ID: ReadPartitionID(r)}
	copy(o.Key[:], r.Take(uint64(len(o.Key))))
	copy(o.Entry.Body[:], r.Take(uint64(len(o.Entry.Body))))
	o.Entry.Base = log.Offset(r.Uint())
	o.Entry.Count = int(r.Uint())
	if timed {
		o.Entry.UntilMs = r.Int()
	}
	return o
}

func skipPut(r *wire.Reader) {
	r.View() // key
	r.View() // value
	for range 4 {
		r.Uint()
	}
}
