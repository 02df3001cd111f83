package epochstore

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"

	"leat/internal/fault"
	"leat/internal/tick"
	"leat/log"
	"leat/log/bus"
	"leat/queries/stored/checkpoint"
)

// Epoch commits are pipelined, so that the log can sync one commit while it replicates the next. Each commit is a
// compare-and-swap on the query's checkpoint document, normally by version. A pipelined commit compares by value
// instead, because its predecessor is still in flight and has no version yet. Checkpoint values are unique: each
// contains the epoch number and the job's fencing token (Checkpoint.Generation).
//
// Pipelined commits delay other writes to the same shard. When the Store notices such writes, it sends one commit at a
// time, and queues the others in memory.
//
// A pipelined attempt may fail harmlessly, for example because it arrived before the previous commit. The Store does
// not report that error. It waits for the previous commit, and then retries the compare-and-swap by version.
//
// Invariants:
//
//  1. An epoch is applied at most once, and only directly after the epoch before it.
//  2. Therefore, if this job's checkpoint for epoch n is stored, all epochs up to n have been applied.
//  3. Commits finish in the order of their epochs. Once one has failed, all later ones fail.
//  4. Operator state is written only while no commit is pending. Saving state requires the end offsets of the
//     state log and the keyed log, and a pending commit could change those offsets.

const (
	// MaxInFlight is the maximum number of epoch commits that are sent concurrently. A higher number would gain little,
	// because this many already keep the disk busy.
	MaxInFlight = 2
	// serialCommits is the number of epoch commits for which pipelining stays off after the Store detects other writes to
	// its shard.
	serialCommits = 32
)

// pendingCommit is an epoch commit in progress. The data of its transaction must not change until done is closed.
type pendingCommit struct {
	next  checkpoint.Checkpoint
	value []byte // the encoded checkpoint that this commit stores
	txn   bus.Txn

	sent chan struct{} // closed just before txn is first sent, or when the commit ends without sending it
	// attemptFailed is set once an attempt to send the transaction has failed. The next epoch commit then waits for this
	// one instead of being pipelined.
	attemptFailed atomic.Bool
	done          chan struct{} // closed when the epoch commit has finished and its result fields are set

	// version is the version of the checkpoint document after this commit. If the commit's reply was lost, the Store reads
	// the version from the document, which a later commit may already have updated.
	version uint64
	bases   []log.Offset // first offset of each append in txn; nil if the commit was applied but its reply was lost
	entry   uint64       // index of the commit's raft entry; 0 if the reply was lost
	err     error
	panic   any
}

// Latest returns the checkpoint of the newest commit, whether it is pending or durable.
func (s *Store) Latest() *checkpoint.Checkpoint {
	if last := s.pendingAt(1); last != nil {
		return &last.next
	}
	return &s.Saved
}

// LastEpoch returns the checkpoint that the current epoch continues. Unlike Latest, it includes skipped commits.
func (s *Store) LastEpoch() *checkpoint.Checkpoint { return cmp.Or(s.Skipped, s.Latest()) }

// NumPending returns the number of epoch commits that Begin has started and FinishOldest has not yet collected.
func (s *Store) NumPending() int { return len(s.pending) }

// Done returns a channel that is closed when pending commit i has succeeded or failed. The oldest has index 0.
func (s *Store) Done(i int) <-chan struct{} { return s.pending[i].done }

// CanFinishOldest reports whether a commit is pending and FinishOldest would not block.
func (s *Store) CanFinishOldest() bool { return len(s.pending) > 0 && tick.IsClosed(s.pending[0].done) }

// pendingAt returns the nth pending commit from the end, so pendingAt(1) is the newest. It returns nil if fewer than n
// commits are pending.
func (s *Store) pendingAt(n int) *pendingCommit {
	if n > len(s.pending) {
		return nil
	}
	return s.pending[len(s.pending)-n]
}

// Begin starts an epoch commit in the background. The commit first waits until the state queued by AppendState is
// written. It then stores the checkpoint cp, atomically with the appends and trims in txn.
func (s *Store) Begin(ctx context.Context, cp checkpoint.Checkpoint, txn bus.Txn) {
	p := &pendingCommit{next: cp, txn: txn, sent: make(chan struct{}), done: make(chan struct{})}
	// To limit the number of epoch commits in flight, p waits for an older commit, mustFinish.
	before, mustFinish := s.pendingAt(1), s.pendingAt(MaxInFlight)
	if s.serial > 0 {
		mustFinish = before
	}
	s.pending, s.Skipped = append(s.pending, p), nil
	s.sendChunks(ctx)
	lastChunk, version := s.chunks.last(), s.version
	go func() { // FinishOldest waits for this goroutine to close p.done
		defer close(p.done)
		defer p.markSent()
		defer func() {
			if p.panic = recover(); fault.LogPanic(s.Logger, "committing an epoch", p.panic) {
				p.err = fault.New(fault.Internal, "internal", "commit an epoch: %v", p.panic)
			}
		}()
		p.value = bus.EncodeDoc(cp)
		p.txn.Shard, p.txn.Puts = s.Shard, []bus.Doc{{Key: checkpoint.Key(s.ID), Value: p.value}}
		if mustFinish != nil {
			<-mustFinish.done
		}
		if before != nil {
			p.err = s.writeAfter(ctx, p, before)
		} else if p.err = lastChunk.wait(); p.err == nil {
			p.err = s.write(ctx, p, version, false)
		}
	}()
}

