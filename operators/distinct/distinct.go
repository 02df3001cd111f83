// Package distinct drops rows whose key has already occurred within a span of event time.
package distinct

import (
	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators/held"
	"leat/operators/internal/recent"
)

// Config configures a Distinct.
type Config struct {
	By         []int // columns that form the key
	WithinMs   int64
	Partitions int   // number of source partitions, 0 after an exchange
	Sources    []int // see held.Config
}

// Distinct drops a row if it has emitted another one with the same key less than WithinMs before it, by event time. It
// decides on the rows in the order of package held.
//
// The state log has the rows that it holds back. The keyed store has the keys of the emitted rows, without values.
type Distinct struct {
	*recent.Keys
	rows held.Rows
}

// New makes a Distinct without state.
func New(c Config) *Distinct {
	return &Distinct{
		Keys: recent.New(c.WithinMs),
		rows: held.New(held.Config{Step: "distinct", By: c.By, Partitions: c.Partitions, Sources: c.Sources}),
	}
}

// judge is the held.Judge of a Distinct.
type judge struct{ *recent.Keys }

func (j judge) Drops(key []byte, t dataflow.Time) bool {
	_, found := j.Get(key, t)
	return found
}

func (j judge) Passed(key []byte, t dataflow.Time) { j.Put(key, t, nil) }

// Divide implements dataflow.Divider.
func (d *Distinct) Divide(w dataflow.Workers) (owners int) {
	d.rows.Divide(w)
	return 1
}

// Process implements dataflow.Operator.
func (d *Distinct) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	return d.rows.Process(b, judge{d.Keys}, out)
}

// OnWatermark implements dataflow.WatermarkHandler: each call emits at most one batch, of one partition.
func (d *Distinct) OnWatermark(w dataflow.Time, out dataflow.Emitter) (done bool, err error) {
	done, err = d.rows.Release(w, judge{d.Keys}, out)
	return done && d.Expire(w, out), err
}

// StateBytes implements dataflow.Stateful.
func (d *Distinct) StateBytes() int64 { return d.rows.StateBytes() }

// ChangedBytes implements dataflow.Stateful.
func (d *Distinct) ChangedBytes() int64 { return d.rows.ChangedBytes() }

// Snapshot implements dataflow.Stateful.
func (d *Distinct) Snapshot(w *dataflow.StateWriter) { d.rows.Snapshot(w) }

// BeginRewrite implements dataflow.Stateful.
func (d *Distinct) BeginRewrite() { d.rows.BeginRewrite() }

// Rewrite implements dataflow.Stateful.
func (d *Distinct) Rewrite(w *dataflow.StateWriter) (done bool) { return d.rows.Rewrite(w) }

// SpillSpaces implements dataflow.Spiller.
func (d *Distinct) SpillSpaces() []*keyed.Space { return d.rows.SpillSpaces() }

// Spillable implements dataflow.Spiller.
func (d *Distinct) Spillable() (bytes int64, ready bool) { return d.rows.Spillable() }

// Spill implements dataflow.Spiller.
func (d *Distinct) Spill() { d.rows.Spill() }

// Restore implements dataflow.Stateful and dataflow.Keyed.
func (d *Distinct) Restore(e dataflow.StateEntry) error {
	if values, ok := recent.IsEntry(e); ok && len(values) == 0 {
		d.RestoreKey(e)
		return nil
	}
	return d.rows.Restore(e)
}

// NextWatermark implements dataflow.Waiter.
func (d *Distinct) NextWatermark() dataflow.Time { return d.rows.NextWatermark() }
