package state

import (
	"context"
	"fmt"

	"leat/dataflow/keyed"
	"leat/log"
	"leat/log/bus"
	"leat/queries/node/statebudget"
	"leat/queries/output"
	"leat/queries/stored/checkpoint"
	"leat/queries/stored/keyedlog"
)

// A query's keyed state is stored in a changelog, the keyed log (see package keyedlog). Each epoch appends the entries
// that have changed. When the log has become much larger than the state, it is compacted incrementally: each epoch also
// appends some unchanged entries. Once every entry has been appended again, the log is trimmed to where the compaction
// began. The query does not pause for this.
//
// Some operators, such as windows, use keyed state only to spill to disk (see dataflow.Spiller). A query with only such
// operators gets its keyed log when it first spills.
//
// Releases up to 0.3 kept keyed state in the state log, along with all other state. Releases 0.4 and 0.5 did the same
// while any node still ran 0.3 or older. A job that restores state in that format moves it to the keyed log in its
// first epoch commit.

// Keyed manages a job's keyed state. It writes the state to a changelog (the keyed log), and restores it from there.
// When memory is short, it evicts entries, which are then read from an on-disk store that applies the same log.
//
// Invariants:
//
//  1. An entry is evicted only after its latest change has been logged and applied to the on-disk store.
//  2. While any entry is evicted, the log is not trimmed beyond what the on-disk store has applied.
type Keyed struct {
	*env
	store *keyed.Store // the in-memory store; nil if the query has no keyed state
	disk  Copy         // the on-disk store for evicted entries; nil if the state has to stay in memory
	// logged is true if the keyed state is saved in its own log. It is false before the first save, and for state that
	// an old release saved together with the non-keyed state.
	logged bool
	// misses is the cache miss count restored from the checkpoint. k.store counts the misses since the restore.
	misses int64

	allowance int64               // bytes of spillable state that may stay in memory, see setAllowance
	ceiling   statebudget.Ceiling // an extra limit on the state's memory, imposed when the process runs low on memory

	compacting      bool
	compactionFrom  log.Offset // the log offset at which the current compaction began
	compactionBytes int64      // bytes appended to the log since the current compaction began
	block           log.Block  // encoding buffer, reused across snapshots
}

const (
	// The keyed log is compacted when it exceeds keyedLogFactor times the size of the live entries, plus a slack of up
	// to maxKeyedSlack bytes. The slack keeps the log of a small state from being compacted often.
	keyedLogFactor = 3
	maxKeyedSlack  = 32 << 20
	// compactionFactor paces log compaction: an epoch appends this many bytes of unchanged entries for each byte of
	// changed entries.
	compactionFactor = 2
)

// open attaches k to the empty keyed store of a newly built operator graph.
func (k *Keyed) open() {
	k.Close()
	if k.store = k.graph.Store(); k.store != nil && !k.Transient && k.HoldCopy != nil {
		if held := k.HoldCopy(); held != nil {
			k.disk = &ownedCopy{held, k.Logs}
		}
	}
}

// Close closes the in-memory store of the keyed state, and releases the on-disk store.
func (k *Keyed) Close() {
	if k.store != nil {
		k.store.Close()
	}
	if k.disk != nil {
		k.disk.Release()
	}
	*k = Keyed{env: k.env}
}

// ChangedBytes returns the approximate size of the changes to keyed state that the next epoch commit will write.
func (k *Keyed) ChangedBytes() int64 {
	if k.store == nil {
		return 0
	}
	_, unflushed := k.graph.Cached()
	return k.store.Usage().Changed + unflushed
}

// migrates reports whether the keyed state has yet to be saved in the keyed log. If so, the next epoch commit writes
// all of its entries.
func (k *Keyed) migrates() bool {
	return k.store != nil && !k.logged && !k.Transient && k.graph.UsesStore()
}

