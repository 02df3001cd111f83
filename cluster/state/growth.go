package state

import (
	"leat/cluster/internal/wire"
	"leat/log"
)

// Estimator tells how many bytes operations would add to the Usage of a State.
type Estimator struct{ state *State }

// Estimator returns the estimator of the state.
func (s *State) Estimator() Estimator { return Estimator{s} }

// Doc returns the memory of an existing document, which replacing or deleting it frees. It is 0 if there is none.
func (e Estimator) Doc(key string) int64 {
	d := e.state.Doc(key)
	if d.Version == 0 {
		return 0
	}
	return DocMemory(key, d.Value, d.ExpiresMs > 0)
}

// Key returns the growth for an idempotency key. It is 0 if the key is known, or replaces an older one.
func (e Estimator) Key(id PartitionID, key KeyHash) int64 {
	p := e.state.partitions[id]
	if p == nil || len(p.keys.kept) >= keyWindowOf(e.state.keyed) && p.keys.kept[0].entry.UntilMs <= e.state.logTimeMs {
		return 0
	}
	if _, known := p.keys.find(key); known {
		return 0
	}
	return keyBytes
}

// Producer returns the growth for a batch of a producer. It is 0 if the producer is known, or replaces another one.
func (e Estimator) Producer(partition PartitionID, id int64) int64 {
	if _, known := e.state.Producers.Find(partition, id); known || len(e.state.ProducersToEvict(partition, true)) > 0 {
		return 0
	}
	return producerBytes
}

// Commit returns the growth for the offset of a group. It is 0 if the group has an offset there, unless the note grows
// by more than a few digits.
func (e Estimator) Commit(c Commit) int64 {
	had, known := e.state.groups.Get(groupOffset{id: c.ID})
	if !known {
		return groupOffset{id: c.ID, note: c.Note}.memory() + c.Note.size()
	}
	if more := c.Note.size() - had.note.size(); more > noteEntryBytes {
		return more
	}
	return 0
}

// Leases returns the growth for leasing up to limit records before the offset end.
func (e Estimator) Leases(id GroupID, end log.Offset, limit int) int64 {
	return int64(min(limit, e.state.Windows().Fresh(id, end))) * JobBytes
}

// Jobs returns the growth for adding jobs to a queue, which may have yet to begin.
func (e Estimator) Jobs(id GroupID, jobs int) int64 {
	if e.state.queues.find(id).number == 0 {
		return int64(jobs)*JobBytes + queueBytes
	}
	return int64(jobs) * JobBytes
}

// Import returns the memory of the documents that the operations of an Import write, and of those that they replace.
func (e Estimator) Import(ops []byte) (added, freed int64) {
	for r := (wire.Reader{Rest: ops}); len(r.Rest) > 0 && r.Err == nil; {
		if r.Rest[0] != tagPut {
			_, r.Rest, r.Err = decodeOp(r.Rest)
			continue
		}
		r.Byte()
		key, d := readPut(&r)
		added += DocMemory(key, d.Value, d.ExpiresMs > 0)
		freed += e.Doc(key)
	}
	return added, freed
}
