package epochstore

import (
	"context"
	"fmt"
	"sync/atomic"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine/checkpoint"
)

// The commits of several epochs may be in progress at once, so that the log can sync one of them while it replicates
// the next. A commit is usually fenced by the version of the previous checkpoint. If that checkpoint is still on its
// way, its version is not known, and the commit is fenced by its value instead. No two checkpoints have the same value,
// because each has its generation and its epoch.
//
// Other writes of the shard wait behind the commits that are in flight. So while there are any, the job sends one
// commit at a time, and the further ones wait in its memory.
//
// An overlapping attempt may fail for harmless reasons, for example because it has overtaken the previous commit. So
// its error is never reported. The commit then waits for the previous one, and is repeated with the version as its
// fence.
//
// Invariants:
//
//  1. An epoch is applied at most once, and only directly after the epoch before it.
//  2. So if the stored checkpoint is that of some epoch of this job, all earlier epochs have been applied.
//  3. Commits end in the order of their epochs. Once one has failed, all later ones fail.
//  4. State is written only while no commit is pending, because it needs the present ends of its logs.

const (
	// MaxInFlight is how many of the pending commits are sent at once. More gain little, because the disk is busy.
	MaxInFlight = 2
	// serialCommits is how many commits are sent one at a time after another write of the shard.
	serialCommits = 32
)

// pendingCommit is a commit in progress. The data of its transaction must not change until it is done.
type pendingCommit struct {
	next  checkpoint.Checkpoint
	value []byte // next, encoded
	txn   bus.Txn

	sent          chan struct{} // closed before the first attempt, or before done if there is none
	attemptFailed atomic.Bool   // an attempt has failed, so one of the next commit would probably fail too
	done          chan struct{} // closed when the following fields are set

	version uint64       // of the checkpoint; it may be that of a later one if an outcome was unknown
	bases   []log.Offset // nil if the commit was found to be applied after an error
	entry   uint64       // bus.TxnResult.Entry; 0 in that case
	err     error
	panic   any
}

// Latest returns the checkpoint of the last commit that has been begun.
func (s *Store) Latest() *checkpoint.Checkpoint {
	if last := s.pendingAt(1); last != nil {
		return &last.next
	}
	return &s.Saved
}

// NumPending returns the number of commits that have been begun and not finished.
func (s *Store) NumPending() int { return len(s.pending) }

// Done returns a channel that is closed when pending commit i has succeeded or failed. The oldest has index 0.
func (s *Store) Done(i int) <-chan struct{} { return s.pending[i].done }

// CanFinishOldest reports whether a commit is pending, and finishOldest would not block.
func (s *Store) CanFinishOldest() bool { return len(s.pending) > 0 && isClosed(s.pending[0].done) }

// pendingAt returns the nth pending commit from the end, or nil.
func (s *Store) pendingAt(n int) *pendingCommit {
	if n > len(s.pending) {
		return nil
	}
	return s.pending[len(s.pending)-n]
}

// Begin starts to write next as the checkpoint, in one transaction with txn and the chunks that have been gathered.
func (s *Store) Begin(ctx context.Context, next checkpoint.Checkpoint, txn bus.Txn) {
	p := &pendingCommit{next: next, txn: txn, sent: make(chan struct{}), done: make(chan struct{})}
	before, turn := s.pendingAt(1), s.pendingAt(MaxInFlight) // p is sent when turn is done
	if s.serial > 0 {
		turn = before
	}
	s.pending = append(s.pending, p)
	s.sendChunks(ctx)
	lastChunk, version := s.chunks.last(), s.version
	go func() { // finishOldest waits for done
		defer close(p.done)
		defer p.markSent()
		defer func() {
			if p.panic = recover(); fault.LogPanic(s.Logger, "committing an epoch", p.panic) {
				p.err = fault.New(fault.Internal, "internal", "commit an epoch: %v", p.panic)
			}
		}()
		p.value = bus.EncodeDoc(next)
		p.txn.Shard, p.txn.Puts = s.Shard, []bus.Doc{{Key: checkpoint.Key(s.ID), Value: p.value}}
		if turn != nil {
			<-turn.done
		}
		if before != nil {
			p.err = s.writeAfter(ctx, p, before)
		} else if p.err = lastChunk.wait(); p.err == nil {
			p.err = s.write(ctx, p, version, false)
		}
	}()
}

// markSent closes sent if it is still open. Only the goroutine of the commit calls it.
func (p *pendingCommit) markSent() {
	if !isClosed(p.sent) {
		close(p.sent)
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// writeAfter writes a commit that was begun while the one before it was pending.
func (s *Store) writeAfter(ctx context.Context, p, before *pendingCommit) error {
	<-before.sent
	overlaps := !isClosed(before.done) && !before.attemptFailed.Load()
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

// write tries a commit until its outcome is known. version is that of the previous checkpoint. unknown says that an
// earlier attempt may have been applied, or may still be.
func (s *Store) write(ctx context.Context, p *pendingCommit, version uint64, unknown bool) error {
	txn := p.txn
	txn.Fence = &bus.Fence{Key: checkpoint.Key(s.ID), Version: version}
	return s.retry(ctx, func() error {
		if unknown {
			if applied, err := s.applied(ctx, p, version); err != nil || applied {
				return err
			}
		}
		err := s.attempt(ctx, p, txn)
		if fault.KindOf(err) == fault.Conflict && unknown {
			// An earlier attempt may have been applied: then the new version of the checkpoint makes this one fail.
			if applied, err := s.applied(ctx, p, version); err != nil || applied {
				return err
			}
		}
		unknown = true
		return err
	})
}

// applied reports whether a commit has been applied, and then sets its version. before is the version of the previous
// checkpoint.
func (s *Store) applied(ctx context.Context, p *pendingCommit, before uint64) (bool, error) {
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
	case version == before:
		return false, nil
	}
	return false, fault.New(fault.Conflict, "fenced", "query %q is run by another owner", s.Query)
}

// FinishOldest waits until the oldest pending commit is durable. If it has failed, no commit is pending afterwards.
func (s *Store) FinishOldest() error {
	p := s.pending[0]
	<-p.done
	if p.err != nil {
		<-s.pending[len(s.pending)-1].done
		s.pending = s.pending[:1]
	}
	s.pending[0], s.pending = nil, s.pending[1:]
	_ = s.chunks.waitUntilAtMost(0) // p has the error
	if p.panic != nil {
		panic(p.panic) // where the owner of the job can recover it
	}
	if p.err != nil {
		return fmt.Errorf("commit epoch %d of query %q: %w", p.next.Epoch, s.Query, p.err)
	}
	s.serial = max(0, s.serial-1)
	if s.entry != 0 && p.entry > s.entry+1 {
		s.serial = serialCommits
	}
	s.Saved, s.version, s.entry = p.next, p.version, p.entry
	return s.followState(p.txn, p.bases)
}

// Finish waits until all pending commits are durable.
func (s *Store) Finish() error {
	for len(s.pending) > 0 {
		if err := s.FinishOldest(); err != nil {
			return err
		}
	}
	s.chunks.unsent = nil // there are chunks if a snapshot has failed
	return s.chunks.waitUntilAtMost(0)
}

func (s *Store) Commit(ctx context.Context, next checkpoint.Checkpoint, txn bus.Txn) error {
	s.Begin(ctx, next, txn)
	return s.Finish()
}
