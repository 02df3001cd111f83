package tablewrite

import (
	"context"
	"iter"
	"maps"
	"slices"

	"leat/log"
	"leat/log/bus"
)

// appendBytes is the size at which the records for a partition continue in another block, and above which the blocks
// of several partitions do not share a command.
const appendBytes = 8 << 20

// Attempt is one run of a statement: what it has read of its table, and the records that it is going to write.
type Attempt struct {
	write  *write
	locked map[int32]log.Offset // the ends of the locked partitions; nil without a lock
	ends   map[int32]log.Offset // from before the first read; nil if the statement does not read its table
	read   map[int32]bool

	// Deletions are appended first, because UPDATE may give a row the key that another row had. finish moves them to
	// records.
	deletions, records blocks
}

// blocks has records by their partitions. Records without a key are in bus.AnyPartition.
type blocks map[int32][]log.Block

func newAttempt(w *write, locked map[int32]log.Offset) *Attempt {
	return &Attempt{write: w, locked: locked, read: map[int32]bool{}, deletions: blocks{}, records: blocks{}}
}

// ReadKeys has to be called before the statement reads the rows with some keys. The node must already have the records
// that were acknowledged before the statement began.
func (a *Attempt) ReadKeys(ctx context.Context, keys [][]byte) error {
	partitions := make([]int32, len(keys))
	for i, key := range keys {
		partitions[i] = a.partitionOf(key)
	}
	return a.beginRead(ctx, partitions)
}

// ReadAll is like ReadKeys for a read that may need any row.
func (a *Attempt) ReadAll(ctx context.Context) error {
	return a.beginRead(ctx, allPartitions(a.write.topic))
}

// Ends returns the offsets at which the reads of the statement have to stop, for those partitions that have one.
func (a *Attempt) Ends() map[int32]log.Offset { return a.locked }

// IsDelayed reports whether the statement has taken a lock, or has waited for another write or been refused by one.
func (a *Attempt) IsDelayed() bool { return a.locked != nil || a.write.contended }

func allPartitions(topic bus.Topic) (all []int32) {
	for p := range topic.Partitions {
		all = append(all, p)
	}
	return all
}

func (a *Attempt) beginRead(ctx context.Context, partitions []int32) (err error) {
	for _, p := range partitions {
		a.read[p] = true
	}
	switch {
	case a.ends != nil:
	case a.locked != nil:
		a.ends = a.locked
	default:
		a.ends, err = a.takeEnds(ctx)
	}
	return err
}

// takeEnds returns the stable offsets of all partitions, once it is the statement's turn. The write would be refused
// because of the open transactions in the partitions that are read. So it first waits for them, outside its turn.
func (a *Attempt) takeEnds(ctx context.Context) (map[int32]log.Offset, error) {
	w := a.write
	withheld := map[int32]log.Offset{}
	for p := range a.read {
		at, err := w.log.Partition(w.topic.Name, p)
		if err != nil {
			return nil, err
		}
		if at.HeldBy != nil {
			withheld[p], w.metProducer = at.End(), w.metProducer || !at.HeldBy.IsLock()
		}
	}
	if len(withheld) > 0 && !lacksLocks(w.log.CheckLocks(ctx)) {
		w.turn.leave()
		if err := w.awaitStable(ctx, withheld); err != nil {
			return nil, err
		}
	}
	if _, err := w.takeTurn(ctx, nil); err != nil {
		return nil, err
	}
	ends := make(map[int32]log.Offset, w.topic.Partitions)
	for p := range w.topic.Partitions {
		at, err := w.log.Partition(w.topic.Name, p)
		if err != nil {
			return nil, err
		}
		ends[p] = at.Next
	}
	return ends, nil
}

// Put adds the record of a row. key is nil if the table has none.
func (a *Attempt) Put(key, value []byte) { a.add(a.records, key, value) }

// Delete adds a record that deletes the row of a key. It precedes the records of Put.
func (a *Attempt) Delete(key []byte) { a.add(a.deletions, key, nil) }

func (a *Attempt) add(to blocks, key, value []byte) {
	partition := a.partitionOf(key)
	list := to[partition]
	if len(list) == 0 || len(list[len(list)-1].Bytes) >= appendBytes {
		list = append(list, log.Block{})
		to[partition] = list
	}
	list[len(list)-1].Add(key, value)
}

func (a *Attempt) partitionOf(key []byte) int32 {
	if key == nil {
		return bus.AnyPartition
	}
	return a.write.log.KeyPartition(key, a.write.topic.KeyHash, a.write.topic.Partitions)
}

// finish puts the deletions before the rows. The first rows of a partition share a block with its last deletions.
func (a *Attempt) finish() {
	for partition, list := range a.deletions {
		if rows := a.records[partition]; len(rows) > 0 {
			list[len(list)-1].Append(&rows[0])
			list = append(list, rows[1:]...)
		}
		a.records[partition] = list
	}
	a.deletions = nil
	// Only a single Append can leave the choice of a partition to the log.
	if keyless := a.records[bus.AnyPartition]; len(keyless) > 1 || keyless != nil && a.hasRead() {
		a.records = blocks{a.write.anyPartition(): keyless}
	}
}

func (a *Attempt) hasRead() bool { return a.ends != nil }

func (a *Attempt) isEmpty() bool { return len(a.records) == 0 }

// isSmall reports whether the records fit in one command.
func (a *Attempt) isSmall() bool {
	count := 0
	for _, list := range a.records {
		count += len(list)
	}
	return count <= 1 || a.sizeBytes() <= appendBytes
}

func (a *Attempt) sizeBytes() (size int) {
	for _, list := range a.records {
		for i := range list {
			size += len(list[i].Bytes)
		}
	}
	return size
}

// partitions returns those that the attempt has read or is going to write, in ascending order.
func (a *Attempt) partitions() []int32 {
	all := slices.AppendSeq(slices.Collect(maps.Keys(a.read)), maps.Keys(a.records))
	slices.Sort(all)
	return slices.Compact(all)
}

// expectedEnd returns the end that one of the attempt's partitions must still have, or bus.AnyEnd.
func (a *Attempt) expectedEnd(partition int32) log.Offset {
	if !a.hasRead() {
		return bus.AnyEnd
	}
	return a.ends[partition]
}

// holdsAt reports whether the partitions of the attempt are among some with given ends, and end as it expects.
func (a *Attempt) holdsAt(ends map[int32]log.Offset) bool {
	return !slices.ContainsFunc(a.partitions(), func(p int32) bool {
		end, found := ends[p]
		return !found || a.hasRead() && end != a.ends[p]
	})
}

// recordsOf iterates over the records of blocks that a statement has made, which are therefore well formed.
func recordsOf(list ...log.Block) iter.Seq[*log.Record] {
	return func(yield func(*log.Record) bool) {
		var r log.Record
		for _, block := range list {
			records, ok := block.Records(0, 0), false
			for r, ok = records.Next(); ok; r, ok = records.Next() {
				if !yield(&r) {
					return
				}
			}
		}
	}
}
