package sqlwritelock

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
// raft commit. The transaction's commit time must then also be later than the times of all its appends. Otherwise a
// read at some moment could see only part of its records.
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

// commitMs returns the commit time for the transaction. It returns 0 if the early prepare did not run or its result is
// unusable; the commit then has to run the prepare phase itself. Call commitMs after all appends have returned.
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
		_ = e.running.Wait() // the error no longer matters: the transaction has ended or is being aborted
	}
}
