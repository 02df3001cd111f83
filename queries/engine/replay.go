package engine

import (
	"context"
	"encoding/binary"
	"fmt"

	"leat/internal/fault"
	"leat/internal/headroom"
	"leat/log"
	"leat/log/bus"
	"leat/queries/results/output"
)

// replay applies the committed entries of the state log to the operators.
func (j *Job) replay(ctx context.Context) error {
	committed, rest, err := j.findEpochs(ctx)
	if err != nil {
		return err
	}
	j.stateLog.resume(rest)
	// The limits of the query do not apply yet, because the log has entries that later ones remove.
	var restored headroom.Meter
	restore := func(r *log.Record) error {
		restored.Add(len(r.Key) + len(r.Value))
		return j.restoreRecord(r)
	}
	for _, part := range committed {
		if err := j.readState(ctx, part, restore); err != nil {
			return err
		}
	}
	return nil
}

func (j *Job) restoreRecord(r *log.Record) error {
	switch key := r.Key; {
	case string(key) == epochEnd || string(key) == epochBegin:
	case string(key) == keyedMark && j.keyed.store != nil:
		j.keyed.logged = true
	default:
		if err := j.flow.graph.Restore(key, r.Value); err != nil {
			return fault.New(fault.Corrupt, "corrupt_record", "state log, offset %d: %w", r.Offset, err)
		}
	}
	return nil
}

// findEpochs returns the parts of the state log that belong to committed epochs, and the size of the records after
// them.
func (j *Job) findEpochs(ctx context.Context) (committed []bus.OffsetRange, rest int64, err error) {
	begin := j.store.saved.StateFrom // of the epoch that is being read
	err = j.readState(ctx, bus.OffsetRange{From: begin, To: j.store.stateNext}, func(r *log.Record) error {
		rest += int64(len(r.Key) + len(r.Value))
		switch string(r.Key) {
		case epochBegin:
			at, n := binary.Uvarint(r.Value[min(1, len(r.Value)):])
			if n <= 0 || at < uint64(begin) || at > uint64(r.Offset) {
				return fault.New(fault.Corrupt, "corrupt_record", "state log, offset %d: damaged record", r.Offset)
			}
			begin = log.Offset(at)
		case epochEnd:
			if last := len(committed) - 1; last >= 0 && committed[last].To == begin {
				committed[last].To = r.Offset + 1
			} else {
				committed = append(committed, bus.OffsetRange{From: begin, To: r.Offset + 1})
			}
			begin, rest = r.Offset+1, 0
		}
		return nil
	})
	return committed, rest, err
}

// readState calls visit for each record in a part of the state log.
func (j *Job) readState(ctx context.Context, part bus.OffsetRange, visit func(*log.Record) error) error {
	topic := output.State.Topic(j.store.id)
	var buf []byte
	var r log.Record
	for at := part.From; at < part.To; {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		frames, err := j.topics.Read(topic, 0, at, j.options.ReadBytes, buf)
		if err != nil {
			return fmt.Errorf("read the state log from offset %d: %w", at, err)
		}
		if frames.Empty() {
			return fault.New(fault.Corrupt, "corrupt_record", "the state log ends at offset %d, before %d", at, part.To)
		}
		buf = frames.Bytes()
		cursor := frames.Records(at)
		for {
			var ok bool
			if r, ok = cursor.Next(); !ok || r.Offset >= part.To {
				break
			}
			if err := visit(&r); err != nil {
				return err
			}
		}
		if err := cursor.Err(); err != nil {
			return fmt.Errorf("read the state log: %w", err)
		}
		at = frames.Next()
	}
	return nil
}
