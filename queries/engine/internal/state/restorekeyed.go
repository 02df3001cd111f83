package state

import (
	"context"
	"errors"
	"fmt"

	"leat/internal/fault"
	"leat/log"
	"leat/queries/output"
	"leat/queries/stored/checkpoint"
	"leat/queries/stored/keyedlog"
)

// keyedMark is the key of a state log record that indicates that the query has a keyed log. The record is rewritten at
// the end of every compaction.
//
// The key also guards against a downgrade to release 0.3 or older, which cannot read the keyed log. Those releases
// parse the key as the state of an unknown operator, and refuse to run the query.
const keyedMark = "\xfe\x00"

// errNoRoom ends the replay of a keyed log whose entries do not fit in memory.
var errNoRoom = errors.New("the state does not fit in memory")

// restore loads the keyed state from its log into the empty in-memory store.
//
// If the node has an on-disk store of this state, restore loads only the log records that the on-disk store lacks. If
// even those records do not fit in memory, restore applies them to the on-disk store instead.
func (k *Keyed) restore(ctx context.Context) error {
	reader := &keyedlog.Reader{Topics: k.Topics, ID: k.Logs.ID}
	last, err := k.findEnd(ctx, reader)
	if err != nil {
		return err
	}
	saved := k.Logs.Saved.Keyed
	k.misses = saved.Misses
	var copied log.Offset
	if k.disk != nil {
		k.setAllowance(saved.Bytes, 0)
		if copied, err = k.disk.Open(ctx); err != nil {
			return fmt.Errorf("open the state on disk: %w", err)
		}
		if copied > last.Next {
			return fault.New(fault.Unavailable, "not_ready", "the state on disk is newer than the checkpoint")
		}
	}
	from := max(copied, saved.From)
	if copied > 0 {
		k.store.Attach(k.disk, last.Sizes)
	}
	err = errNoRoom
	if k.disk == nil || copied > 0 || saved.Bytes <= k.allowance {
		_, err = reader.Replay(ctx, from, last.Next, 0, k.restoreEntry())
	}
	if !errors.Is(err, errNoRoom) {
		return err
	}
	k.store.Clear()
	if err := k.disk.Advance(ctx, last.Next); err != nil {
		return fmt.Errorf("write the state to disk: %w", err)
	}
	k.store.Attach(k.disk, last.Sizes)
	return nil
}

// restoreEntry returns a function that applies one entry of the keyed log, and fails with errNoRoom if memory is full.
func (k *Keyed) restoreEntry() func(key, value []byte, deleted bool) error {
	const checkBytes = 64 << 10
	unchecked := 0
	return func(key, value []byte, deleted bool) error {
		if err := k.store.Restore(key, value, deleted); err != nil {
			return fault.New(fault.Corrupt, "corrupt_record", "the log of the keyed state: %w", err)
		}
		if unchecked += len(key) + len(value); unchecked >= checkBytes && k.disk != nil {
			held := k.store.Usage().Memory
			unchecked = 0
			if held > min(k.allowance, k.ceiling.Adjust(held)) {
				return errNoRoom
			}
		}
		return nil
	}
}

// findEnd returns the last complete epoch in the keyed log, and records the end offsets of that log in k.Logs.
func (k *Keyed) findEnd(ctx context.Context, reader *keyedlog.Reader) (keyedlog.End, error) {
	s := k.Logs
	p, err := k.Topics.Partition(output.Keyed.Topic(s.ID), 0)
	if err != nil {
		return keyedlog.End{}, fmt.Errorf("look at the log of the keyed state: %w", err)
	}
	// Release 0.3 does not know Checkpoint.Keyed, and drops that field when it writes a checkpoint. If the field is
	// missing, reconstruct it from the bounds of the keyed log.
	if s.Saved.Keyed == nil {
		s.Saved.Keyed = &checkpoint.KeyedProgress{From: p.First, Begin: p.First, LogBytes: p.Bytes}
	}
	last, err := reader.Last(ctx, s.Saved.Keyed.Begin, p.Next)
	if err == nil && last.Next == 0 {
		err = fault.New(fault.Corrupt, "corrupt_record", "the log of the keyed state has no complete epoch")
	}
	s.KeyedEnd, s.KeyedNext = last.Next, p.Next
	return last, err
}
