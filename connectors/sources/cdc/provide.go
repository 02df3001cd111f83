package cdc

import (
	"context"
	"time"

	"leat/log/bus"
	"leat/queries/source"
	"leat/queries/source/store"
)

// described reports whether a topic of a source exists, and the description of its table too.
func (d *driver) described(name string) bool {
	topic, exists := d.host.Topics.Topic(name)
	at, located := d.host.Topics.Locate(name, 0)
	if !exists || !located || !topic.Owned {
		return false
	}
	doc, err := d.host.Docs.Doc(at.Shard, store.TableKey(topic.Source(), topic.ID))
	return err == nil && doc.Version != 0
}

// provide creates the topics of a source and the descriptions of their tables, where they are missing. The run of the
// source adds the columns that found lacks.
func (d *driver) provide(ctx context.Context, e *entry, found descriptions) error {
	for _, t := range e.Tables {
		if d.described(t.Topic) {
			continue
		}
		topic, err := d.host.Topics.CreateOwned(ctx, t.Topic, e.Shard)
		if err != nil {
			return err
		}
		table, key := found[t.Topic], store.TableKey(e.Spec.Name, topic.ID)
		table.Name, table.Topic, table.State, table.Request = t.Name, t.Topic, store.Waiting, t.Request
		_, err = bus.RetryMoving(ctx, func() (bus.TxnResult, error) {
			return d.host.Docs.Transact(ctx, bus.Txn{
				Shard: d.host.Catalogue.ShardOf(&e.Entry), Fence: &bus.Fence{Key: key},
				Puts: []bus.Doc{{Key: key, Value: bus.EncodeDoc(table)}},
			})
		})
		if err != nil && !bus.IsFenced(err) {
			return err
		}
	}
	return d.host.Topics.Barrier(ctx, d.host.Catalogue.ShardOf(&e.Entry), e.Topics()...)
}

// A run waits for provide in the call that has changed its source, because only that call knows the columns. It takes
// over if the call has made no progress for provideTime, as after a crash.
const (
	provideTime = 2 * time.Second
	providePoll = 5 * time.Millisecond
)

// awaitTopics returns once all topics of a source exist and their tables are described.
func (d *driver) awaitTopics(ctx context.Context, e *entry) error {
	for _, t := range e.Tables {
		for until := d.host.Node.Clock.Now().Add(provideTime); !d.described(t.Topic); {
			if d.host.Node.Clock.Now().After(until) {
				if err := d.host.CheckCurrent(ctx, &e.Entry); err != nil {
					return err
				}
				return d.provide(ctx, e, nil)
			}
			if !d.host.Node.Sleep(ctx, providePoll) {
				return ctx.Err()
			}
		}
	}
	return nil
}

func (d *driver) Provide(ctx context.Context, e *source.Entry, tables map[string]store.Table) error {
	return d.provide(ctx, entryOf(e), tables)
}
