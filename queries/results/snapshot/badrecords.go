package snapshot

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"leat/internal/usertext"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/output"
	"leat/queries/plan/sample"
	"leat/queries/spec/sqltable"
	"leat/queries/sql/sqlstate"
)

// badRecords gets the dead letters of a run. The first one ends the run, with two exceptions for records that cannot be
// decoded: a table may skip them, and in a table with a key a later record may replace them.
type badRecords struct {
	topics  *topics
	tables  []Table
	skipped map[string]int64 // by table
	// pending has the newest bad record of each record key.
	pending map[topicPartition]map[string]badRecord
	count   int                                 // of the records in pending
	rowKeys map[string]func(*log.Record) []byte // by topic, for the tables with a primary key
	ended   error                               // the error with which the receiver of the rows has ended the run
}

type topicPartition struct {
	topic     string
	partition int32
}

type badRecord struct {
	offset log.Offset
	err    error
}

// maxPendingRecords limits the memory for bad records that may turn out to be replaced.
const maxPendingRecords = 100_000

func newBadRecords(t *topics, tables []Table) *badRecords {
	return &badRecords{
		topics: t, tables: tables, skipped: map[string]int64{}, pending: map[topicPartition]map[string]badRecord{},
		rowKeys: map[string]func(*log.Record) []byte{},
	}
}

// output returns the output of a run whose rows go to a function. If that ends the run, as LIMIT does, the dead letters
// of the epoch still come, because a bad record may have replaced one of the rows.
func (b *badRecords) output(row func([]byte) error) engine.Output {
	if !slices.ContainsFunc(b.tables, func(t Table) bool { return t.Changes }) {
		return engine.Output{Results: row, DeadLetters: b.add}
	}
	untilEnded := func(result []byte) error {
		if b.ended == nil {
			b.ended = row(result)
		}
		return nil
	}
	return engine.Output{Results: untilEnded, DeadLetters: b.add, Committed: func() error { return b.ended }}
}

// add returns the error that a dead letter describes, or nil if the run goes on.
func (b *badRecords) add(letter []byte) error {
	var dead output.Reject
	if err := json.Unmarshal(letter, &dead); err != nil {
		return fmt.Errorf("decode a dead letter: %w", err)
	}
	e := sqlstate.OfRow(dead.Reason)
	table := b.tableOf(&dead)
	isUnread := dead.Operator == "decode" && table != nil
	switch {
	case b.ended != nil && !(isUnread && table.Changes):
		return nil
	case dead.Offset == nil || !bus.ValidTopic(dead.Topic):
		return withMisfit(e, dead.Reason)
	}
	at, isPresent := b.topics.inLog(dead.Topic, position{int32(*dead.Partition), log.Offset(*dead.Offset)})
	if isUnread && table.SkipsBadRecords() {
		b.skipped[table.Name]++
		return nil
	}
	if e.Hint != "" && !isUnread {
		return withMisfit(e, dead.Reason)
	}
	hint := at.sentence(dead.Topic)
	if e.Hint != "" {
		hint = e.Hint + " " + hint
	}
	if !isUnread {
		return e.WithHint("%s", hint)
	}
	if !isPresent && b.count == 0 {
		hint += b.guidHint(dead.Topic, at)
	}
	err := withMisfit(e.WithHint("%s", hint+" "+badRecordAdvice(table.Definition)), dead.Reason)
	if !table.Changes || table.Versioned || isPresent || table.Key != nil && table.Writable() != nil {
		return err
	}
	return b.postpone(table, topicPartition{dead.Topic, at.partition}, badRecord{at.offset, err})
}

// guidHint returns a further sentence for a bad record that names its schema by a GUID, otherwise "".
func (b *badRecords) guidHint(topic string, at position) string {
	frames, err := b.topics.reader(topic, at.partition)(at.offset, 1, nil)
	if err != nil {
		return ""
	}
	records := frames.Records(at.offset)
	r, _ := records.Next()
	if notices := sample.NoticeGUIDs(topic, []log.Record{r}); notices != nil {
		return " Note that " + notices[0] + "."
	}
	return ""
}

