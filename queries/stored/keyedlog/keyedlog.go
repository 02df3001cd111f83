// Package keyedlog writes and reads the log that has the keyed state of a query, see package dataflow/keyed.
//
// The log is the topic output.Keyed. A record has the key of an entry. Its value is the byte 1 followed by the entry's
// value, or the byte 0 for a deletion. The entries of an epoch are followed by a record with the key FF, which is
// appended in the transaction of the epoch's checkpoint. Its value is an End: the uvarints Epoch, Generation and Begin,
// and then for each space the bytes node and space and the uvarints Entries and Encoded.
//
// Only the records from Begin up to that last record belong to the epoch. Records that belong to no epoch were written
// by a job that stopped before its commit, and do not count. Within an epoch a key has only one value.
package keyedlog

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"maps"
	"slices"

	"leat/dataflow/keyed"
	"leat/internal/fault"
	"leat/log"
)

const (
	endKey      = "\xff"
	deletedByte = 0
	liveByte    = 1
)

// End describes an epoch that has entries in the log.
type End struct {
	// Epoch and Generation are those of its checkpoint.
	Epoch, Generation uint64
	// Begin is the offset of its first record, and Next the offset after its last one.
	Begin, Next log.Offset
	// TimeMs is the append time of its last record. It is set by a Reader.
	TimeMs int64
	// Sizes are those of the spaces after the epoch.
	Sizes map[keyed.ID]keyed.Size
}

func (e *End) encode() []byte {
	value := binary.AppendUvarint(binary.AppendUvarint(nil, e.Epoch), e.Generation)
	value = binary.AppendUvarint(value, uint64(e.Begin))
	for _, id := range slices.SortedFunc(maps.Keys(e.Sizes), func(x, y keyed.ID) int {
		return cmp.Or(cmp.Compare(x.Node, y.Node), cmp.Compare(x.Space, y.Space))
	}) {
		value = binary.AppendUvarint(append(value, id.Node, id.Space), uint64(e.Sizes[id].Entries))
		value = binary.AppendUvarint(value, uint64(e.Sizes[id].Encoded))
	}
	return value
}

func decodeEnd(r *log.Record) (End, error) {
	src, bad := bytes.NewReader(r.Value), false
	number := func() uint64 {
		n, err := binary.ReadUvarint(src)
		bad = bad || err != nil
		return n
	}
	e := End{Epoch: number(), Generation: number(), Begin: log.Offset(number()), Next: r.Offset + 1}
	e.TimeMs = r.TimeMs
	for e.Sizes = map[keyed.ID]keyed.Size{}; src.Len() >= 2 && !bad; {
		node, _ := src.ReadByte()
		space, _ := src.ReadByte()
		e.Sizes[keyed.ID{Node: node, Space: space}] = keyed.Size{Entries: int64(number()), Encoded: int64(number())}
	}
	if bad || src.Len() > 0 || e.Begin < 0 || e.Begin > r.Offset {
		return End{}, errDamaged(r.Offset)
	}
	return e, nil
}

func errDamaged(at log.Offset) error {
	return fault.New(fault.Corrupt, "corrupt_record", "the log of the keyed state has a damaged record at offset %d", at)
}
