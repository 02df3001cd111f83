package tablewrite

import (
	"context"
	"errors"
	"maps"
	"slices"

	"leat/internal/fault"
	"leat/internal/feature"
	"leat/log/bus"
)

// lacksLocks reports whether an error of Log.CheckLocks means that a node may have release 0.5 or earlier. Statements
// then write with appendEach, and are neither atomic nor isolated.
func lacksLocks(err error) bool { return errors.Is(err, feature.ErrUpgradePending) }

// appendEach appends the blocks of an attempt one after the other, without any condition. That is atomic if there is
// only one.
func (w *write) appendEach(ctx context.Context, a *Attempt) error {
	written := 0
	for _, partition := range slices.Sorted(maps.Keys(a.records)) {
		for _, block := range a.records[partition] {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), appendTime)
			done, err := w.log.Append(ctx, bus.Append{Topic: w.topic.Name, Partition: partition, Block: block})
			cancel()
			if err != nil && written > 0 {
				return fault.New(fault.Timeout, codeUnknownOutcome,
					"the statement has failed after it had written %d records: %v", written, err).With("written", written)
			} else if err != nil {
				return err
			}
			partition, written = done.Partition, written+block.Count // rows without a key stay in their order
		}
	}
	return nil
}
