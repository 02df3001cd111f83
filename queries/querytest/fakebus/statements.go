package fakebus

import (
	"bytes"
	"context"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
)

// StatementLog implements tablewrite.Log.
type StatementLog struct{ *Sinks }

// SQL returns the log to which statements write.
func (b *Bus) SQL() StatementLog { return StatementLog{b.Sinks()} }

// Topic implements tablewrite.Log.
func (l StatementLog) Topic(name string) (bus.Topic, bool) { return l.bus.Topic(name) }

// DeleteBefore implements statements.Records.
func (l StatementLog) DeleteBefore(_ context.Context, topic string, p int32, before log.Offset) (_, _ int64, _ error) {
	return 0, 0, l.bus.Trim(topic, p, before)
}

// KeylessPartition implements tablewrite.Log. It takes the first partition.
func (l StatementLog) KeylessPartition(bus.Topic) (partition int32, stored func()) {
	return 0, func() {}
}

// Locate implements tablewrite.Log.
func (l StatementLog) Locate(topic string, partition int32) (bus.Location, bool) {
	at, err := l.bus.Partition(topic, partition)
	return bus.Location{Shard: at.Shard, Local: true}, err == nil
}

// Partition implements tablewrite.Log.
func (l StatementLog) Partition(topic string, partition int32) (bus.Partition, error) {
	return l.bus.Partition(topic, partition)
}

// Producers implements tablewrite.Log. It returns only the producer of the open transaction.
func (l StatementLog) Producers(_ context.Context, topic string, partition int32) ([]bus.ProducerState, error) {
	at, err := l.bus.Partition(topic, partition)
	if at.HeldBy == nil {
		return nil, err
	}
	return []bus.ProducerState{{ID: at.HeldBy.Producer, OpenFrom: at.HeldBy.First}}, nil
}

// Wait implements tablewrite.Log.
func (l StatementLog) Wait(topic string, partition int32, after log.Offset) (<-chan struct{}, error) {
	return l.bus.Wait(topic, partition, after)
}

// Append implements tablewrite.Log. It takes the first partition if any will do.
func (l StatementLog) Append(_ context.Context, a bus.Append) (bus.Appended, error) {
	if a.Partition == bus.AnyPartition {
		a.Partition = 0
	}
	return bus.Appended{Partition: a.Partition, Count: a.Block.Count}, l.bus.AppendBlock(a.Topic, a.Partition, a.Block)
}

// Transact implements tablewrite.Log. Bus.Interfere and Bus.Watch are for the commits of queries, and do not apply.
func (l StatementLog) Transact(_ context.Context, t bus.Txn) (result bus.TxnResult, err error) {
	b := l.bus
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, e := range t.Expects {
		topic := b.topics[e.Topic]
		if topic == nil {
			return result, unknownTopic(e.Topic)
		}
		switch part := topic.parts[e.Partition]; {
		case b.transactions[part].locked:
			return result, errLocked()
		case e.End != bus.AnyEnd && (part.Next() != e.End || b.transactions[part].open != nil):
			return result, fault.New(fault.Conflict, bus.CodePartitionChanged, "the partition has changed")
		}
	}
	for i := 0; i < len(t.Appends) && err == nil; i++ {
		_, err = b.append(t.Appends[i])
	}
	return result, err
}

func errLocked() error {
	return fault.New(fault.Conflict, bus.CodePartitionLocked, "the partition is locked")
}

// Lock implements tablewrite.Log. It does not wait for other locks. While the lock has records in a partition, that
// must have no transaction of Bus.Begin.
func (l StatementLog) Lock(ctx context.Context, topic bus.Topic, partitions []int32) (bus.Lock, error) {
	locks, err := l.LockAll(ctx, []bus.Topic{topic}, [][]int32{partitions})
	if err != nil {
		return nil, err
	}
	return locks[0], nil
}

