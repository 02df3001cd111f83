package state

import (
	"leat/cluster/internal/wire"
	"leat/log"
)

// Compaction says which records the replicas of a partition may remove by themselves. The zero value is that of a
// partition that was never compacted.
type Compaction struct {
	// Through is the offset up to which every replica soon has only the newest record of each key, and SinceMs is the log
	// time at which it was set.
	Through log.Offset
	SinceMs int64
	// Deletions is the offset below which the records that delete a key may be missing. Whoever read a key before
	// Through was set has had time to read that it was deleted.
	Deletions log.Offset
	// Ended says that the topic is no longer compacted. The partition keeps its gaps, but loses no more records.
	Ended bool
}

// Began reports whether the partition may have gaps.
func (c Compaction) Began() bool { return c.SinceMs > 0 }

// Active reports whether the partition is compacted now, so that each new record needs a key.
func (c Compaction) Active() bool { return c.Began() && !c.Ended }

// Compact sets the Compaction of a partition.
type Compact struct {
	ID PartitionID
	Compaction
}

// Append implements Op.
func (o Compact) Append(dst []byte) []byte {
	tag := byte(tagCompact)
	if o.Ended {
		tag = tagCompactEnded
	}
	dst = wire.AppendUint(AppendPartitionID(append(dst, tag), o.ID), o.Through)
	return wire.AppendUint(wire.AppendUint(dst, o.SinceMs), o.Deletions)
}

func readCompaction(r *wire.Reader, ended bool) Compaction {
	return Compaction{
		Through: log.Offset(r.Uint()), SinceMs: int64(r.Uint()), Deletions: log.Offset(r.Uint()), Ended: ended,
	}
}

// Apply implements Op.
func (o Compact) Apply(s *State) {
	if p := s.partitions[o.ID]; p != nil {
		p.Compaction = o.Compaction
	}
}
