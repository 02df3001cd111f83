// Package lag adds values of the row before to each row of the same key.
package lag

import (
	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators/held"
	"leat/operators/internal/entry"
	"leat/operators/internal/recent"
)

// Config configures a Lag.
type Config struct {
	By         []int // columns that form the key
	Values     []int // columns of which the next row of the key gets the values
	Columns    []int // by value: the column that it is put in
	WithinMs   int64 // a row gets no values from one that is older by this or more
	Partitions int   // number of source partitions, 0 after an exchange
	Sources    []int // see held.Config
}

// Lag adds values of the row before to each row, in the order of package held. The first row of a key gets nulls.
//
// The state log has the rows that it holds back. The keyed store has the values of the last row of each key, as package
// entry writes them.
type Lag struct {
	Config
	*recent.Keys
	rows   held.Rows
	values []byte // buffer
}

// New makes a Lag without state.
func New(c Config) *Lag {
	return &Lag{
		Config: c, Keys: recent.New(c.WithinMs),
		rows: held.New(held.Config{Step: "lag", By: c.By, Partitions: c.Partitions, Sources: c.Sources}),
	}
}

// Divide implements dataflow.Divider.
func (l *Lag) Divide(w dataflow.Workers) (owners int) {
	l.rows.Divide(w)
	return 1
}

// Process implements dataflow.Operator.
func (l *Lag) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	return l.rows.Process(b, held.All{}, emitter{out, l})
}

// OnWatermark implements dataflow.WatermarkHandler: each call emits at most one batch, of one partition.
func (l *Lag) OnWatermark(w dataflow.Time, out dataflow.Emitter) (done bool, err error) {
	done, err = l.rows.Release(w, held.All{}, emitter{out, l})
	return done && l.Expire(w, out), err
}

// emitter adds the values to the rows that it emits.
type emitter struct {
	dataflow.Emitter
	lag *Lag
}

// Emit implements dataflow.Emitter.
func (e emitter) Emit(b *dataflow.Batch) error {
	err := e.lag.fill(b)
	if err == nil {
		err = e.Emitter.Emit(b)
	}
	if err != nil {
		e.lag.Undo() // the rows come again
		return err
	}
	e.lag.Commit()
	return nil
}

// fill adds the values to the rows of a batch, and stages what the next rows of their keys need.
func (l *Lag) fill(b *dataflow.Batch) error {
	for _, c := range l.Columns {
		b.Columns.Widen(c + 1)
	}
	size := 0
	for _, at := range b.Selected {
		if err := b.CheckSize(size); err != nil {
			return err
		}
		key, _ := l.rows.Key(b, int(at)) // not too long: it has been computed before
		l.values = l.values[:0]
		for _, c := range l.Values {
			l.values = entry.AppendValue(l.values, b.Columns.Cols[c].Value(int(at)))
		}
		before, found := l.Get(key, b.Times[at])
		l.Put(key, b.Times[at], l.values)
		size += len(key) + len(l.values) + len(before)
		in := entry.Reader{Src: before}
		for _, c := range l.Columns {
			v := codecs.NullValue()
			if found {
				v = in.Value()
			}
			b.Columns.Cols[c].Set(int(at), v)
		}
	}
	return nil
}

// StateBytes implements dataflow.Stateful.
func (l *Lag) StateBytes() int64 { return l.rows.StateBytes() }

// ChangedBytes implements dataflow.Stateful.
func (l *Lag) ChangedBytes() int64 { return l.rows.ChangedBytes() }

// Snapshot implements dataflow.Stateful.
func (l *Lag) Snapshot(w *dataflow.StateWriter) { l.rows.Snapshot(w) }

// BeginRewrite implements dataflow.Stateful.
func (l *Lag) BeginRewrite() { l.rows.BeginRewrite() }

// Rewrite implements dataflow.Stateful.
func (l *Lag) Rewrite(w *dataflow.StateWriter) (done bool) { return l.rows.Rewrite(w) }

// SpillSpaces implements dataflow.Spiller.
func (l *Lag) SpillSpaces() []*keyed.Space { return l.rows.SpillSpaces() }

// Spillable implements dataflow.Spiller.
func (l *Lag) Spillable() (bytes int64, ready bool) { return l.rows.Spillable() }

// Spill implements dataflow.Spiller.
func (l *Lag) Spill() { l.rows.Spill() }

// Restore implements dataflow.Stateful and dataflow.Keyed.
func (l *Lag) Restore(e dataflow.StateEntry) error {
	values, ok := recent.IsEntry(e)
	if !ok {
		return l.rows.Restore(e)
	}
	in := entry.Reader{Src: values}
	for range l.Values {
		in.Value()
	}
	if in.Bad || len(in.Src) > 0 {
		return entry.ErrDamaged
	}
	l.RestoreKey(e)
	return nil
}

// NextWatermark implements dataflow.Waiter.
func (l *Lag) NextWatermark() dataflow.Time { return l.rows.NextWatermark() }