// LockAll implements tablewrite.Log.
func (l StatementLog) LockAll(_ context.Context, topics []bus.Topic, partitions [][]int32) (locks []bus.Lock, _ error) {
	b := l.bus
	b.mu.Lock()
	defer b.mu.Unlock()
	var group []*lock
	for i, topic := range topics {
		t := b.topics[topic.Name]
		if t == nil {
			return nil, unknownTopic(topic.Name)
		}
		held := &lock{bus: b, topic: t, ends: map[int32]log.Offset{}, written: map[int32][]bus.OffsetRange{}}
		for _, p := range partitions[i] {
			if b.transactions[t.parts[p]].locked {
				return nil, errLocked()
			}
			held.ends[p] = t.parts[p].Next()
		}
		group = append(group, held)
	}
	for _, held := range group {
		for p := range held.ends {
			own := b.transactions[held.topic.parts[p]]
			own.locked = true
			b.transactions[held.topic.parts[p]] = own
		}
		held.group, locks = group, append(locks, held)
	}
	return locks, nil
}

// BeginPassing implements tablewrite.Log. The partitions get the records only at the commit, so all offsets are 0.
func (l StatementLog) BeginPassing(_ context.Context, topic bus.Topic, partitions []int32) (bus.Lock, error) {
	ends := map[int32]log.Offset{}
	for _, p := range partitions {
		ends[p] = 0
	}
	return &passing{lock: lock{bus: l.bus, ends: ends}, name: topic.Name}, nil
}

// passing is a lock that has locked nothing.
type passing struct {
	lock
	name string
	txn  bus.Txn // guarded by bus.mu
}

func (p *passing) Append(_ context.Context, partition int32, block log.Block) (log.Offset, error) {
	p.bus.mu.Lock()
	defer p.bus.mu.Unlock()
	p.txn.Appends = append(p.txn.Appends, bus.Append{Topic: p.name, Partition: partition, Block: block})
	return 0, nil
}

func (p *passing) Commit(ctx context.Context) error {
	_, err := p.bus.SQL().Transact(ctx, p.txn)
	return err
}

// lock implements bus.Lock.
type lock struct {
	bus     *Bus
	topic   *topic
	ends    map[int32]log.Offset
	written map[int32][]bus.OffsetRange // nil once the lock has ended; guarded by bus.mu
	group   []*lock                     // the locks that end together, including this one
}

func (l *lock) Ends() map[int32]log.Offset { return l.ends }

func (l *lock) Append(_ context.Context, partition int32, block log.Block) (log.Offset, error) {
	b, part := l.bus, l.topic.parts[partition]
	b.mu.Lock()
	defer b.mu.Unlock()
	base, err := b.append(bus.Append{Topic: l.topic.Name, Partition: partition, Block: block})
	if err != nil {
		return 0, err
	}
	own := b.transactions[part]
	if own.open == nil {
		own.open, own.records = &bus.OpenTransaction{Transactor: transactor(bus.LockPrefix), First: base}, 0
	}
	own.records += int64(block.Count)
	b.transactions[part] = own
	l.written[partition] = append(l.written[partition], bus.OffsetRange{From: base, To: part.Next()})
	return base, nil
}

func (l *lock) Committed(
	_ context.Context, partition int32, in bus.OffsetRange, want func(*log.Record) bool,
) (found []log.Record, _ error) {
	part := l.topic.parts[partition]
	_, filter := l.bus.committed(part)
	filter.End = in.To
	for from := in.From; from < in.To; {
		frames, err := part.ReadFiltered(filter, from, 1<<20, nil, true)
		if err != nil {
			return nil, err
		}
		records := frames.Records(from)
		for r, ok := records.Next(); ok && r.Offset < in.To; r, ok = records.Next() {
			if want(&r) {
				r.Key, r.Value = bytes.Clone(r.Key), bytes.Clone(r.Value)
				found = append(found, r)
			}
		}
		from = frames.Next()
	}
	return found, nil
}

func (l *lock) Commit(context.Context) error {
	l.end(true)
	return nil
}

func (l *lock) Abort() { l.end(false) }

func (l *lock) end(commit bool) {
	l.bus.mu.Lock()
	defer l.bus.mu.Unlock()
	for _, member := range l.group {
		member.release(commit)
	}
}

// release unlocks the partitions. The caller holds bus.mu.
func (l *lock) release(commit bool) {
	b := l.bus
	if l.written == nil {
		return
	}
	for p := range l.ends {
		part := l.topic.parts[p]
		own := b.transactions[part]
		own.locked = false
		if l.written[p] != nil {
			own.open = nil
		}
		if !commit {
			own.aborted = append(own.aborted, l.written[p]...)
		}
		b.transactions[part] = own
		part.Wake()
	}
	l.written = nil
}
