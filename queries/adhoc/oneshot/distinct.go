package oneshot

import (
	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators/distinct"
)

// rowTaker takes the selected rows of batches.
type rowTaker interface {
	// take returns how many bytes it holds back.
	take(b *dataflow.Batch) (held int, err error)
	// end passes on what is held back.
	end() error
}

// rowsTo passes rows on at once.
type rowsTo func(b *dataflow.Batch) error

func (f rowsTo) take(b *dataflow.Batch) (int, error) {
	return 0, f(b)
}

func (f rowsTo) end() error { return nil }

// distinctRows drops repeated rows, and passes on the others in the order of their times.
type distinctRows struct {
	operator *distinct.Distinct
	keys     keyed.Store
	ordered  bool // no row is older than the one before
	out      distinctOutput
}

func newDistinctRows(c distinct.Config, ordered bool, to rowTaker) *distinctRows {
	d := &distinctRows{operator: distinct.New(c), ordered: ordered, out: distinctOutput{to: to}}
	d.keys.Add(0, d.operator.Spaces()...)
	return d
}

func (d *distinctRows) take(b *dataflow.Batch) (held int, err error) {
	b.Order = b.Offsets
	if err := d.operator.Process(0, b, d.out); err != nil {
		return 0, err
	}
	if d.ordered && b.Rows > 0 {
		err = d.advance(b.Times[b.Rows-1])
	}
	d.keys.ForgetChanges()
	// The second space has each key once more, by time. It is left out, so that the limit counts each key once.
	return int(d.operator.StateBytes() + d.operator.Spaces()[0].Bytes()), err
}

func (d *distinctRows) end() error { return d.advance(dataflow.MaxTime) }

func (d *distinctRows) advance(to dataflow.Time) error {
	for {
		if done, err := d.operator.OnWatermark(to, d.out); done || err != nil {
			return err
		}
	}
}

// distinctOutput passes rows on and counts nothing. A row whose key is too long is skipped.
type distinctOutput struct {
	dataflow.Emitter // of the methods that Distinct does not call
	to               rowTaker
}

func (o distinctOutput) Emit(b *dataflow.Batch) error {
	_, err := o.to.take(b)
	return err
}

func (distinctOutput) Filtered(int)                      {}
func (distinctOutput) Waiting(int)                       {}
func (distinctOutput) Dead(*dataflow.Batch, int, string) {}
