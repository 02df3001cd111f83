package tablewrite

import (
	"context"
	"iter"
	"maps"
	"slices"

	"leat/log"
	"leat/log/bus"
)

// appendBytes is the size at which a partition's block is full and the next one begins. It also limits the total size
// of the blocks in one command.
const appendBytes = 8 << 20

// Attempt is one run of a statement: what it has read of its table, and the records that it is going to write.
type Attempt struct {
	write  *write
	locked map[int32]log.Offset // end offsets of the locked partitions; nil without a lock
	ends   map[int32]log.Offset // end offsets before the first read; nil if the table is not read
	read   map[int32]bool
	// condition is that of Require, or nil.
	condition Condition

	// Deletions are appended first, because UPDATE may give a row the key that another row had. finish moves them to
	// records.
	deletions, records blocks
}

// blocks maps partitions to their records. Records without a key are under bus.AnyPartition.
type blocks map[int32][]log.Block

func newAttempt(w *write, locked map[int32]log.Offset) *Attempt {
	return &Attempt{write: w, locked: locked, read: map[int32]bool{}, deletions: blocks{}, records: blocks{}}
}

// ReadKeys must be called before the statement reads the rows with the given keys. The node must already have the
// records that were acknowledged before the statement began.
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

// Ends returns the offsets at which the statement must stop reading the locked partitions. It is nil without a lock.
func (a *Attempt) Ends() map[int32]log.Offset { return a.locked }

// IsDelayed reports whether the statement has taken a lock, waited for another write, or conflicted with one.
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

// takeEnds waits for the statement's turn, and returns the stable offsets of all partitions. An open transaction in a
// partition that the statement reads would make its write fail. So takeEnds first waits for such transactions to end,
// without holding the turn.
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
	if len(withheld) > 0 {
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

// Put adds a record. key is nil if the table has none.
func (a *Attempt) Put(key, value []byte) { a.add(a.records, key, value) }

// Delete adds a tombstone for key. Tombstones are written before the records of Put.
func (a *Attempt) Delete(key []byte) { a.add(a.deletions, key, nil) }

// Records iterates over the records so far. Those with the same key come in the order in which they are written.
func (a *Attempt) Records() iter.Seq[*log.Record] {
	var all []log.Block
	for _, of := range []blocks{a.deletions, a.records} {
		for _, partition := range slices.Sorted(maps.Keys(of)) {
			all = append(all, of[partition]...)
		}
	}
	return recordsOf(all...)
}

// Rewrite replaces the value of each record of Put by the result of change.
func (a *Attempt) Rewrite(change func(key, value []byte) ([]byte, error)) error {
	old := a.records
	a.records = blocks{}
	for partition, list := range old {
		delete(old, partition)
		for r := range recordsOf(list...) {
			value, err := change(r.Key, r.Value)
			if err != nil {
				return err
			}
			a.Put(r.Key, value)
		}
	}
	return nil
}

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

// finish moves the deletions in front of the rows in a.records. In each partition, the last block of deletions is
// merged with the first block of rows.
func (a *Attempt) finish() {
	for partition, list := range a.deletions {
		if rows := a.records[partition]; len(rows) > 0 {
			list[len(list)-1].Append(&rows[0])
			list = append(list, rows[1:]...)
		}
		a.records[partition] = list
	}
	a.deletions = nil
	// The log can choose the partition only for a single, unconditional Append. Otherwise choose it here.
	if keyless := a.records[bus.AnyPartition]; len(keyless) > 1 ||
		keyless != nil && (a.hasRead() || a.write.grouped) {
		partition, stored := a.write.log.KeylessPartition(a.write.topic)
		a.records, a.write.stored = blocks{partition: keyless}, stored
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

// partitions returns the partitions that the attempt has read or will write, in ascending order.
func (a *Attempt) partitions() []int32 {
	all := slices.AppendSeq(slices.Collect(maps.Keys(a.read)), maps.Keys(a.records))
	slices.Sort(all)
	return slices.Compact(all)
}

// addTo adds the records to t, with the expectations under which they may be stored.
func (a *Attempt) addTo(t *bus.Txn) {
	topic := a.write.topic.Name
	for _, p := range a.partitions() {
		if !a.write.passes() {
			t.Expects = append(t.Expects, bus.Expectation{Topic: topic, Partition: p, End: a.expectedEnd(p)})
		}
		for _, block := range a.records[p] {
			t.Appends = append(t.Appends, bus.Append{Topic: topic, Partition: p, Block: block})
		}
	}
}

// expectedEnd returns the end offset that partition must still have at the commit, or bus.AnyEnd.
func (a *Attempt) expectedEnd(partition int32) log.Offset {
	if !a.hasRead() {
		return bus.AnyEnd
	}
	return a.ends[partition]
}

// holdsAt reports whether the attempt is still valid under a lock with the end offsets ends: all its partitions are
// locked, and none has changed since it was read.
func (a *Attempt) holdsAt(ends map[int32]log.Offset) bool {
	return !slices.ContainsFunc(a.partitions(), func(p int32) bool {
		end, found := ends[p]
		return !found || a.hasRead() && end != a.ends[p]
	})
}

// recordsOf iterates over the records in list. The blocks must come from a statement, and so be well formed.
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
