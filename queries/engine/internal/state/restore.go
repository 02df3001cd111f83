package state

import (
	"context"
	"encoding/binary"
	"fmt"

	"leat/internal/fault"
	"leat/internal/headroom"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine/internal/epochstore"
	"leat/queries/output"
)

// Once a job has claimed its query, it restores the state of its operators from two changelogs: the keyed log for keyed
// state, and the state log for all other state.
//
// Invariants:
//
//  1. The end offset of the state log is read only after the claim and a read barrier. By then, all earlier jobs
//     are fenced off.
//  2. All committed epochs are replayed in log order, starting at Checkpoint.StateFrom. Uncommitted records are
//     skipped. A failed job can leave such records anywhere, even between two committed epochs.
//  3. The keyed log is read last, because a marker in the state log says whether the query has a keyed log.

// restorer restores the state of new operators. It is used once.
type restorer struct {
	store     *epochstore.Store
	topics    bus.TopicReader
	keyed     *Keyed
	readBytes int

	committed   []bus.OffsetRange // the parts of the state log that belong to committed epochs
	uncommitted int64             // the size in bytes of the state log's records after the last committed epoch
}

// run restores the state, after Store.FindStateEnd. apply passes a record of the state log to its operator.
func (r *restorer) run(ctx context.Context, apply func(key, value []byte) error) error {
	if err := r.findEpochs(ctx); err != nil {
		return err
	}
	// Do not enforce the query's state size limits yet: later records in the log may delete state restored so far.
	var restored headroom.Meter
	restore := func(record *log.Record) error {
		restored.Add(len(record.Key) + len(record.Value))
		return r.applyRecord(record, apply)
	}
	for _, part := range r.committed {
		if err := r.read(ctx, part, restore); err != nil {
			return err
		}
	}
	if r.keyed.logged {
		return r.keyed.restore(ctx)
	}
	return nil
}

func (r *restorer) applyRecord(record *log.Record, apply func(key, value []byte) error) error {
	switch key := record.Key; {
	case string(key) == epochEnd || string(key) == epochBegin || string(key) == spilledMark:
	case string(key) == keyedMark && r.keyed.store != nil:
		r.keyed.logged = true
	default:
		if err := apply(key, record.Value); err != nil {
			return fault.New(fault.Corrupt, "corrupt_record", "state log, offset %d: %w", record.Offset, err)
		}
	}
	return nil
}

// findEpochs scans the state log. It stores the offset ranges of the committed epochs in r.committed, and the size of
// the records after the last of them in r.uncommitted.
func (r *restorer) findEpochs(ctx context.Context) error {
	begin := r.store.Saved.StateFrom // the first offset of the epoch that is being read
	return r.read(ctx, bus.OffsetRange{From: begin, To: r.store.StateNext}, func(record *log.Record) error {
		r.uncommitted += int64(len(record.Key) + len(record.Value))
		switch string(record.Key) {
		case epochBegin:
			at, n := binary.Uvarint(record.Value[min(1, len(record.Value)):])
			if n <= 0 || at < uint64(begin) || at > uint64(record.Offset) {
				return fault.New(fault.Corrupt, "corrupt_record", "state log, offset %d: damaged record", record.Offset)
			}
			begin = log.Offset(at)
		case epochEnd:
			if last := len(r.committed) - 1; last >= 0 && r.committed[last].To == begin {
				r.committed[last].To = record.Offset + 1
			} else {
				r.committed = append(r.committed, bus.OffsetRange{From: begin, To: record.Offset + 1})
			}
			begin, r.uncommitted = record.Offset+1, 0
		}
		return nil
	})
}

// read calls visit for each record in a part of the state log.
func (r *restorer) read(ctx context.Context, part bus.OffsetRange, visit func(*log.Record) error) error {
	topic := output.State.Topic(r.store.ID)
	var buf []byte
	var record log.Record
	for at := part.From; at < part.To; {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		frames, err := r.topics.Read(topic, 0, at, r.readBytes, buf)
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
			if record, ok = cursor.Next(); !ok || record.Offset >= part.To {
				break
			}
			if err := visit(&record); err != nil {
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
