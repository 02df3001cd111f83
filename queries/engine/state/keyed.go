package state

import (
	"context"
	"fmt"

	"leat/dataflow/keyed"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine/checkpoint"
	"leat/queries/engine/keyedlog"
	"leat/queries/engine/statebudget"
	"leat/queries/results/output"
)

// The keyed state of a query has a log of its own, see package keyedlog. Each epoch appends the entries that have
// changed. When the log has become much longer than the state, each epoch also rewrites some unchanged entries. Once
// all have been rewritten, the log is trimmed to where the rewrite began. This compacts the log without a pause.
//
// A query that uses the keyed store only for a dataflow.Spiller gets this log when it first spills.
//
// Releases up to 0.3 kept all state in the state log, and so did 0.4 and 0.5 in a cluster with such nodes. A job that
// restores such state migrates it to the keyed log with its first commit.

// Keyed writes the keyed state of a job to its log, restores it from there, and keeps it within its memory allowance.
//
// Invariants:
//
//  1. An entry is evicted only when its last change is in the log, and the local copy includes that epoch.
//  2. While some entries are only on disk, the log is not trimmed beyond the end of the local copy.
type Keyed struct {
	*env
	store  *keyed.Store // nil if the query has no keyed state
	copy   Copy         // the local copy on disk; nil if the state has to stay in memory
	logged bool         // the keyed state is in the keyed log, rather than in the state log
	misses int64        // disk lookups counted by earlier jobs and stores

	allowance int64               // bytes of state that may stay in memory, see setAllowance
	ceiling   statebudget.Ceiling // lowers the allowance while the process is short of memory

	rewriting    bool
	rewriteFrom  log.Offset // the offset at which the current rewrite began
	rewriteBytes int64      // the size of the log from rewriteFrom on
	block        log.Block  // buffer of the last snapshot, for reuse
}

const (
	// The log is rewritten when it is keyedLogFactor times as large as the entries, plus a slack of up to maxKeyedSlack.
	// The slack keeps a small state from being rewritten often.
	keyedLogFactor = 3
	maxKeyedSlack  = 32 << 20
	// rewriteFactor is how many bytes an epoch rewrites for each byte that has changed.
	rewriteFactor = 2
)

// open attaches k to the keyed store of newly built operators, which is still empty.
func (k *Keyed) open() {
	k.Close()
	if k.store = k.graph.Store(); k.store != nil && !k.Transient {
		if held := k.HoldCopy(); held != nil {
			k.copy = &ownedCopy{held, k.Logs}
		}
	}
}

// Close closes the keyed store and releases the local copy.
func (k *Keyed) Close() {
	if k.store != nil {
		k.store.Close()
	}
	if k.copy != nil {
		k.copy.Release()
	}
	*k = Keyed{env: k.env}
}

// ChangedBytes returns roughly how much the next commit writes to the keyed log.
func (k *Keyed) ChangedBytes() int64 {
	if k.store == nil {
		return 0
	}
	_, unflushed := k.graph.Cached()
	return k.store.Usage().Changed + unflushed
}

// migrates reports whether the next epoch commit has to move the keyed state from the state log to the keyed log.
func (k *Keyed) migrates() bool {
	return k.store != nil && !k.logged && !k.Transient && k.graph.UsesStore()
}

