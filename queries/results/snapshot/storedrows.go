package snapshot

import (
	"bytes"
	"cmp"
	"context"
	"iter"
	"slices"

	"leat/codecs/debezium"
	"leat/log"
	"leat/queries/output"
	"leat/queries/spec/sqltable"
	"leat/queries/sql/sqlstate"
)

// A write has to know the record that it replaces, whether or not its table shows that as a row, and whether or not its
// client may read it. So the calls in this file read the records of a table with a key without a plan.

// StoredRow says where the newest committed record of a key is. That record is no deletion.
type StoredRow struct {
	Key       string // as Definition.RecordKey gives it
	Partition int32
	Offset    log.Offset
}

// FindRows returns the rows that a table has for some keys, up to Table.Ends. It scans the table unless that has an
// index.
func (r *Reader) FindRows(ctx context.Context, t Table, keys iter.Seq[[]byte]) (rows []StoredRow, _ error) {
	topic, err := r.freezeAtEnds(t)
	if err != nil {
		return nil, err
	}
	indexed := false
	err = r.indexes.use(ctx, r.config.Topics, t, topic, func(x *index) error {
		if indexed = x.reaches(topic); !indexed {
			return nil
		}
		for key := range keys {
			if at, exists := x.find(key, topic); exists {
				rows = append(rows, StoredRow{string(key), int32(at.partition), at.offset})
			}
		}
		return nil
	})
	if err != nil || indexed {
		return rows, err
	}
	rows, err = r.scanForRows(ctx, t.Definition, topic, keys)
	return rows, explainDeleted(err)
}

func (r *Reader) freezeAtEnds(t Table) (*frozenTopic, error) {
	topic, exists := r.config.Topics.Topic(t.Topic)
	if !exists {
		return nil, sqlstate.Errorf(sqlstate.UndefinedTable, "topic %q was deleted while the statement ran", t.Topic)
	}
	partitions, err := partitionsOf(r.config.Topics, topic)
	if err != nil {
		return nil, err
	}
	frozen := &frozenTopic{Topic: topic, partitions: partitions}
	return frozen, frozen.endAt(t.Ends)
}

// scanForRows is FindRows without an index. Of two records of a key in different partitions, the one that was appended
// later counts.
func (r *Reader) scanForRows(
	ctx context.Context, table *sqltable.Definition, topic *frozenTopic, keys iter.Seq[[]byte],
) (rows []StoredRow, _ error) {
	type version struct {
		position
		timeMs int64
		isRow  bool
	}
	newest := map[string]version{}
	for key := range keys {
		newest[string(key)] = version{}
	}
	from, reader := topic.readThrough(r.config.Topics), newKeyReader(Table{Definition: table})
	var frames log.Frames
	for p, at := range topic.partitions {
		for next := at.First; next < at.Next; next = frames.Next() {
			var err error
			frames, err = from.Read(topic.Name, int32(p), next, output.ReadBytes, frames.Bytes())
			if err = cmp.Or(err, ctx.Err()); err != nil {
				return nil, err
			}
			records := frames.Records(next)
			for record, ok := records.Next(); ok && record.Offset < at.Next; record, ok = records.Next() {
				key, isRow := reader.effectOf(&record)
				before, wanted := newest[string(key)]
				if !wanted { // the records of statements have the right key, even if its notation is ambiguous
					key = record.Key
					before, wanted = newest[string(key)]
				}
				if wanted && (before.partition == int32(p) || before.timeMs <= record.TimeMs) {
					newest[string(key)] = version{position{int32(p), record.Offset}, record.TimeMs, isRow}
				}
			}
			if err := records.Err(); err != nil {
				return nil, err
			}
			if frames.Next() <= next {
				break
			}
		}
	}
	for key, v := range newest {
		if v.isRow {
			rows = append(rows, StoredRow{key, v.partition, v.offset})
		}
	}
	return rows, nil
}

// effectOf returns the key of the row that a record of any producer sets or deletes. A record that cannot be decoded
// counts as a row with its own key.
func (k *keyReader) effectOf(r *log.Record) (key []byte, isRow bool) {
	if debezium.IsTombstone(r.Value) {
		readings := k.readings(r.Key)
		if len(readings) == 0 || slices.ContainsFunc(readings, func(own []byte) bool { return bytes.Equal(own, r.Key) }) {
			return r.Key, false
		}
		return readings[0], false
	}
	k.decoder.Decode([][]byte{r.Value}, &k.cells)
	isRow = !debezium.IsRewritten(k.cells.Cols[len(k.columns)].Value(0))
	for i, column := range k.columns {
		if k.row[column] = k.cells.Cols[i].Value(0); k.row[column].IsNull() {
			return r.Key, isRow
		}
	}
	return k.table.RecordKey(k.row), isRow
}

// ReadRows calls take with the key and the record of each of rows, which FindRows has returned for a topic. It sorts
// them. The record is valid during the call.
func (r *Reader) ReadRows(
	ctx context.Context, topic string, rows []StoredRow, take func(key string, record []byte) error,
) (err error) {
	const near = 64 // records that are at most this far apart are read together
	slices.SortFunc(rows, func(a, b StoredRow) int {
		return cmp.Or(cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Offset, b.Offset))
	})
	var frames log.Frames
	for len(rows) > 0 {
		first, left, maxBytes := rows[0], len(rows), 1
		if left > 1 && rows[1].Partition == first.Partition && rows[1].Offset-first.Offset <= near {
			maxBytes = min(output.ReadBytes, left<<12)
		}
		frames, err = r.config.Topics.Read(topic, first.Partition, first.Offset, maxBytes, frames.Bytes())
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return explainDeleted(err)
		}
		records := frames.Records(first.Offset)
		for len(rows) > 0 && rows[0].Partition == first.Partition {
			record, ok := records.Next()
			if !ok || record.Offset > rows[0].Offset {
				break
			}
			for ; len(rows) > 0 && rows[0].Partition == first.Partition && rows[0].Offset == record.Offset; rows = rows[1:] {
				if err := take(rows[0].Key, record.Value); err != nil {
					return err
				}
			}
		}
		if len(rows) == left {
			return cmp.Or(records.Err(), errCompacted(topic))
		}
	}
	return nil
}