// markSent closes p.sent if it is still open. Only the goroutine that runs the epoch commit p calls it.
func (p *pendingCommit) markSent() {
	if !tick.IsClosed(p.sent) {
		close(p.sent)
	}
}

// writeAfter sends epoch commit p, whose predecessor was still pending when p began. It pipelines p behind the
// predecessor if possible. If pipelining is not possible or fails, writeAfter waits for the predecessor to finish and
// then sends p.
func (s *Store) writeAfter(ctx context.Context, p, before *pendingCommit) error {
	<-before.sent
	overlaps := !tick.IsClosed(before.done) && !before.attemptFailed.Load()
	if overlaps {
		txn := p.txn
		txn.Follows = &bus.Doc{Key: checkpoint.Key(s.ID), Value: before.value}
		if s.attempt(ctx, p, txn) == nil {
			<-before.done
			return before.err
		}
	}
	<-before.done
	if before.err != nil {
		return before.err
	}
	return s.write(ctx, p, before.version, overlaps)
}

// attempt sends the transaction of a commit once.
func (s *Store) attempt(ctx context.Context, p *pendingCommit, txn bus.Txn) error {
	p.markSent()
	result, err := s.Docs.Transact(ctx, txn)
	if err != nil {
		p.attemptFailed.Store(true)
		return err
	}
	p.version, p.bases, p.entry = result.Versions[0], result.Bases, result.Entry
	return nil
}

// write retries epoch commit p until its outcome is known. The commit succeeds only if the checkpoint document still
// has the given version. The caller sets inDoubt if an earlier attempt may have been applied, or may still be in
// flight.
func (s *Store) write(ctx context.Context, p *pendingCommit, version uint64, inDoubt bool) error {
	txn := p.txn
	txn.Fence = &bus.Fence{Key: checkpoint.Key(s.ID), Version: version}
	return s.retry(ctx, func() error {
		if inDoubt {
			if applied, err := s.applied(ctx, p, version); err != nil || applied {
				return err
			}
		}
		err := s.attempt(ctx, p, txn)
		if fault.KindOf(err) == fault.Conflict && inDoubt {
			// An earlier attempt of this commit may have succeeded, and so caused the version conflict.
			if applied, err := s.applied(ctx, p, version); err != nil || applied {
				return err
			}
		}
		inDoubt = true
		return err
	})
}

// applied reads the stored checkpoint and reports whether epoch commit p has been applied. If so, it sets p.version.
// prevVersion is the version of the checkpoint document before p.
func (s *Store) applied(ctx context.Context, p *pendingCommit, prevVersion uint64) (bool, error) {
	if err := s.barrier(ctx); err != nil {
		return false, err
	}
	stored, version, err := checkpoint.Load(s.Docs, s.Shard, s.ID)
	switch {
	case err != nil || version == 0:
		return false, err
	case stored.Generation == p.next.Generation && stored.Owner == p.next.Owner && stored.Epoch >= p.next.Epoch:
		p.version = version
		return true, nil
	case version == prevVersion:
		return false, nil
	}
	return false, fault.New(fault.Conflict, "fenced", "query %q has been taken over by another node or restarted", s.Query)
}

// FinishOldest waits until the oldest pending epoch commit is durable. If that commit fails, FinishOldest also waits
// for all later ones, and discards them.
func (s *Store) FinishOldest() error {
	p := s.pending[0]
	<-p.done
	if p.err != nil {
		<-s.pending[len(s.pending)-1].done
		s.pending = s.pending[:1]
	}
	s.pending[0], s.pending = nil, s.pending[1:]
	// The error can be ignored, because a failed write of state chunks also fails the epoch commit and sets p.err.
	_ = s.chunks.waitUntilAtMost(0)
	if p.panic != nil {
		panic(p.panic) // re-panic on the job's goroutine, whose caller can recover
	}
	if p.err != nil {
		return fmt.Errorf("commit epoch %d of query %q: %w", p.next.Epoch, s.Query, p.err)
	}
	s.serial = max(0, s.serial-1)
	if s.entry != 0 && p.entry > s.entry+1 {
		s.serial = serialCommits
	}
	s.Saved, s.version, s.entry = p.next, p.version, p.entry
	return s.updateEndOffsets(p.txn, p.bases)
}

// Finish waits until all pending commits are durable.
func (s *Store) Finish() error {
	for len(s.pending) > 0 {
		if err := s.FinishOldest(); err != nil {
			return err
		}
	}
	s.chunks.unsent = nil // discard any state data that a failed save has left queued
	return s.chunks.waitUntilAtMost(0)
}

func (s *Store) Commit(ctx context.Context, next checkpoint.Checkpoint, txn bus.Txn) error {
	s.Begin(ctx, next, txn)
	return s.Finish()
}
