// Package summaries keeps what statements have learned about records in the object store, so that later ones need not
// download them again. Package tiered describes the documents. Any of them may be missing.
//
// Only partitions with objects get summaries.
package summaries

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"leat/log"
	"leat/log/bus"
	"leat/log/tiered"
)

const (
	// maxPerPartition limits the summaries of a partition, since each change of a schema or a declaration makes new ones.
	maxPerPartition = 8
	// txnBytes is the size from which the summaries of further partitions go into another transaction.
	txnBytes = 512 << 10
	// saveTime limits how long a statement waits for a write. After a failure, none is tried for pauseTime.
	saveTime  = time.Second
	pauseTime = 10 * time.Second
)

// Store reads and writes summaries. It is safe for concurrent use.
type Store struct {
	docs     bus.Documents
	clock    bus.Clock
	failedAt atomic.Pointer[time.Time]
}

// New returns the Store of a node.
func New(docs bus.Documents, clock bus.Clock) *Store { return &Store{docs: docs, clock: clock} }

// Summary describes records of a partition before the offset End.
type Summary struct {
	Partition bus.Partition
	End       log.Offset
	Value     []byte
}

// Load returns the summary with a name that reaches furthest. Its End is 0 if there is none, or if it cannot be read.
func (s *Store) Load(topic uint64, p bus.Partition, name string) Summary {
	found := Summary{Partition: p}
	docs, _ := s.docs.Docs(p.Shard, tiered.SummaryPrefix(topic, p.Partition))
	for _, doc := range docs {
		if end, has := tiered.ParseSummaryKey(doc.Key); has == name && end > found.End {
			found.End, found.Value = end, doc.Value
		}
	}
	return found
}

// Save replaces the summaries with a name in some partitions, and reports whether it has succeeded. It continues when
// ctx ends, because a statement that is cancelled has still done the work.
func (s *Store) Save(ctx context.Context, topic uint64, name string, all ...Summary) bool {
	if at := s.failedAt.Load(); at != nil && s.clock.Now().Sub(*at) < pauseTime {
		return false
	}
	slices.SortFunc(all, func(a, b Summary) int { return cmp.Compare(a.Partition.Shard, b.Partition.Shard) })
	for len(all) > 0 {
		txn := bus.Txn{Shard: all[0].Partition.Shard}
		for bytes := 0; len(all) > 0 && all[0].Partition.Shard == txn.Shard && bytes < txnBytes; all = all[1:] {
			key := tiered.SummaryKey(topic, all[0].Partition.Partition, all[0].End, name)
			txn.Puts = append(txn.Puts, bus.Doc{Key: key, Value: all[0].Value})
			txn.Deletes = append(txn.Deletes, s.displaced(topic, all[0].Partition, key)...)
			bytes += len(key) + len(all[0].Value)
		}
		saving, stop := context.WithTimeout(context.WithoutCancel(ctx), saveTime)
		_, err := s.docs.Transact(saving, txn)
		stop()
		if err != nil {
			s.failedAt.Store(new(s.clock.Now()))
			return false
		}
	}
	return true
}

// displaced returns the keys of the summaries that have to go for a new one: those with its name, and the oldest
// others.
func (s *Store) displaced(topic uint64, p bus.Partition, key string) (keys []string) {
	docs, _ := s.docs.Docs(p.Shard, tiered.SummaryPrefix(topic, p.Partition)) // after an error, the next write tidies up
	slices.SortFunc(docs, func(a, b bus.Doc) int { return cmp.Compare(b.Version, a.Version) })
	_, name := tiered.ParseSummaryKey(key)
	kept := 1
	for _, doc := range docs {
		switch _, has := tiered.ParseSummaryKey(doc.Key); {
		case doc.Key == key:
		case has == name || kept == maxPerPartition:
			keys = append(keys, doc.Key)
		default:
			kept++
		}
	}
	return keys
}