// snapshot appends the changed entries to the keyed log, or all entries if full is true. It sends each batch of
// Options.ChunkBytes in a separate transaction, ahead of the epoch commit. It adds the remaining entries to txn.
func (k *Keyed) snapshot(ctx context.Context, next *checkpoint.Checkpoint, txn *bus.Txn, full, behind bool) error {
	topic := output.Keyed.Topic(k.Logs.ID)
	var p checkpoint.KeyedProgress
	if full {
		if err := k.Logs.BeginKeyedLog(ctx); err != nil {
			return err
		}
		p.From = k.Logs.KeyedNext // skip any records left by failed attempts to write the first snapshot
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
	k.store.SnapshotTo(writers, full)
	compacted, err := k.compact(ctx, writers, w.Bytes(), p.LogBytes)
	if err != nil {
		return err
	}
	if w.Bytes() > 0 || full || compacted {
		p.Begin = k.Logs.KeyedNext
		end := keyedlog.End{Epoch: next.Epoch, Generation: next.Generation, Begin: p.Begin, Sizes: k.store.Sizes()}
		if err := w.End(end); err != nil {
			return err
		}
		txn.Appends = append(txn.Appends, bus.Append{Topic: topic, Block: w.Block})
	}
	p.LogBytes, k.compactionBytes = p.LogBytes+w.Bytes(), k.compactionBytes+w.Bytes()
	if compacted {
		p.From, p.LogBytes = k.compactionFrom, k.compactionBytes
		txn.Trims = append(txn.Trims, bus.Trim{Topic: topic, Before: p.From})
	}
	k.measure(&p, behind)
	k.block, k.logged, next.Keyed = w.Block, true, &p
	return nil
}

// compact starts or continues the incremental compaction of the keyed log, if one is due. It reports whether every live
// entry has been appended again, so that the log can be trimmed to k.compactionFrom.
func (k *Keyed) compact(ctx context.Context, w keyed.Writers, changed, logBytes int64) (done bool, err error) {
	u := k.store.Usage()
	longest := max(k.options.LogBytes, keyedLogFactor*u.Encoded+min(stateLogFactor*u.Bytes, maxKeyedSlack))
	if !k.compacting && logBytes > longest {
		k.compacting, k.compactionFrom, k.compactionBytes = true, k.Logs.KeyedEnd, 0
	}
	if !k.compacting {
		return false, nil
	}
	done, err = k.store.Rewrite(w, max(compactionFactor*changed, int64(k.options.ChunkBytes)))
	if err != nil || !done {
		return false, err
	}
	k.compacting = false
	// If some entries are only in the on-disk store, that store must catch up with the log before the log is trimmed.
	if u.Partial {
		if err := k.disk.Advance(ctx, k.Logs.KeyedEnd); err != nil {
			return false, fmt.Errorf("write the state to disk: %w", err)
		}
	}
	return true, nil
}

// measure stores the current sizes and statistics of the keyed state in p.
func (k *Keyed) measure(p *checkpoint.KeyedProgress, behind bool) {
	u := k.store.Usage()
	cached, _ := k.graph.Cached()
	p.Bytes, p.EncodedBytes, p.MemoryBytes, p.Partial = u.Bytes, u.Encoded, u.Memory+cached, u.Partial
	p.Misses = k.misses + u.Misses
	p.Backlog = !u.Partial && u.Bytes < k.allowance/2 && behind
}

// needsCommit reports whether the keyed state needs an epoch commit even without new input. A commit is needed to
// continue a log compaction, to move the state to its own log, or to refresh the statistics in the checkpoint.
func (k *Keyed) needsCommit(behind bool) bool {
	saved := k.Logs.Saved.Keyed
	if k.store == nil || k.Transient {
		return false
	}
	if !k.logged {
		return k.store.Usage().Bytes > 0
	}
	now := *saved
	k.measure(&now, behind)
	const noticeable = 1 << 20 // the change in memory use, in bytes, above which the saved statistics are outdated
	grown := now.MemoryBytes - saved.MemoryBytes
	outdated := saved.Partial != now.Partial || max(grown, -grown) > noticeable
	// Fill comes first. A compaction of a partial state writes the entries in memory twice, and begins again after Fill.
	return saved.Backlog && !now.Backlog || (k.compacting || outdated) && !k.CanFill()
}
