package sqlcatalog

import (
	"cmp"
	"context"
	"slices"

	"leat/internal/fault"
	"leat/internal/howto"
	"leat/log"
	"leat/log/bus"
	"leat/log/tiered"
	"leat/queries/plan/sample"
	"leat/queries/spec/sqltable"
	"leat/queries/sql/sqlstate"
	"leat/queries/stored/authz"
	"leat/queries/stored/catalogue"
)

// topic returns the table of a topic without a declaration.
func (l *lookup) topic(t bus.Topic, r sqltable.Request) (*sqltable.Definition, error) {
	if err := authz.CheckTable(l.ctx, t.Name); err != nil {
		return nil, err
	}
	if t.Owned {
		return l.source(t)
	}
	if err := l.config.Topics.Barrier(l.ctx, bus.MetaShard, t.Name); err != nil {
		return nil, err
	}
	compacted, err := l.IsCompacted(t.Name)
	if err != nil {
		return nil, err
	}
	d := &sqltable.Definition{Name: t.Name, Kind: sqltable.Topic, Topic: t.Name, Changes: compacted, Rows: l.rows(t)}
	d.Mirrored = t.Mirrored
	var unread error
	err = l.names.DescribeTopic(l.ctx, d, r, func() (rows [][]byte) {
		// A statement that runs once keeps nothing of its guess, and fails if it needs a record that cannot be read.
		if rows, unread = l.newest(t.Name); len(rows) > 0 && r.Once {
			unread = nil
		}
		return rows
	})
	return d, cmp.Or(err, unread)
}

// newest returns the sample of a topic. With an error, it has only the records that could be read.
func (l *lookup) newest(topic string) ([][]byte, error) {
	records := &sampledRecords{topics: l.config.Topics}
	rows := sample.NewReader(l.ctx, l.config.Topics, records).Newest(topic, sqltable.SampleRows)
	return rows, cmp.Or(records.unread, context.Cause(l.ctx))
}

// sampledRecords reads the sample of a topic. Where the object store does not deliver records, it continues with those
// on the disk.
type sampledRecords struct {
	topics bus.TopicReader
	unread error // the last error of a read
}

// Read implements output.Reader.
func (s *sampledRecords) Read(topic string, p int32, from log.Offset, maxBytes int, buf []byte) (log.Frames, error) {
	frames, err := s.topics.Read(topic, p, from, maxBytes, buf)
	if err != nil && fault.KindOf(err) != fault.OutOfRange { // deleted records are no part of the sample
		s.unread = err
	}
	if !tiered.IsUnreadable(err) {
		return frames, err
	}
	at, err := s.topics.Partition(topic, p)
	if err != nil {
		return frames, err
	}
	return s.topics.Read(topic, p, max(from, at.Local), maxBytes, buf)
}

func (l *lookup) source(t bus.Topic) (*sqltable.Definition, error) {
	described, err := l.names.Tables.SourceTable(t.Name)
	if err != nil || described == nil {
		return nil, cmp.Or(err, error(fault.New(fault.Unavailable, "not_ready",
			`the columns of %q are not known yet; %s shows how far its source is`, t.Name, howto.ShowSource.For(t.Source()))))
	}
	d := sqltable.OfSource(described)
	table, err := l.storedTable(t)
	d.Rows = max(l.rows(t), table.Stored.Estimated) // the copy may just have begun
	d.Origins, d.UserTypes = originsOf(table), described.UserTypes
	return d, err
}

// storedTable returns the description of the table in the topic of a source.
func (c *Catalog) storedTable(t bus.Topic) (table catalogue.StoredTable, _ error) {
	at, err := c.config.Topics.Partition(t.Name, 0)
	if err == nil {
		table, err = c.sources.Load(c.config.Docs, at.Shard, t)
	}
	return table, err
}

// declared completes a declaration with what its topic has now.
func (l *lookup) declared(d *sqltable.Definition) (*sqltable.Definition, error) {
	if err := l.allow(l.ctx, d); err != nil || d.Kind == sqltable.View {
		return d, err
	}
	t, ok := l.config.Topics.Topic(d.Topic)
	if !ok || t.Owned {
		return nil, sqlstate.Errorf(sqlstate.UndefinedTable, "the topic %q of table %q has been deleted", d.Topic, d.Name).
			WithHint("Create the topic again, or DROP TABLE.")
	}
	d.Rows, d.Mirrored = l.rows(t), t.Mirrored
	return d, l.matchMembers(l.ctx, d, t)
}

// IsCompacted reports whether a topic keeps only the newest record of each key.
func (c *Catalog) IsCompacted(topic string) (bool, error) {
	if c.config.Settings == nil {
		p, err := c.config.Topics.Partition(topic, 0)
		return p.Compacted, err
	}
	own, err := c.config.Settings(topic)
	return own.Retention.Cleanup.Compacts(), err
}

// OrderedQueues returns the sorted groups of the topic's work queues that keep an order per key.
func (c *Catalog) OrderedQueues(topic string) (groups []string, err error) {
	if c.config.Settings == nil {
		return nil, nil
	}
	own, err := c.config.Settings(topic)
	for group, q := range own.Queues {
		if q.Ordered {
			groups = append(groups, group)
		}
	}
	slices.Sort(groups)
	return groups, err
}

// rows estimates the rows of a topic by its offsets.
func (c *Catalog) rows(t bus.Topic) (n int64) {
	for number := range t.Partitions {
		p, _ := c.config.Topics.Partition(t.Name, number) // one that cannot be reached counts as empty
		n += int64(p.Next-p.First) - p.Hidden
	}
	return n
}
