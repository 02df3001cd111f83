package sqltxn

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"leat/cluster/participants"
	"leat/cluster/reads"
	"leat/cluster/shards"
	"leat/cluster/state"
)

// earlyPrepare saves the latency of one raft commit by running the prepare phase of a two-phase commit in parallel with
// the statement's appends.
//
// An append may then get a later log time than the prepare, and a read as of the transaction's commit time could miss
// it. To prevent that, commitMs chooses a commit time later than all the appends.
type earlyPrepare struct {
	participants *participants.Partitions
	shards       *shards.Set
	partitions   []state.PartitionID
	shardIDs     []uint64 // shardIDs[i] is the shard that held partitions[i] when locking began

	stop        context.CancelFunc // cancels the prepare phase; nil until that phase has been launched
	running     errgroup.Group
	minCommitMs int64 // lower bound of the transaction's commit time, from the prepare phase
}

func (e *earlyPrepare) start(ctx context.Context, txn state.TxnRef) {
	if !e.participants.MaySpanShards(e.partitions) {
		return
	}
	ctx, e.stop = context.WithTimeout(ctx, stepTimeout)
	e.running.Go(func() (err error) {
		e.minCommitMs, err = e.participants.Prepare(ctx, txn, e.partitions, false)
		return err
	})
}

func (e *earlyPrepare) isStarted() bool { return e.stop != nil }

// commitMs returns the commit time for the transaction. It returns 0 if the early prepare did not run or its result is
// unusable; the commit then has to run the prepare phase itself. Call commitMs after all appends have returned.
func (e *earlyPrepare) commitMs(ctx context.Context) int64 {
	if e.running.Wait() != nil || e.minCommitMs == 0 {
		return 0
	}
	for i, id := range e.partitions {
		if _, shard := e.shards.LocateID(id); shard != e.shardIDs[i] {
			return 0
		}
	}
	ms := e.minCommitMs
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
