package state

import (
	"context"
	"encoding/binary"
	"errors"

	"leat/internal/fault"
	"leat/internal/headroom"
	"leat/log"
	"leat/log/bus"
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

// logReader reads the committed epochs of a state log. It is used once.
type logReader struct {
	topics bus.TopicReader
	id     string // of the query
	buf    []byte

	isKeyed     bool  // the log has a keyedMark
	uncommitted int64 // the size in bytes of the records after the last committed epoch
}

// replay calls apply for the entries of the committed epochs in a part of the log, which begins with an epoch.
func (r *logReader) replay(ctx context.Context, part bus.OffsetRange, apply func(*log.Record) error) error {
	committed, err := r.findEpochs(ctx, part)
	for i := 0; i < len(committed) && err == nil; i++ {
		err = r.read(ctx, committed[i], func(record *log.Record) error {
			switch key := string(record.Key); key {
			case epochEnd, epochBegin, spilledMark, keyedMark:
				r.isKeyed = r.isKeyed || key == keyedMark
				return nil
			}
			return apply(record)
		})
	}
	return err
}

// findEpochs returns the offset ranges of the committed epochs, and sets r.uncommitted.
func (r *logReader) findEpochs(ctx context.Context, part bus.OffsetRange) (committed []bus.OffsetRange, err error) {
	begin := part.From // the first offset of the epoch that is being read
	err = r.read(ctx, part, func(record *log.Record) error {
		r.uncommitted += int64(len(record.Key) + len(record.Value))
		switch string(record.Key) {
		case epochBegin:
			at, n := binary.Uvarint(record.Value[min(1, len(record.Value)):])
			if n <= 0 || at < uint64(begin) || at > uint64(record.Offset) {
				return damaged(record, errors.New("damaged record"))
			}
			begin = log.Offset(at)
		case epochEnd:
			if last := len(committed) - 1; last >= 0 && committed[last].To == begin {
				committed[last].To = record.Offset + 1
			} else {
				committed = append(committed, bus.OffsetRange{From: begin, To: record.Offset + 1})
			}
			begin, r.uncommitted = record.Offset+1, 0
		}
		return nil
	})
	return committed, err
}

func (r *logReader) read(ctx context.Context, part bus.OffsetRange, visit func(*log.Record) error) error {
	all := func(record *log.Record) (bool, error) { return true, visit(record) }
	return output.Visit(ctx, r.topics, output.State.Topic(r.id), part.From, part.To, &r.buf, all)
}

// damaged returns the error for a record of the state log that cannot be applied, or nil if cause is nil.
func damaged(record *log.Record, cause error) error {
	if cause == nil {
		return nil
	}
	return fault.New(fault.Corrupt, "corrupt_record", "state log, offset %d: %w", record.Offset, cause)
}

// restoreLogs applies both logs to the new operators.
func (s *State) restoreLogs(ctx context.Context) error {
	e := &s.env
	r := logReader{topics: e.Topics, id: e.Logs.ID}
	// Do not enforce the query's state size limits yet: later records in the log may delete state restored so far.
	var restored headroom.Meter
	saved := bus.OffsetRange{From: e.Logs.Saved.StateFrom, To: e.Logs.StateNext}
	err := r.replay(ctx, saved, func(entry *log.Record) error {
		restored.Add(len(entry.Key) + len(entry.Value))
		return damaged(entry, e.graph.Restore(entry.Key, entry.Value))
	})
	if err != nil {
		return err
	}
	if r.isKeyed && s.Keyed.store == nil {
		return fault.New(fault.Corrupt, "corrupt_record", "the query has a keyed log, but no operator with keyed state")
	}
	if s.Keyed.logged = r.isKeyed; s.Keyed.logged {
		err = s.Keyed.restore(ctx)
	}
	s.log.resume(r.uncommitted)
	return err
}
