package state

import (
	"context"
	"fmt"

	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/stored/checkpoint"
	"leat/queries/stored/keyedlog"
)

// Other reads the keyed state that another version of the query has saved with a checkpoint. That version may still
// run. If it trims its logs meanwhile, Replay fails with a retryable error.
type Other struct {
	Topics bus.TopicReader
	ID     string
	Saved  *checkpoint.Checkpoint
	// Keyed gets the entries of the keyed log. Logged gets those of the state log, if the keyed state is still there.
	Keyed  func(space keyed.ID, key, value []byte, deleted bool) error
	Logged func(node int, e dataflow.StateEntry) error
}

// Replay passes on the entries in the order in which they were written.
func (o Other) Replay(ctx context.Context) (err error) {
	isKeyed := o.Saved.Keyed != nil
	if !isKeyed {
		isKeyed, err = o.replayStateLog(ctx)
	}
	if isKeyed && err == nil {
		err = o.replayKeyedLog(ctx)
	}
	if fault.KindOf(err) == fault.OutOfRange {
		return fault.New(fault.Unavailable, "not_ready", "the earlier version has rewritten its state: %v", err)
	}
	return err
}

// replayStateLog also reports whether the log has a keyedMark.
func (o Other) replayStateLog(ctx context.Context) (isKeyed bool, _ error) {
	p, err := o.Topics.Partition(output.State.Topic(o.ID), 0)
	if err != nil {
		return false, fmt.Errorf("look at the state log: %w", err)
	}
	r := logReader{topics: o.Topics, id: o.ID}
	err = r.replay(ctx, bus.OffsetRange{From: o.Saved.StateFrom, To: p.Next}, func(record *log.Record) error {
		e, node, err := dataflow.DecodeState(record.Key, record.Value)
		if err != nil {
			return damaged(record, err)
		}
		return o.Logged(node, e)
	})
	return r.isKeyed, err
}

func (o Other) replayKeyedLog(ctx context.Context) error {
	p, err := o.Topics.Partition(output.Keyed.Topic(o.ID), 0)
	if err != nil {
		return fmt.Errorf("look at the log of the keyed state: %w", err)
	}
	reader, from, to := keyedlog.Reader{Topics: o.Topics, ID: o.ID}, p.First, p.Next
	if saved := o.Saved.Keyed; saved != nil { // later epochs belong to later checkpoints
		last, err := reader.First(ctx, saved.Begin, p.Next)
		if err != nil {
			return err
		}
		from, to = saved.From, last.Next
	}
	return reader.ReplaySpaces(ctx, from, to, o.Keyed)
}
