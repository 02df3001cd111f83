package transactions

import (
	"cmp"
	"context"

	"golang.org/x/sync/errgroup"

	"leat/cluster/state"
)

// AbortOrphans takes transactions that were open in some partitions before the call, and aborts those that their
// coordinator has finished or does not know. A delayed command opens such an orphan if the partition does not remember
// the end, for example because it has forgotten the producer. No timer would ever end it.
//
// This cannot abort a committed transaction. By invariants 2 and 3, a document that is read later either still has the
// transaction, or all its partitions have applied the outcome, and they ignore a second one.
func (c *Coordinator) AbortOrphans(ctx context.Context, open map[state.TxnRef][]state.PartitionID) error {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	byShard := make(map[uint64][]state.TxnRef)
	for txn := range open {
		shard := c.shards.DataShard(txn.ID)
		byShard[shard] = append(byShard[shard], txn)
	}
	var checking errgroup.Group // so that a shard that is down does not stop the others
	for shard, txns := range byShard {
		checking.Go(func() (first error) {
			if err := c.shards.ConfirmOthers(ctx, shard); err != nil {
				return err
			}
			for _, txn := range txns {
				s, err := c.read(ctx, txn.ID, false)
				if err == nil && (!s.phase.unfinished() || s.Producer != txn.Producer || s.number != txn.Number) {
					err = c.participants.End(ctx, txn, false, 0, open[txn])
				}
				first = cmp.Or(first, err)
			}
			return first
		})
	}
	return checking.Wait()
}