// inLog returns the position in the log of a record that a run has read. isPresent is true if the run gets only records
// that no later one replaces.
func (t *topics) inLog(topic string, read position) (_ position, isPresent bool) {
	if list := t.tails[topic]; list != nil && read.offset >= list[read.partition].end {
		return uncommitted, true
	}
	if list := t.present[topic]; list != nil {
		c := list[read.partition].seek(read.offset)
		return position{read.partition, c.offset()}, true
	}
	served := t.served[topic]
	if served != nil && served.positions != nil {
		return served.positions[read.offset], true
	}
	return read, served != nil
}

// tableOf returns the table that has read the record of a dead letter. It returns nil for the table of a source, and
// for the results of a query.
func (b *badRecords) tableOf(dead *output.Reject) *Table {
	for i := range b.tables {
		t := &b.tables[i]
		if t.Name == dead.Table && t.Topic == dead.Topic && (t.Kind == sqltable.Declared || t.Kind == sqltable.Topic) {
			return t
		}
	}
	return nil
}

// badRecordAdvice returns a sentence that says how statements can get past a bad record in the table of a topic.
func badRecordAdvice(table *sqltable.Definition) string {
	if table.Changes || table.Key != nil {
		return "To replace it, produce a record or a deletion with the same key."
	}
	return "To skip such records, run: " + table.SetOptions("bad_records = 'skip'")
}

// hasKeyOfRow reports whether the key of a record is that of its row, as far as the row can be read. Otherwise records
// with the same key need not replace each other.
func (b *badRecords) hasKeyOfRow(topic string, r *log.Record) bool {
	rowKey := b.rowKeys[topic]
	return rowKey == nil || bytes.Equal(rowKey(r), r.Key)
}

// postpone keeps a record for finish. It returns the error of the record if no later one can replace it.
func (b *badRecords) postpone(table *Table, at topicPartition, bad badRecord) error {
	if table.Key != nil && b.rowKeys[at.topic] == nil {
		b.rowKeys[at.topic] = RowKeys(table.Definition)
	}
	frames, err := b.topics.reader(at.topic, at.partition)(bad.offset, 1, nil)
	if err != nil {
		return err
	}
	records := frames.Records(bad.offset)
	r, ok := records.Next()
	if !ok || r.Offset != bad.offset || len(r.Key) == 0 || !b.hasKeyOfRow(at.topic, &r) || b.count == maxPendingRecords {
		return bad.err
	}
	if _, replaced := table.Pending.Row(r.Key); replaced {
		return nil
	}
	if b.pending[at] == nil {
		b.pending[at] = map[string]badRecord{}
	}
	earlier, known := b.pending[at][string(r.Key)]
	if !known {
		b.count++
	}
	if !known || earlier.offset < bad.offset {
		b.pending[at][string(r.Key)] = bad
	}
	return nil
}

// finish returns the error of a record that has not been replaced, and adds notices about those that were skipped.
func (b *badRecords) finish(ctx context.Context, notices *Notices) error {
	for at, pending := range b.pending {
		if err := b.checkReplaced(ctx, at, pending); err != nil {
			return err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(b.skipped)) {
		notices.add("records of table %q were skipped because they cannot be read (%s in all)", name,
			usertext.Thousands(b.skipped[name]))
	}
	return nil
}

// checkReplaced reads the rest of a partition, and removes each bad record from pending whose key comes again.
func (b *badRecords) checkReplaced(ctx context.Context, at topicPartition, pending map[string]badRecord) error {
	first := func() badRecord {
		byOffset := func(x, y badRecord) int { return cmp.Compare(x.offset, y.offset) }
		return slices.MinFunc(slices.Collect(maps.Values(pending)), byOffset)
	}
	end, err := b.topics.stored(at.topic, at.partition)
	var frames log.Frames
	for next := first().offset; err == nil && next < end.Next && len(pending) > 0; err = cmp.Or(err, ctx.Err()) {
		from := next
		if frames, err = b.topics.reader(at.topic, at.partition)(from, output.ReadBytes, frames.Bytes()); err != nil {
			return err
		}
		records := frames.Records(from)
		for r, ok := records.Next(); ok && r.Offset < end.Next; r, ok = records.Next() {
			if bad, known := pending[string(r.Key)]; known && bad.offset < r.Offset && b.hasKeyOfRow(at.topic, &r) {
				delete(pending, string(r.Key))
			}
			next = r.Offset + 1
		}
		err = records.Err()
		if next == from {
			break
		}
	}
	if err != nil || len(pending) == 0 {
		return err
	}
	return first().err
}