// snapshot writes the changes of the keyed state, or the entire state if migrates is true. Full chunks are written in
// separate transactions before the epoch commit, and the remainder is added to txn.
func (k *Keyed) snapshot(ctx context.Context, next *checkpoint.Checkpoint, txn *bus.Txn, migrates bool) error {
	topic := output.Keyed.Topic(k.Logs.ID)
	var p checkpoint.KeyedProgress
	if migrates {
		if err := k.Logs.BeginKeyedLog(ctx); err != nil {
			return err
		}
		p.From = k.Logs.KeyedNext // skips the records of earlier, failed migrations
		txn.Trims = append(txn.Trims, bus.Trim{Topic: topic, Before: p.From})
	} else {
		p = *next.Keyed
	}
	k.block.Reset()
	w := keyedlog.Writer{
		Block: k.block, ChunkBytes: k.options.ChunkBytes,
		Ahead: func(chunk log.Block) error { return k.Logs.AppendState(ctx, output.Keyed, chunk) },
	}
	writers := keyed.Writers{ByTask: w.Fork(k.crew.Len()), Each: k.crew.Each}
	k.store.SnapshotTo(writers, migrates)
	rewritten, err := k.rewrite(ctx, writers, w.Bytes(), p.LogBytes)
	if err != nil {
		return err
	}
	if w.Bytes() > 0 || migrates || rewritten {
		p.Begin = k.Logs.KeyedNext
		end := keyedlog.End{Epoch: next.Epoch, Generation: next.Generation, Begin: p.Begin, Sizes: k.store.Sizes()}
		if err := w.End(end); err != nil {
			return err
		}
		txn.Appends = append(txn.Appends, bus.Append{Topic: topic, Block: w.Block})
	}
	p.LogBytes, k.rewriteBytes = p.LogBytes+w.Bytes(), k.rewriteBytes+w.Bytes()
	if rewritten {
		p.From, p.LogBytes = k.rewriteFrom, k.rewriteBytes
		txn.Trims = append(txn.Trims, bus.Trim{Topic: topic, Before: p.From})
	}
	k.measure(&p)
	k.block, k.logged, next.Keyed = w.Block, true, &p
	return nil
}

// rewrite starts or continues the incremental compaction of the keyed log, if one is due. It reports whether all
// entries have been rewritten, so that the log can be trimmed to rewriteFrom.
func (k *Keyed) rewrite(ctx context.Context, w keyed.Writers, changed, logBytes int64) (done bool, err error) {
	u := k.store.Usage()
	longest := max(k.options.LogBytes, keyedLogFactor*u.Encoded+min(stateLogFactor*u.Bytes, maxKeyedSlack))
	if !k.rewriting && logBytes > longest {
		k.rewriting, k.rewriteFrom, k.rewriteBytes = true, k.Logs.KeyedEnd, 0
	}
	if !k.rewriting {
		return false, nil
	}
	done, err = k.store.Rewrite(w, max(rewriteFactor*changed, int64(k.options.ChunkBytes)))
	if err != nil || !done {
		return false, err
	}
	k.rewriting = false
	if u.Partial { // the local copy must apply these records before they are trimmed
		if err := k.copy.Advance(ctx, k.Logs.KeyedEnd); err != nil {
			return false, fmt.Errorf("write the state to disk: %w", err)
		}
	}
	return true, nil
}

// measure stores the current sizes and statistics of the keyed state in p.
func (k *Keyed) measure(p *checkpoint.KeyedProgress) {
	u := k.store.Usage()
	cached, _ := k.graph.Cached()
	p.Bytes, p.EncodedBytes, p.MemoryBytes, p.Partial = u.Bytes, u.Encoded, u.Memory+cached, u.Partial
	p.Misses = k.misses + u.Misses
	p.Backlog = !u.Partial && u.Bytes < k.allowance/2 && k.IsBehind()
}

// needsCommit reports whether the keyed state needs a commit although the job has nothing to read: to continue a
// rewrite, to migrate, or to update outdated statistics in the checkpoint.
func (k *Keyed) needsCommit() bool {
	saved := k.Logs.Saved.Keyed
	if k.store == nil || k.Transient {
		return false
	}
	if !k.logged {
		return k.store.Usage().Bytes > 0
	}
	now := *saved
	k.measure(&now)
	const noticeable = 1 << 20 // bytes
	grown := now.MemoryBytes - saved.MemoryBytes
	outdated := saved.Partial != now.Partial || max(grown, -grown) > noticeable
	return k.rewriting || saved.Backlog && !now.Backlog || outdated && !k.CanFill()
}
