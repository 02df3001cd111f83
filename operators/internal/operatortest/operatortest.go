// Package operatortest has the batches and emitters with which tests drive a single operator.
package operatortest

import (
	"fmt"
	"slices"
	"testing"

	"leat/codecs"
	"leat/dataflow"
)

// Collector is an Emitter that remembers.
type Collector struct {
	Rows     []string // of emitted batches: their Values
	Selected []int32  // of the batch emitted last
	UsedRows int
	Missed   int64
	Dropped  int // rows that were filtered
	LateRows []int
	Reasons  []string // of the dead letters
	Room     int      // rows taken by one Emit, 0 = any
}

func (c *Collector) Emit(b *dataflow.Batch) error {
	if c.Room > 0 && len(b.Selected) > c.Room {
		return dataflow.ErrFull
	}
	c.Selected = slices.Clone(b.Selected)
	for _, row := range b.Selected {
		if b.Values != nil {
			c.Rows = append(c.Rows, string(b.Values[row]))
		}
	}
	return nil
}

func (c *Collector) Filtered(n int) { c.Dropped += n }
func (c *Collector) Used(n int)     { c.UsedRows += n }
func (c *Collector) Full() bool     { return false }

func (c *Collector) Waiting(int)         {}
func (c *Collector) LateWindows(n int64) { c.Missed += n }
func (c *Collector) Unnested(int)        {}

func (c *Collector) Late(_ *dataflow.Batch, row int, _, _ dataflow.Time) {
	c.LateRows = append(c.LateRows, row)
}

func (c *Collector) Dead(_ *dataflow.Batch, _ int, reason string) {
	c.Reasons = append(c.Reasons, reason)
}

// Column makes a batch of one column with all rows selected.
func Column(values ...codecs.Value) *dataflow.Batch {
	b := &dataflow.Batch{Rows: len(values)}
	b.Columns.Reset(len(values), 1)
	for row, v := range values {
		b.Columns.Cols[0].Set(row, v)
		b.Selected = append(b.Selected, int32(row))
		b.Times = append(b.Times, dataflow.Time(row))
	}
	return b
}

// Snapshot appends to log, or replaces it by a full one.
func Snapshot(t testing.TB, a dataflow.Stateful, log []dataflow.StateEntry, full bool) []dataflow.StateEntry {
	t.Helper()
	w := dataflow.StateWriter{Full: full, ChunkBytes: 1 << 10}
	w.Snapshot(a)
	if full {
		log = nil
	}
	return appendEntries(log, &w)
}

// Rewrite appends a snapshot to log, and so many bytes of the rewrite that has been begun.
func Rewrite(a dataflow.Stateful, log []dataflow.StateEntry, bytes int64) (longer []dataflow.StateEntry, done bool) {
	w := dataflow.StateWriter{ChunkBytes: 1 << 10}
	w.Snapshot(a)
	w.Allow(bytes)
	done = a.Rewrite(&w)
	return appendEntries(log, &w), done
}

func appendEntries(log []dataflow.StateEntry, w *dataflow.StateWriter) []dataflow.StateEntry {
	for _, chunk := range w.Chunks {
		cursor := chunk.Records(0, 0)
		for rec, ok := cursor.Next(); ok; rec, ok = cursor.Next() {
			log = append(log, dataflow.StateEntry{
				Group: rec.Key[1], Key: rec.Key[2:], Value: rec.Value[1:], Deleted: rec.Value[0] == 0,
			})
		}
	}
	return log
}

// MoreThan tells whether column 1 is greater.
type MoreThan int64

func (m MoreThan) Eval(b *dataflow.Batch, row int) (codecs.Value, error) {
	return codecs.BoolValue(b.Columns.Cols[1].Value(row).Int() > int64(m)), nil
}

// Changelog takes the changes of an operator whose rows have one key: a line a row, with
// what is done with it, the key and the bounds of the window.
type Changelog struct {
	Collector
	Lines []string
}

func (c *Changelog) Emit(b *dataflow.Batch) error {
	for _, row := range b.Selected {
		cell := func(column int) int64 { return int64(b.Columns.Cols[column].Value(int(row)).Num) }
		op := map[dataflow.UpsertOp]string{
			dataflow.Upsert: "upsert", dataflow.OnlyTry: "try", dataflow.Replace: "replace", dataflow.Withdraw: "withdraw",
		}[b.UpsertOps[row]]
		last := len(b.Columns.Cols) - 1
		c.Lines = append(c.Lines, fmt.Sprintf("%s %d at %d", op, cell(0), cell(last-1)))
	}
	return nil
}

// Through is an Emitter that passes batches through another operator.
type Through struct {
	Next dataflow.Operator
	*Collector
}

// Emit implements dataflow.Emitter.
func (t Through) Emit(b *dataflow.Batch) error { return t.Next.Process(0, b, t.Collector) }

// Printer is an Emitter that keeps the cells of each row as a line of text.
type Printer struct {
	Collector
	Lines []string
}

// Emit implements dataflow.Emitter.
func (p *Printer) Emit(b *dataflow.Batch) error {
	for _, row := range b.Selected {
		var line []byte
		for column := range b.Columns.Cols {
			v := b.Columns.Cols[column].Value(int(row))
			line = fmt.Appendf(line, "%v:%d:%s ", v.Kind, v.Num, v.Str)
		}
		p.Lines = append(p.Lines, string(line))
	}
	return nil
}
