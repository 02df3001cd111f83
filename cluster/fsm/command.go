package fsm

import (
	"fmt"
	"slices"
	"strings"

	"leat/cluster/internal/wire"
	"leat/cluster/proposal"
	"leat/cluster/state"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
)

// append appends a block to a partition. The result has the base offset, whether the block is a duplicate, and the
// number of records.
func (a *applier) append(index uint64, c *proposal.Append) (proposal.Code, []byte) {
	if c.Block.Count == 0 || !a.isReadable(c) {
		return proposal.Unreadable, nil
	}
	if code := a.store.writable(c.Partition); code != proposal.OK {
		return code, nil
	}
	f := a.frame(index, c.Partition)
	if a.lacksKeys(c) {
		return proposal.Keyless, nil
	}
	if c.Keyed {
		if seen, ok := a.store.state.Key(c.Partition, c.Key); ok {
			if seen.Body != c.Body {
				return proposal.KeyConflict, nil
			}
			return proposal.OK, a.appended(seen.Base, true, seen.Count)
		}
	}
	if c.Producer != nil {
		if code, body, appends := a.checkProducer(c); !appends {
			return code, body
		}
	}
	base := f.add(c.Block)
	if c.Producer != nil {
		a.rememberBatch(c, base)
	}
	if c.Keyed {
		seen := state.KeyEntry{Base: base, Count: c.Block.Count, Body: c.Body}
		if c.Lasting {
			seen.UntilMs = a.store.state.KeyUntilMs()
		}
		a.do(state.Remember{ID: c.Partition, Key: c.Key, Entry: seen})
	}
	return proposal.OK, a.appended(base, false, c.Block.Count)
}

// isReadable reports whether a partition can take the block of an append.
func (a *applier) isReadable(c *proposal.Append) bool {
	// An old entry may have more than a log accepts. An error there would end the node at every start.
	return len(c.Block.Bytes) <= log.MaxBatchBytes && (slices.Contains(a.lost, c.Partition) || c.Block.Check() == nil)
}

// lacksKeys reports whether the partition is compacted and one of the records has no key.
func (a *applier) lacksKeys(c *proposal.Append) bool {
	p := a.store.state.Partition(c.Partition)
	return p != nil && p.Compaction.Active() && c.Block.LacksKeys()
}

// appended encodes the result of an append.
func (a *applier) appended(base log.Offset, duplicate bool, count int) []byte {
	a.body = wire.AppendUint(wire.AppendBool(wire.AppendUint(a.body[:0], base), duplicate), count)
	return a.body
}

// transact applies a transaction. The result has a base offset for each append, a version for each put and delete, and
// the number of records for each trim. If any part is invalid, the whole transaction is refused before anything is
// changed.
func (a *applier) transact(index uint64, c *proposal.Txn) (code proposal.Code, body []byte, err error) {
	if (mover{a}).isMoving(c) {
		return proposal.Moving, nil, nil
	}
	if c.Fence != nil {
		if code, body := a.check(c.Fence); code != proposal.OK {
			return code, body, nil
		}
	}
	if c.Follows != nil {
		if have := a.store.state.Doc(c.Follows.Key); have.Version == 0 || !c.Follows.Holds(have.Value) {
			return proposal.Fenced, wire.AppendUint(nil, have.Version), nil
		}
	}
	if code := a.expect(index, c.Expects); code != proposal.OK {
		return code, nil, nil
	}
	if c.Copy != nil {
		if code, err := a.resolve(c); code != proposal.OK || err != nil {
			return code, nil, err
		}
	}
	mirrors := len(c.Puts) > 0 && strings.HasPrefix(c.Puts[0].Key, bus.MirrorPrefix)
	for i := range c.Appends {
		if code := a.store.writable(c.Appends[i].Partition); code != proposal.OK {
			return code, nil, nil
		}
		if !a.isReadable(&c.Appends[i]) {
			return proposal.Unreadable, nil, nil
		}
		// The original of a mirrored topic may have records without keys from before it was compacted.
		if !mirrors && a.lacksKeys(&c.Appends[i]) {
			return proposal.Keyless, nil, nil
		}
	}
	for _, trim := range c.Trims {
		if a.store.writable(trim.ID) == proposal.Moving {
			return proposal.Moving, nil, nil
		}
	}
	for i := range c.Appends {
		f := a.frame(index, c.Appends[i].Partition)
		if c.Appends[i].Block.Count == 0 {
			body = wire.AppendUint(body, f.next)
			continue
		}
		body = wire.AppendUint(body, uint64(f.add(c.Appends[i].Block)))
	}
	if len(c.Appends) > 0 && len(c.Appends)+len(c.Puts)+len(c.Deletes) > 1 {
		a.hold()
	}
	a.publish(func() {
		for _, put := range c.Puts {
			body = wire.AppendUint(body, a.put(put))
		}
		for _, key := range c.Deletes {
			body = wire.AppendUint(body, a.delete(key))
		}
		if c.Reassign != nil {
			mover{a}.reassign(c.Reassign)
		}
	})
	a.expireLateSummaries(c.Puts)
	for _, trim := range c.Trims {
		a.endSegment(index, trim)
		body = wire.AppendUint(body, a.trim(trim))
	}
	return proposal.OK, body, nil
}

