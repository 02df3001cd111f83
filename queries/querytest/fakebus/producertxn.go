package fakebus

import (
	"strings"

	"leat/log"
	"leat/log/bus"
)

// transactions is what transactions of producers have done to a partition. At most one is open.
type transactions struct {
	open    *bus.OpenTransaction
	records int64 // of the open one
	aborted []bus.OffsetRange
	locked  bool // by a bus.Lock
}

// transactor returns the producer of an ID. One that begins with "$" belongs to a statement.
func transactor(id string) bus.Transactor {
	if strings.HasPrefix(id, "$") {
		return bus.Transactor{ID: id, Producer: bus.MaxStatementProducer}
	}
	return bus.Transactor{ID: id}
}

// Begin appends records in the transaction of a producer, and leaves it open. The partition must have no other one.
func (b *Bus) Begin(id, topic string, p int32, values ...[]byte) (end func(commit bool), err error) {
	var block log.Block
	for _, v := range values {
		block.Add(nil, v)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	first, err := b.append(bus.Append{Topic: topic, Partition: p, Block: block})
	if err != nil {
		return nil, err
	}
	part := b.topics[topic].parts[p]
	own := b.transactions[part]
	own.open = &bus.OpenTransaction{Transactor: transactor(id), First: first, StartedMs: b.nowMs}
	own.records = int64(block.Count)
	b.transactions[part] = own
	return func(commit bool) {
		b.mu.Lock()
		defer b.mu.Unlock()
		own := b.transactions[part]
		own.open = nil
		if !commit {
			own.aborted = append(own.aborted, bus.OffsetRange{From: first, To: first + log.Offset(own.records)})
		}
		b.transactions[part] = own
		part.Wake()
	}, nil
}

// committed returns the offsets of a partition, and the filter for its readers.
func (b *Bus) committed(part *log.Partition) (bus.Partition, log.Filter) {
	b.mu.Lock()
	defer b.mu.Unlock()
	own, p := b.transactions[part], bus.Partition{First: part.First(), Next: part.Next()}
	if own.open != nil {
		p.Withheld = int64(p.Next - own.open.First)
		p.Next, p.HeldBy, p.Delayed = own.open.First, own.open, p.Withheld-own.records
	}
	for _, r := range own.aborted {
		p.Hidden += int64(r.To - r.From)
	}
	if own.aborted == nil {
		return p, log.Filter{End: p.Next}
	}
	return p, log.Filter{End: p.Next, Hidden: func(from, to log.Offset) (begin, end log.Offset) {
		for _, r := range own.aborted {
			if r.To > from && r.From < to {
				return max(from, r.From), min(to, r.To)
			}
		}
		return to, to
	}}
}

// Lag returns how many records can be read from an offset up to p.Next.
func (b *Bus) Lag(topic string, p bus.Partition, from log.Offset) (int64, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	from = max(from, p.First)
	records := max(0, p.Next-from)
	if t, ok := b.topics[topic]; ok && p.Hidden > 0 {
		for _, r := range b.transactions[t.parts[p.Partition]].aborted {
			records -= max(0, min(r.To, p.Next)-max(r.From, from))
		}
	}
	return int64(records), nil
}
