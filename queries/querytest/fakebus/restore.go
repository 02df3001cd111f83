package fakebus

import (
	"maps"

	"leat/log"
	"leat/log/bus"
)

// Restored returns another bus with what this one has now, as if it had been restored from a backup. Append times are
// not kept, and no partition may have been trimmed.
func (b *Bus) Restored() (*Bus, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	r := New()
	r.docs, r.version, r.nowMs, r.timeMs = maps.Clone(b.docs), b.version+1, b.nowMs, b.timeMs
	for _, shard := range append(b.DataShards(), bus.MetaShard) {
		r.docs[docKey{shard, bus.RestoredKey}] = bus.Doc{Key: bus.RestoredKey, Version: r.version}
	}
	for name, t := range b.topics {
		r.lastID = t.ID - 1
		if _, err := r.create(name, t.Partitions, t.shard, t.Internal); err != nil {
			return nil, err
		}
		r.topics[name].Owned, r.topics[name].Mirrored = t.Owned, t.Mirrored
		for p, part := range t.parts {
			if err := r.appendAll(part, name, int32(p)); err != nil {
				return nil, err
			}
		}
	}
	r.lastID = b.lastID
	return r, nil
}

// appendAll appends the records of a partition of another bus.
func (b *Bus) appendAll(from *log.Partition, topic string, p int32) error {
	for at := log.Offset(0); at < from.Next(); {
		frames, err := from.Read(at, 1<<20, nil)
		if err != nil {
			return err
		}
		var block log.Block
		records := frames.Records(at)
		for r, ok := records.Next(); ok; r, ok = records.Next() {
			block.Add(r.Key, r.Value)
		}
		if _, err := b.append(bus.Append{Topic: topic, Partition: p, Block: block}); err != nil {
			return err
		}
		at = frames.Next()
	}
	return nil
}
