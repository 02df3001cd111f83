package state

import (
	"context"
	"fmt"

	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine/internal/epochstore"
	"leat/queries/output"
	"leat/queries/stored/checkpoint"
	"leat/queries/stored/keyedlog"
)

// Other reads the keyed state that another version of the query has saved with a checkpoint. That version may still
// run. If it trims its logs meanwhile, Replay fails with a retryable error.
type Other struct {
	Topics    bus.TopicReader
	ID        string
	Saved     *checkpoint.Checkpoint
	ReadBytes int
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
	logs := &epochstore.Store{Config: epochstore.Config{ID: o.ID}, Saved: *o.Saved, StateNext: p.Next}
	r := restorer{store: logs, topics: o.Topics, readBytes: o.ReadBytes}
	visit := func(record *log.Record) error {
		switch key := string(record.Key); key {
		case epochEnd, epochBegin, spilledMark, keyedMark:
			isKeyed = isKeyed || key == keyedMark
			return nil
		}
		e, node, err := dataflow.DecodeState(record.Key, record.Value)
		if err != nil {
			return fault.New(fault.Corrupt, "corrupt_record", "state log, offset %d: %w", record.Offset, err)
		}
		return o.Logged(node, e)
	}
	err = r.findEpochs(ctx)
	for i := 0; i < len(r.committed) && err == nil; i++ {
		err = r.read(ctx, r.committed[i], visit)
	}
	return isKeyed, err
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