// check returns Fenced and the current version unless the document of the fence has the expected version.
func (a *applier) check(fence *proposal.Fence) (proposal.Code, []byte) {
	if have := a.store.state.Doc(fence.Key).Version; have != fence.Version {
		return proposal.Fenced, wire.AppendUint(nil, have)
	}
	return proposal.OK, nil
}

// put writes a document and returns its version. The caller holds store.mu.
func (a *applier) put(c proposal.Put) uint64 {
	s := a.store.state
	now := s.LogTimeMs()
	d := state.Doc{Value: c.Value, Version: s.DocVersion() + 1, CreatedMs: now, UpdatedMs: now}
	have := s.Doc(c.Key)
	if have.Version != 0 {
		d.CreatedMs = have.CreatedMs
	}
	a.store.history.noteReplaced(c.Key, have, now)
	if c.TTLMs > 0 {
		d.ExpiresMs = now + c.TTLMs
	}
	a.doLocked(state.Put{Key: c.Key, Doc: d})
	return d.Version
}

// delete removes a document and returns the version of the removal, 0 if there was no document. The caller holds
// store.mu.
func (a *applier) delete(key string) uint64 {
	s := a.store.state
	if s.Doc(key).Version == 0 {
		return 0
	}
	version := s.DocVersion() + 1
	delete(a.store.history.cuts, key)
	a.doLocked(state.Delete{Key: key, Version: version})
	return version
}

// endSegment begins a new segment in the partition of a trim with a negative offset, unless the present one is empty or
// the entry is being applied again. Replicas need not agree on their segments, so an older node may ignore the request.
func (a *applier) endSegment(index uint64, t state.Trim) {
	p := a.store.logs[t.ID]
	if p == nil || t.First >= 0 {
		return
	}
	if end := p.End(); end.Next > end.Segment && end.RaftIndex < log.RaftIndex(index) {
		_ = p.Seal() // if the partition has failed, the next append reports it
	}
}

// trim moves a partition's first offset forward and returns by how much. The proposer has checked that the new offset
// is not past the end of the partition; that cannot be checked here, because the partition may be ahead while entries
// are applied again. The files are removed after the next checkpoint.
func (a *applier) trim(trim state.Trim) uint64 {
	p, have := a.store.logs[trim.ID], a.store.state.Partition(trim.ID)
	if p == nil || trim.First <= have.First {
		return 0
	}
	moved := uint64(trim.First - have.First)
	a.publish(func() { a.store.history.trimmed[trim.ID] = a.store.state.LogTimeMs() })
	a.recordRelease(trim.ID, have.Objects.Before(trim.First))
	p.Trim(trim.First) // first, because the state then forgets which of the records were aborted
	hadObjects := len(have.Objects) > 0
	a.do(trim)
	if hadObjects {
		a.expireSummaries(trim.ID)
	}
	if have.OpenTxns() > 0 {
		p.Wake() // the stable offset may have moved
	}
	return moved
}

