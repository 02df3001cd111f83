package statementlock

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"leat/cluster/participants"
	"leat/cluster/reads"
	"leat/cluster/shards"
	"leat/cluster/state"
)

// earlyPrepare runs the prepare phase of a lock's transaction in parallel with its appends, which saves one sequential
// raft commit. The commit time then also has to be later than all append times. Otherwise a moment could include only
// some of the records.
type earlyPrepare struct {
	participants *participants.Partitions
	shards       *shards.Set
	partitions   []state.PartitionID
	shardIDs     []uint64 // the shard of each partition before it was locked

	stop    context.CancelFunc // nil until start has launched the prepare phase
	running errgroup.Group
	leastMs int64 // the earliest commit time, as returned by Prepare
}

func (e *earlyPrepare) start(ctx context.Context, txn state.TxnRef) {
	if !e.participants.MaySpanShards(e.partitions) {
		return
	}
	ctx, e.stop = context.WithTimeout(ctx, stepTimeout)
	e.running.Go(func() (err error) {
		e.leastMs, err = e.participants.Prepare(ctx, txn, e.partitions, false)
		return err
	})
}

func (e *earlyPrepare) isStarted() bool { return e.stop != nil }

// commitMs returns the commit time, or 0 if the transaction still has to be prepared. Call it after all appends have
// returned.
func (e *earlyPrepare) commitMs(ctx context.Context) int64 {
	if e.running.Wait() != nil || e.leastMs == 0 {
		return 0
	}
	for i, id := range e.partitions {
		if _, shard := e.shards.LocateID(id); shard != e.shardIDs[i] {
			return 0
		}
	}
	ms := e.leastMs
	for _, shard := range slices.Compact(slices.Sorted(slices.Values(e.shardIDs))) {
		now, err := reads.Do(ctx, e.shards.Get(shard).Reader, reads.Ends{})
		if err != nil {
			return 0
		}
		ms = max(ms, now.LogMs+1)
	}
	return ms
}

func (e *earlyPrepare) close() {
	if e.isStarted() {
		e.stop()
		_ = e.running.Wait() // the transaction has ended or is being aborted
	}
}
