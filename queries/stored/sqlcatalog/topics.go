package sqlcatalog

import (
	"cmp"

	"leat/internal/fault"
	"leat/internal/howto"
	"leat/log/bus"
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
	compacted, err := l.isCompacted(t.Name)
	if err != nil {
		return nil, err
	}
	d := &sqltable.Definition{Name: t.Name, Kind: sqltable.Topic, Topic: t.Name, Changes: compacted, Rows: l.rows(t)}
	d.Mirrored = t.Mirrored
	return d, l.names.DescribeTopic(l.ctx, d, r, func() [][]byte { return l.newest(t.Name) })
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
	if d.Writable() == nil && !d.HasLines() {
		d.MatchMembers(l.first(t))
	}
	return d, nil
}

func (c *Catalog) isCompacted(topic string) (bool, error) {
	if c.config.Settings == nil {
		p, err := c.config.Topics.Partition(topic, 0)
		return p.Compacted, err
	}
	own, err := c.config.Settings(topic)
	return own.Retention.Cleanup.Compacts(), err
}

// rows estimates the rows of a topic by its offsets.
func (c *Catalog) rows(t bus.Topic) (n int64) {
	for number := range t.Partitions {
		p, _ := c.config.Topics.Partition(t.Name, number) // one that cannot be reached counts as empty
		n += int64(p.Next-p.First) - p.Hidden
	}
	return n
}

// newest returns the sample of a topic.
func (l *lookup) newest(topic string) [][]byte {
	return sample.NewReader(l.ctx, l.config.Topics, l.config.Topics).Newest(topic, sqltable.SampleRows)
}

// first returns the oldest record of the first partition that has one, or nil. Unlike the newest record, it does not
// change with each write.
func (c *Catalog) first(t bus.Topic) []byte {
	for number := range t.Partitions {
		if p, err := c.config.Topics.Partition(t.Name, number); err == nil && p.Next > p.First {
			frames, _ := c.config.Topics.Read(t.Name, number, p.First, 1, nil) // the query reports that error
			records := frames.Records(p.First)
			if r, ok := records.Next(); ok {
				return r.Value
			}
		}
	}
	return nil
}
