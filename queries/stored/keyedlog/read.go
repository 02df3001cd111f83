package keyedlog

import (
	"context"

	"leat/dataflow/keyed"
	"leat/internal/fault"
	"leat/log"
	"leat/queries/output"
)

// Reader reads the log of one query. It is not safe for concurrent use. Errors are faults, those of the context, or
// those of the caller's function.
type Reader struct {
	Topics output.Reader
	ID     string // of the query

	buf []byte
}

// records calls visit for the records from one offset up to another, until it returns false.
func (r *Reader) records(ctx context.Context, from, to log.Offset, visit func(*log.Record) (bool, error)) error {
	return output.Visit(ctx, r.Topics, output.Keyed.Topic(r.ID), from, to, &r.buf, visit)
}

// EndBefore returns the epoch whose last record is the one before an offset. found is false if that record is an entry.
func (r *Reader) EndBefore(ctx context.Context, next log.Offset) (e End, found bool, err error) {
	err = r.records(ctx, next-1, next, func(record *log.Record) (more bool, err error) {
		if found = string(record.Key) == endKey; found {
			e, err = decodeEnd(record)
		}
		return false, err
	})
	return e, found, err
}

// First returns the first epoch that ends between two offsets. It is an error if there is none.
func (r *Reader) First(ctx context.Context, from, to log.Offset) (first End, err error) {
	err = r.records(ctx, from, to, func(record *log.Record) (more bool, err error) {
		if more = string(record.Key) != endKey; !more {
			first, err = decodeEnd(record)
		}
		return more, err
	})
	if err == nil && first.Next == 0 {
		err = errDamaged(from)
	}
	return first, err
}

// Last returns the last epoch that ends between two offsets. Its Next is 0 if there is none.
func (r *Reader) Last(ctx context.Context, from, to log.Offset) (last End, err error) {
	err = r.records(ctx, from, to, func(record *log.Record) (more bool, err error) {
		if string(record.Key) == endKey {
			last, err = decodeEnd(record)
		}
		return true, err
	})
	return last, err
}

// Replay calls apply for the entries of the epochs between two offsets, in the order of the log. from must be the first
// offset of the log or the Next of an epoch. The arguments of apply are valid during the call.
//
// If maxBytes is not 0, Replay stops after the epoch with which the records have reached that size. It returns the last
// epoch that it has applied, whose Next is 0 if there was none.
func (r *Reader) Replay(ctx context.Context, from, to log.Offset, maxBytes int64,
	apply func(key, value []byte, deleted bool) error,
) (last End, err error) {
	type span struct{ from, to log.Offset }
	var spans []span // of the epochs; those that follow each other directly share one
	var size int64
	err = r.records(ctx, from, to, func(record *log.Record) (more bool, err error) {
		size += int64(len(record.Key) + len(record.Value))
		if string(record.Key) != endKey {
			return true, nil
		}
		if last, err = decodeEnd(record); err != nil {
			return false, err
		}
		if last.Begin < from {
			return false, errDamaged(record.Offset)
		}
		if n := len(spans); n > 0 && spans[n-1].to == last.Begin {
			spans[n-1].to = last.Next
		} else {
			spans = append(spans, span{last.Begin, last.Next})
		}
		return maxBytes == 0 || size < maxBytes, nil
	})
	for i := 0; i < len(spans) && err == nil; i++ {
		err = r.records(ctx, spans[i].from, spans[i].to, func(record *log.Record) (bool, error) {
			switch value := record.Value; {
			case string(record.Key) == endKey:
				return true, nil
			case len(value) == 0 || value[0] > liveByte:
				return false, errDamaged(record.Offset)
			default:
				return true, apply(record.Key, value[1:], value[0] == deletedByte)
			}
		})
	}
	return last, err
}

// ReplaySpaces is like Replay, but apply gets the space of an entry and the key that it has there.
func (r *Reader) ReplaySpaces(ctx context.Context, from, to log.Offset,
	apply func(space keyed.ID, key, value []byte, deleted bool) error,
) error {
	_, err := r.Replay(ctx, from, to, 0, func(key, value []byte, deleted bool) error {
		space, name, err := keyed.SplitKey(key)
		if err != nil {
			return fault.New(fault.Corrupt, "corrupt_record", "the log of the keyed state: %w", err)
		}
		return apply(space, name, value, deleted)
	})
	return err
}
