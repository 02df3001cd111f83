package snapshot

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"leat/codecs"
	"leat/log"
	"leat/queries/spec/sqltable"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

const (
	// maxLookups is the number of keys above which a table is scanned.
	maxLookups = 10_000
	// maxLookupBytes is the size of their rows above which it is scanned too, so that they are not in memory at once.
	maxLookupBytes = 32 << 20
)

// Found has the rows of a lookup.
type Found struct {
	log.Block
	positions []position // of the rows, if they are records of a topic
}

type position struct {
	partition int32
	offset    log.Offset
}

// uncommitted is the position of a pending record.
var uncommitted = position{offset: -1}

func (p position) sentence(topic string) string {
	if p == uncommitted {
		return fmt.Sprintf("This transaction has written the row to topic %q.", topic)
	}
	return fmt.Sprintf("The row is in topic %q, partition %d, at offset %d.", topic, p.partition, p.offset)
}

// BadRow returns the error for a row, counted from 0, that its table cannot decode.
func (f *Found) BadRow(table *sqltable.Definition, row int, reason string) error {
	e := sqlstate.OfRow(reason)
	hint := e.Hint
	if f.positions != nil {
		hint += " " + f.positions[row].sentence(table.Topic)
	}
	if table.Kind == sqltable.Declared {
		hint += " " + badRecordAdvice(table)
	}
	return e.WithHint("%s", strings.TrimSpace(hint))
}

// Lookup returns the JSON of the rows whose keys a statement needs, for one that reads no other table. found is false
// if the table has to be read by Run.
func (r *Reader) Lookup(ctx context.Context, t Table, m *Moment) (rows Found, found bool, err error) {
	if t.IsServed() || t.Kind == sqltable.Query || len(t.Needed)+len(t.Keys) == 0 {
		return r.lookup(ctx, t, m, nil)
	}
	topic, exists := r.config.Topics.Topic(t.Topic)
	partitions, err := partitionsOf(r.config.Topics, topic)
	if err != nil || !exists {
		return rows, false, err
	}
	frozen, ends := &frozenTopic{Topic: topic, partitions: partitions}, t.Ends
	if t.Kind == sqltable.Source {
		cut, err := r.cutOf(m, partitions[0].Shard, topic.Source())
		at := cut.Topics[topic.ID]
		if err != nil || !at.Whole || at.PendingColumns != nil || at.SchemaVersion != t.Described.SchemaVersion {
			return rows, false, err
		}
		ends = map[int32]log.Offset{0: at.End}
	}
	if err := cmp.Or(m.end(ctx, frozen), frozen.endAt(ends)); err != nil {
		return rows, false, err
	}
	return r.lookup(ctx, t, m, frozen)
}

// lookup is like Lookup. topic is nil unless the rows are in one.
func (r *Reader) lookup(
	ctx context.Context, t Table, m *Moment, topic *frozenTopic,
) (rows Found, found bool, err error) {
	switch {
	case t.Kind == sqltable.Namespace:
		if keys, ok := t.keys([]int{0}, func(row []codecs.Value) []byte { return []byte(row[0].Str) }); ok {
			rows.Block, err = r.readNamespace(ctx, t.Name, keys, 4*maxLookupBytes)
			return rows, true, err
		}
	case t.isView():
		return r.lookupInView(ctx, t, m)
	case topic != nil:
		if keys, ok := t.NeededKeys(); ok {
			if keys, ok = t.Pending.addRows(&rows, t, keys); ok {
				found, err = r.indexes.lookup(ctx, r.config.Topics, t, topic, keys, &rows)
				return rows, found, err
			}
		}
	}
	return rows, false, nil
}

// NeededKeys returns the record keys of the only rows that a statement needs of a table in a topic. ok is false if it
// may need others, or too many to look them up.
func (t Table) NeededKeys() (keys [][]byte, ok bool) {
	if !t.hasPlainRecords() || len(t.Keys) > maxLookups {
		return nil, false
	}
	if t.Keys != nil {
		return t.Keys, true
	}
	return t.keys(t.keyColumns(), t.RecordKey)
}

func (r *Reader) lookupInView(ctx context.Context, t Table, m *Moment) (rows Found, found bool, err error) {
	columns := t.keyColumns()
	anyNotation := func(column int) bool { return t.Columns[column].Inferred && t.Columns[column].Type.IsTime() }
	if len(columns) != len(t.Writer.Key) || slices.ContainsFunc(columns, anyNotation) {
		return rows, false, nil
	}
	groups, ok := t.keys(columns, func(row []codecs.Value) (group []byte) {
		for _, column := range columns {
			group = codecs.AppendKey(group, row[column])
		}
		return group
	})
	if !ok {
		return rows, false, nil
	}
	q, err := r.version(t.Writer)
	if err != nil {
		return rows, false, err
	}
	rows.Block, found, err = r.config.Views.Lookup(ctx, q, m.round(t.Writer, 4*maxLookupBytes), groups, maxLookupBytes)
	return rows, found, cmp.Or(explainDeleted(err), r.checkRewrite(ctx, t, m))
}

// hasPlainRecords reports whether the row of a key is the JSON in its newest record. It is not if a column
// needs more of the record than its value.
func (t Table) hasPlainRecords() bool {
	return t.Key != nil && (t.Kind == sqltable.Source || t.Writable() == nil) && !t.HasLines() &&
		t.RecordParts() == nil &&
		t.Options["start"] == nil && t.Options["table"] == nil && t.Options["filter"] == nil
}

func (t Table) keyColumns() (columns []int) {
	for _, name := range t.Key {
		columns = append(columns, slices.IndexFunc(t.Columns, func(c sqltable.Column) bool { return c.Name == name }))
	}
	return columns
}

// keys returns each combination of the needed values of some columns once, as encode makes it of a row. ok is false if
// the statement may need other values, or if there are too many.
func (t Table) keys(columns []int, encode func(row []codecs.Value) []byte) (keys [][]byte, ok bool) {
	count := 1
	for _, column := range columns {
		values, limited := t.Needed[column]
		if count *= len(values); !limited || count > maxLookups || !hasOneNotation(t.Columns[column].Type, values) {
			return nil, false
		}
	}
	row, keys := make([]codecs.Value, len(t.Columns)), make([][]byte, count)
	for i := range keys {
		rest := i
		for _, column := range columns {
			values := t.Needed[column]
			row[column], rest = values[rest%len(values)], rest/len(values)
		}
		keys[i] = encode(row)
	}
	slices.SortFunc(keys, bytes.Compare)
	return slices.CompactFunc(keys, bytes.Equal), true
}

// hasOneNotation reports whether all that is equal to one of some values of a type has the same key as that.
func hasOneNotation(t sqltype.Type, values []codecs.Value) bool {
	const exactFloats = 1 << 53
	switch t.Base {
	case sqltype.Float4, sqltype.Char, sqltype.Bytea, sqltype.TimeTZ, sqltype.Interval, sqltype.JSONB:
		return false
	case sqltype.Float8, sqltype.Numeric:
		return !t.Array && !slices.ContainsFunc(values, func(v codecs.Value) bool {
			return !v.IsFinite() || t.IsFloat() && math.Abs(v.AsFloat()) >= exactFloats
		})
	}
	return !t.Array
}
