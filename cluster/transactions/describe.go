package transactions

import (
	"context"

	"leat/log/bus"
)

// Transaction describes a transactional ID. If it is unknown, the error is NotFound "unknown_transaction".
func (c *Coordinator) Transaction(ctx context.Context, id string) (bus.Transaction, error) {
	s, err := c.read(ctx, id, true)
	if err != nil {
		return bus.Transaction{}, err
	}
	if s.version == 0 {
		return bus.Transaction{}, errUnknown(id)
	}
	return s.describe(c.topics), nil
}

// ListTransactions describes the transactional IDs of a shard, sorted by ID. With openOnly, it reads only those whose
// transaction is open or ending. The IDs of statements are listed only while it is.
func (c *Coordinator) ListTransactions(ctx context.Context, shard uint64, openOnly bool) ([]bus.Transaction, error) {
	if err := c.shards.ConfirmOthers(ctx, shard); err != nil {
		return nil, err
	}
	prefix := statusPrefix
	if openOnly {
		prefix = timerPrefix
	}
	docs, err := c.shards.Docs(shard, prefix)
	if err != nil {
		return nil, err
	}
	list := make([]bus.Transaction, 0, len(docs))
	for _, d := range docs {
		var s stored
		if openOnly {
			s, err = c.read(ctx, d.Key[len(prefix):], false)
		} else {
			s, err = c.decode(shard, d)
		}
		if err != nil {
			return nil, err
		}
		if s.phase.unfinished() || !openOnly && !s.IsStatement() {
			list = append(list, s.describe(c.topics))
		}
	}
	return list, nil
}

// describe converts a status for clients. It leaves out the partitions of deleted topics.
func (s status) describe(topics PartitionResolver) bus.Transaction {
	t := bus.Transaction{Transactor: s.Transactor, State: s.phase.name(), TimeoutMs: s.timeoutMs, StartedMs: s.startedMs}
	for _, p := range s.records {
		if topic := topics.TopicByID(p.Topic); topic != nil {
			t.Partitions = append(t.Partitions, bus.TopicPartition{Topic: topic.Name, Partition: p.Partition})
		}
	}
	return t
}
