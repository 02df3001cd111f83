package confirmation

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"leat/log"
	"leat/log/bus"
	"leat/queries/node/supervisor"
)

const (
	// maxGapMs is the longest time between two confirmations that does not count as an interruption.
	maxGapMs = 3000
	// The pauses between two writes. busyPause applies to the next busyWrites writes after a change, because windows are
	// then waiting for the next confirmation of the idle partitions.
	idlePause  = time.Second
	busyPause  = 250 * time.Millisecond
	busyWrites = 4
	// writeTimeout limits one write.
	writeTimeout = 5 * time.Second
)

// Fetch describes a fetch that has reached the last stable offset of a partition, and whose records are stored.
type Fetch struct {
	Sent time.Time  // a time just before the request was sent
	End  log.Offset // the mirror's end offset after these records
	Open bool       // the broker withholds further records because of an open transaction
}

// Publisher stores the confirmations of one run of a source. Confirm, Interrupt and Keep are safe for concurrent use,
// and do not block.
type Publisher struct {
	docs   bus.Documents
	node   supervisor.Node
	shard  uint64
	source string

	mu     sync.Mutex
	topics map[uint64]Topic
	kept   []uint64 // see Keep; nil = all

	// Only the goroutine that calls Publish uses the following fields.
	inherited map[uint64]Topic // what earlier runs have stored; nil before the first load
	stored    map[uint64]Topic // nil after an error, when the documents are unknown
	beat      heartbeat
	version   uint64 // version of the heartbeat document, which fences each write
	busy      int    // remaining writes with busyPause
}

// NewPublisher returns the publisher for the partitions that a source has in a shard.
func NewPublisher(docs bus.Documents, node supervisor.Node, shard uint64, source string) *Publisher {
	return &Publisher{docs: docs, node: node, shard: shard, source: source, topics: map[uint64]Topic{}}
}

// Confirm records f as a confirmation of a partition. Calls for one partition must be in the order of the fetches.
func (p *Publisher) Confirm(topic uint64, partition int32, f Fetch) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if missing := int(partition) + 1 - len(p.topics[topic]); missing > 0 {
		p.topics[topic] = append(p.topics[topic], make(Topic, missing)...)
	}
	at, ms := &p.topics[topic][partition], f.Sent.UnixMilli()
	grown := at.AtMs == 0 || f.End != at.End
	if ms < at.AtMs || ms-at.AtMs > maxGapMs {
		at.interrupt()
	}
	if grown {
		*at = Partition{End: f.End, CurrentMs: at.CurrentMs}
	} else if f.Open {
		at.endSilence()
	}
	at.AtMs, at.CurrentMs = ms, cmp.Or(at.CurrentMs, ms)
	if at.SinceMs == 0 && !f.Open && !grown { // the records of a long poll can be younger than its request
		at.SinceMs = ms
	}
}

// Interrupt records that a fetch has failed. The time until the next confirmation does not count as silence.
func (p *Publisher) Interrupt(topic uint64, partition int32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if t := p.topics[topic]; int(partition) < len(t) {
		t[partition].interrupt()
	}
}

// Keep makes the next write delete the confirmations of all topics whose IDs are not in topics.
func (p *Publisher) Keep(topics []uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.kept = append([]uint64{}, topics...)
}

// Run calls Publish until ctx ends.
func (p *Publisher) Run(ctx context.Context) {
	for pause := busyPause; p.node.Sleep(ctx, pause); {
		if err := p.Publish(ctx); err != nil && ctx.Err() == nil {
			p.node.Logger.Debug("sources: cannot store confirmations", "source", p.source, "err", err)
		}
		pause = idlePause
		if p.busy > 0 {
			pause = busyPause
			p.busy--
		}
	}
}

// Publish stores what has changed since its last call, in one transaction.
func (p *Publisher) Publish(ctx context.Context) error {
	if p.stored == nil {
		if err := p.load(); err != nil {
			return err
		}
	}
	topics, key := p.snapshot(), heartbeatKey(p.source)
	txn := bus.Txn{Shard: p.shard, Fence: &bus.Fence{Key: key, Version: p.version}}
	beat := heartbeat{}
	for _, id := range slices.Sorted(maps.Keys(topics)) {
		beat[id] = topics[id].heartbeatMs()
		if !slices.EqualFunc(p.stored[id], topics[id], followsByHeartbeat) {
			txn.Puts = append(txn.Puts, bus.Doc{Key: topicKey(p.source, id), Value: bus.EncodeDoc(topics[id])})
			p.busy = busyWrites
		}
	}
	for _, id := range slices.Sorted(maps.Keys(p.beat)) {
		if _, kept := topics[id]; !kept {
			txn.Deletes = append(txn.Deletes, topicKey(p.source, id))
		}
	}
	if txn.Puts == nil && maps.Equal(beat, p.beat) {
		return nil
	}
	txn.Puts = append(txn.Puts, bus.Doc{Key: key, Value: bus.EncodeDoc(beat)})
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	result, err := p.docs.Transact(ctx, txn)
	if err != nil {
		p.stored = nil
		return err
	}
	p.stored, p.beat, p.version = topics, beat, result.Versions[len(txn.Puts)-1]
	return nil
}

// load reads the documents. If they are outdated, the fence refuses the next write.
func (p *Publisher) load() error {
	beat, version, err := bus.LoadDoc[heartbeat](p.docs, p.shard, heartbeatKey(p.source))
	if err != nil {
		return err
	}
	stored := map[uint64]Topic{}
	for id, ms := range beat {
		if stored[id], err = loadTopic(p.docs, p.shard, topicKey(p.source, id), ms); err != nil {
			return err
		}
	}
	p.stored, p.beat, p.version = stored, beat, version
	if p.inherited == nil {
		p.inherited = stored
	}
	return nil
}

// snapshot returns the confirmations of this run, combined with those of earlier runs.
func (p *Publisher) snapshot() map[uint64]Topic {
	nowMs := p.node.Clock.Now().UnixMilli()
	p.mu.Lock()
	defer p.mu.Unlock()
	all := map[uint64]Topic{}
	for id, earlier := range p.inherited {
		all[id] = Topic(nil).after(earlier)
	}
	for id, t := range p.topics {
		for i := range t {
			if nowMs-t[i].AtMs > maxGapMs { // otherwise it would hold back the heartbeat of the others
				t[i].interrupt()
			}
		}
		all[id] = t.after(p.inherited[id])
	}
	maps.DeleteFunc(all, func(id uint64, _ Topic) bool { return p.kept != nil && !slices.Contains(p.kept, id) })
	return all
}

// after returns a copy of t that continues the confirmations of an earlier run.
func (t Topic) after(earlier Topic) Topic {
	all := make(Topic, max(len(t), len(earlier)))
	copy(all, t)
	for i, old := range earlier {
		old.interrupt()
		if all[i].AtMs == 0 {
			all[i] = old
		} else if all[i].End == old.End {
			all[i].EarlierMs += old.EarlierMs
		}
	}
	return all
}

// heartbeatMs returns the entry of the topic in the heartbeat; 0 if no partition is silent.
func (t Topic) heartbeatMs() (ms int64) {
	for _, p := range t {
		if p.SinceMs != 0 && (ms == 0 || p.AtMs < ms) {
			ms = p.AtMs
		}
	}
	return ms
}

// followsByHeartbeat reports whether a newer heartbeat is enough to turn a stored confirmation into the next one.
func followsByHeartbeat(stored, next Partition) bool {
	if stored.SinceMs != 0 {
		stored.AtMs = next.AtMs
	}
	return stored == next
}