// createTopic creates a topic. The result has its ID and its number of partitions, even if the topic already exists.
func (a *applier) createTopic(t state.Topic) (proposal.Code, []byte) {
	s, code := a.store.state, proposal.TopicExists
	have := s.Topic(t.Name)
	if have == nil {
		t.ID, t.CreatedMs = s.LastTopic()+1, s.LogTimeMs()
		if t.Owned { // the source may have moved since the command was proposed
			if others := s.SourceTopics(t.Source()); len(others) > 0 && others[0].Owned {
				t.Shards = others[0].Shards
			}
		}
		a.do(state.CreateTopic{Topic: t})
		code, have = proposal.OK, &t
	}
	return code, wire.AppendUint(wire.AppendUint(nil, have.ID), uint64(len(have.Shards)))
}

// growTopic adds the missing partitions to a topic. The result has its ID and its new number of partitions.
func (a *applier) growTopic(t state.Topic) (proposal.Code, []byte) {
	have := a.store.state.Topic(t.Name)
	if have == nil {
		return proposal.NoTopic, nil
	}
	if more := len(t.Shards) - len(have.Shards); more > 0 {
		grown := *have
		grown.Shards = append(slices.Clip(have.Shards), t.Shards[len(have.Shards):]...)
		a.do(state.CreateTopic{Topic: grown})
		have = &grown
	}
	return proposal.OK, wire.AppendUint(wire.AppendUint(nil, have.ID), uint64(len(have.Shards)))
}

// deleteTopic deletes a topic and returns its ID.
func (a *applier) deleteTopic(have *state.Topic) (proposal.Code, []byte) {
	if have == nil {
		return proposal.NoTopic, nil
	}
	a.do(state.DeleteTopic{Name: have.Name})
	return proposal.OK, wire.AppendUint(nil, have.ID)
}

// open opens the partitions that are not open yet.
func (a *applier) open(index uint64, ids []state.PartitionID) error {
	for _, id := range ids {
		if a.store.state.Partition(id) != nil {
			continue
		}
		if err := a.openNew(index, id); err != nil {
			return err
		}
	}
	return nil
}

// openNew opens a partition that is new to the state. It is empty on every replica, see reopened.go.
func (a *applier) openNew(index uint64, id state.PartitionID) error {
	if !a.held {
		a.dir.mu.Lock()
		defer a.dir.mu.Unlock()
	}
	if err := a.setAside(index, id); err != nil {
		return fmt.Errorf("set the old files of partition %v aside: %w", id, err)
	}
	p, err := a.dir.openPartition(id, &log.SyncPoint{})
	if err != nil {
		return fault.New(fault.Corrupt, "corrupt", "open a new partition: %w", err)
	}
	a.do(state.Open{ID: id})
	a.publish(func() { a.store.logs[id] = p })
	return nil
}

// drop removes the partitions of a topic from the state. Their files are kept until the next checkpoint is durable,
// because after a crash before that, the topic's entries are applied again.
func (a *applier) drop(topic uint64) {
	var dropped []state.PartitionID
	for _, id := range a.store.state.Partitions() {
		if id.Topic != topic {
			continue
		}
		a.recordRelease(id, a.store.state.Partition(id).Objects)
		a.remove(id)
		dropped = append(dropped, id)
	}
	a.do(state.Drop{Topic: topic})
	for _, id := range dropped {
		a.expireSummaries(id)
	}
}

// remove closes the log of a partition that leaves the state.
func (a *applier) remove(id state.PartitionID) {
	p := a.store.logs[id]
	a.dropFrame(id)
	a.publish(func() {
		delete(a.store.logs, id)
		delete(a.store.replayed, id)
		delete(a.store.history.txns, id)
		delete(a.store.history.trimmed, id)
		a.store.dropped = append(a.store.dropped, id)
	})
	_ = p.Close() // running reads can still finish
}

// compare records the contents of the replica at this index, from which the digest is computed later.
func (a *applier) compare(index uint64) {
	s := a.store
	next := pendingDigest{index: index, appended: a.digests.appendedSum}
	complete := a.digests.complete
	for _, id := range s.state.Partitions() {
		p := s.logs[id]
		// While entries are applied again after a crash, partitions may already be ahead of them.
		complete = complete && p.LastRaftIndex() < log.RaftIndex(index)
		next.ends = append(next.ends, partitionEnd{id, p.Next()})
	}
	a.digests.appendedSum, a.digests.complete = 0, true
	if complete {
		a.publish(func() { next.view = s.freezeState() })
		a.digests.add(&next)
	}
}
