package statements

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"leat/codecs"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries"
	"leat/queries/sql"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltable"
	"leat/queries/sql/sqltype"
)

const (
	// appendBytes is the size at which the records for a partition continue in another append.
	appendBytes = 8 << 20
	appendTime  = 10 * time.Second
)

// writer collects the records of a statement. They are appended only when all rows have been computed, so that an error
// in a row changes nothing, and the statement does not read its own rows.
type writer struct {
	*execution
	table  *sqltable.Definition
	at     int // the offset of its name
	topic  bus.Topic
	types  []sqltype.Type // of its columns
	encode *scalar.RowCoder

	// Deletions are appended first, because UPDATE may give a row the key that another row had.
	deletions, records blocks
	held               heldRows
	count              int64           // of the rows
	seen               map[string]bool // the keys of the rows that UPDATE or DELETE has changed
}

// blocks has records by their partitions.
type blocks map[int32][]log.Block

// write executes a statement that changes a table. collect gives its rows to the writer.
func (e *execution) write(
	ctx context.Context, verb string, name sql.Object, collect func(*writer) error,
) (tag string, _ error) {
	e.writes = true
	table, err := e.writable(ctx, name.Name)
	if err != nil {
		return "", sqlstate.At(err, name.At)
	}
	topic, exists := e.config.Log.Topic(table.Topic)
	if !exists {
		return "", sqlstate.At(sqltable.Unknown(table.Topic, nil), name.At)
	}
	w := &writer{
		execution: e, table: table, at: name.At, topic: topic, deletions: blocks{}, records: blocks{},
		seen: map[string]bool{}, held: e.holdRows("Write the rows with several statements."),
	}
	for _, c := range table.Columns {
		w.types = append(w.types, c.Type)
	}
	w.encode = scalar.NewRowEncoder(w.types)
	if err := cmp.Or(collect(w), ctx.Err()); err != nil {
		return "", err
	}
	return fmt.Sprint(verb, " ", w.count), w.flush(context.WithoutCancel(ctx))
}

// writable finds a table that the client may write, even if it may not read it.
func (e *execution) writable(ctx context.Context, name sql.Name) (*sqltable.Definition, error) {
	if err := e.Guard.Check(Write, ""); err != nil {
		return nil, err
	}
	catalog := e.queries.Tables(queries.WithAccess(ctx, func(name string, t queries.Touched) (err error) {
		if !t.Table {
			return e.Guard.CheckTouched(name, t)
		}
		for _, topic := range t.Topics {
			err = cmp.Or(err, e.Guard.Check(Write, topic))
		}
		return err
	}), true)
	found, err := catalog.Table(name)
	if err != nil {
		return nil, catalog.Advise(err)
	}
	table := catalog.Definition(found)
	if len(table.Columns) == 0 && table.Kind == sqltable.Topic {
		return nil, sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState, "the columns of %q are not known", table.Name).
			WithHint("Declare them with CREATE TABLE.")
	}
	if err := table.Writable(); err != nil {
		return nil, err
	}
	return table, e.queries.Snapshots().CheckRecordKeys(table)
}

// put adds the record of a row of SQL values, and returns its key.
func (w *writer) put(row []codecs.Value) (key []byte, _ error) {
	cells, err := w.encode.Convert(row)
	if err != nil {
		return nil, err
	}
	key, value, err := w.table.Record(cells)
	if err != nil {
		return nil, err
	}
	w.count++
	return key, w.add(w.records, key, value)
}

func (w *writer) add(to blocks, key, value []byte) error {
	size, partition := len(key)+len(value), int32(bus.AnyPartition)
	if most := w.config.Limits.RecordBytes; size > most {
		return sqlstate.Errorf(sqlstate.ProgramLimitExceeded, "row is too big: size %d, maximum size %d", size, most)
	}
	if key != nil {
		partition = w.config.Log.KeyPartition(key, w.topic.KeyHash, w.topic.Partitions)
	}
	list := to[partition]
	if len(list) == 0 || len(list[len(list)-1].Bytes) >= appendBytes {
		list = append(list, log.Block{})
		to[partition] = list
	}
	list[len(list)-1].Add(key, value)
	return w.held.add(size + size/4)
}

// flush appends the records. The first rows of a partition share an append with its last deletions, so that a small
// statement changes a partition at once.
func (w *writer) flush(ctx context.Context) error {
	for partition, list := range w.deletions {
		if rows := w.records[partition]; len(rows) > 0 {
			list[len(list)-1].Append(&rows[0])
			list = append(list, rows[1:]...)
		}
		w.records[partition] = list
	}
	written := 0
	for _, partition := range slices.Sorted(maps.Keys(w.records)) {
		for _, block := range w.records[partition] {
			ctx, cancel := context.WithTimeout(ctx, appendTime)
			done, err := w.config.Log.Append(ctx, bus.Append{Topic: w.topic.Name, Partition: partition, Block: block})
			cancel()
			if err != nil && written > 0 {
				return fault.New(fault.Timeout, codeUnknownOutcome, "the statement has failed after it had written %d records: %v",
					written, err).With("written", written)
			} else if err != nil {
				return err
			}
			partition, written = done.Partition, written+block.Count // rows without a key stay in their order
		}
	}
	return nil
}
