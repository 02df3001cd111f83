package cluster

import (
	"context"
	"time"

	"leat/cluster/state"
	"leat/internal/tick"
)

// orphansEvery is the interval at which the leader of a shard asks the coordinators about the transactions that are
// open in its partitions. It only asks about transactions that have been open for at least that long.
const orphansEvery = 5 * time.Second

// watchOrphans periodically aborts open transactions that no coordinator is going to end. It runs until ctx ends.
func (n *Node) watchOrphans(ctx context.Context) {
	for range tick.Every(ctx, orphansEvery) {
		n.obstacles.Report("check open transactions", 0, n.abortOrphans(ctx, orphansEvery))
	}
}

// abortOrphans aborts the transactions that no coordinator is going to end, in the shards that this node leads.
func (n *Node) abortOrphans(ctx context.Context, minAge time.Duration) error {
	open := make(map[state.TxnRef][]state.PartitionID)
	for _, s := range n.shards.Data() {
		if !s.Leads() {
			continue
		}
		for txn, partitions := range s.Store.OpenTxns(s.Clock.NowMs() - minAge.Milliseconds()) {
			open[txn] = append(open[txn], partitions...)
		}
	}
	return n.Transactions.AbortOrphans(ctx, open)
}
