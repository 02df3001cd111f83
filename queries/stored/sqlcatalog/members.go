package sqlcatalog

import (
	"context"
	"encoding/json"

	"leat/codecs"
	"leat/log"
	"leat/log/bus"
	"leat/log/tiered"
	"leat/queries/output"
	"leat/queries/spec/sqltable"
	"leat/queries/stored/summaries"
)

// Declared columns are matched to the members of the oldest record of the first partition that has one. Unlike the
// newest record, it does not change with each write. If it is in the object store, a summary has its members.

const (
	// membersSummary is the name of a summary that has the oldest record of a partition, with null for each value.
	membersSummary = "members"
	// maxMembersBytes limits that summary.
	maxMembersBytes = 64 << 10
)

// matchMembers calls d.MatchMembers if that applies to the table. While the members of the oldest record are unknown
// and the store does not deliver it, the oldest record on the disks takes its place. It fails if there is none.
func (c *Catalog) matchMembers(ctx context.Context, d *sqltable.Definition, t bus.Topic) (unread error) {
	if d.Writable() != nil || d.HasLines() {
		return nil
	}
	for number := range t.Partitions {
		p, err := c.config.Topics.Partition(t.Name, number)
		if err != nil {
			continue
		}
		if p.Local > p.First && unread == nil {
			var record []byte
			if record, unread = c.oldestInStore(ctx, t, p); record != nil {
				d.MatchMembers(record)
				return nil
			}
		}
		if record, ok, _ := c.recordAt(t, p, tiered.FirstLocal(p)); ok { // the query reports that error
			d.MatchMembers(record)
			return nil
		}
	}
	return unread
}

// oldestInStore returns a record with the members of the oldest one of a partition with objects, or nil. The only
// errors are those of the store.
func (c *Catalog) oldestInStore(ctx context.Context, t bus.Topic, p bus.Partition) ([]byte, error) {
	if s := c.summaries.Load(t.ID, p, membersSummary); s.End == p.First+1 && json.Valid(s.Value) {
		return s.Value, nil
	}
	record, ok, err := c.recordAt(t, p, p.First)
	if tiered.IsUnreadable(err) {
		return nil, err
	}
	if !ok {
		return nil, nil
	}
	members := withoutValues(record)
	if len(members) <= maxMembersBytes {
		c.summaries.Save(ctx, t.ID, membersSummary, summaries.Summary{Partition: p, End: p.First + 1, Value: members})
	}
	return members, nil
}

// recordAt returns the value of the first record of a partition from an offset on.
func (c *Catalog) recordAt(t bus.Topic, p bus.Partition, from log.Offset) (value []byte, ok bool, _ error) {
	if from >= p.Next {
		return nil, false, nil
	}
	frames, from, err := output.ReadRemaining(c.config.Topics, c.config.Topics, t.Name, p.Partition, from, 1, nil)
	records := frames.Records(from)
	r, ok := records.Next()
	return r.Value, ok, err
}

// withoutValues returns an object in JSON that has the members of a record, all of them null.
func withoutValues(record []byte) []byte {
	sampled := &sqltable.Definition{Sampled: true}
	sampled.Infer([][]byte{record})
	out := []byte{'{'}
	for i, name := range sampled.ColumnNames() {
		if i > 0 {
			out = append(out, ',')
		}
		out = append(codecs.AppendJSONString(out, name), ":null"...)
	}
	return append(out, '}')
}
