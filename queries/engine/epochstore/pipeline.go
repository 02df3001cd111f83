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

// The commits of several epochs may be in progress at once, so that the log can sync one while it replicates the next.
// A commit is usually fenced by the version of the previous checkpoint. If the previous commit is still in flight, that
// version is unknown, so the fence compares the checkpoint's value instead. Values are unique, because each contains
// its generation and its epoch number.
//
// Commits in flight delay the other writes to the shard. While there are such writes, the store therefore sends one
// commit at a time, and keeps the others in memory.
//
// An overlapping attempt may fail for harmless reasons, for example because it has overtaken the previous commit. Its
// error is never reported. The commit waits for the previous one instead, and is retried with the version as its fence.
//
// Invariants:
//
//  1. An epoch is applied at most once, and only directly after the epoch before it.
//  2. Therefore, if the stored checkpoint belongs to an epoch of this job, all earlier epochs have been applied.
//  3. Commits finish in the order of their epochs. Once one has failed, all later ones fail.
//  4. State is written only while no commit is pending, because writing it needs the current ends of its logs.

const (
	// MaxInFlight is the maximum number of commits that are sent concurrently. More would gain little, because the disk is
	// already busy.
	MaxInFlight = 2
	// serialCommits is how many epoch commits are sent one at a time after another writer has been seen on the shard.
	serialCommits = 32
)

// pendingCommit is an epoch commit in progress. The data of its transaction must not change until done is closed.
type pendingCommit struct {
	next  checkpoint.Checkpoint
	value []byte // the encoding of next
	txn   bus.Txn

	sent          chan struct{} // closed before the first attempt, or at the end if none is made
	attemptFailed atomic.Bool   // if set, the next commit does not try to overlap this one
	done          chan struct{} // closed when the following fields are set

	version uint64       // of the checkpoint document; may be a later one after an unknown outcome
	bases   []log.Offset // base offset of each append; nil if the commit was found applied after an error
	entry   uint64       // index of the commit's raft entry; 0 if bases is nil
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

// NumPending returns the number of commits that have been begun and not finished.
func (s *Store) NumPending() int { return len(s.pending) }

// Done returns a channel that is closed when pending commit i has succeeded or failed. The oldest has index 0.
func (s *Store) Done(i int) <-chan struct{} { return s.pending[i].done }

// CanFinishOldest reports whether a commit is pending and FinishOldest would not block.
func (s *Store) CanFinishOldest() bool { return len(s.pending) > 0 && isClosed(s.pending[0].done) }

// pendingAt returns the nth newest pending commit, counting from 1, or nil if there are fewer.
func (s *Store) pendingAt(n int) *pendingCommit {
	if n > len(s.pending) {
		return nil
	}
	return s.pending[len(s.pending)-n]
}

// Begin starts a commit in the background. It writes next as the checkpoint, atomically with the appends and trims in
// txn, after the chunks that AppendState has queued.
func (s *Store) Begin(ctx context.Context, next checkpoint.Checkpoint, txn bus.Txn) {
	p := &pendingCommit{next: next, txn: txn, sent: make(chan struct{}), done: make(chan struct{})}
	before, turn := s.pendingAt(1), s.pendingAt(MaxInFlight) // p is not sent before the commit turn is done
	if s.serial > 0 {
		turn = before
	}
	s.pending = append(s.pending, p)
	s.sendChunks(ctx)
	lastChunk, version := s.chunks.last(), s.version
	go func() { // FinishOldest waits for done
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

// writeAfter writes commit p, which was begun while the preceding commit, before, was still pending.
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

// write retries commit p until its outcome is known. version is the document version of the previous checkpoint. If
// unknown is true, an earlier attempt may have been applied, or may still be.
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
			// The conflict may come from an earlier attempt of this commit, which has changed the version.
			if applied, err := s.applied(ctx, p, version); err != nil || applied {
				return err
			}
		}
		unknown = true
		return err
	})
}

// applied reports whether commit p has been applied, and if so sets p.version. The parameter before is the document
// version of the previous checkpoint.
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
	_ = s.chunks.waitUntilAtMost(0) // safe to ignore: p.err includes the errors of the chunks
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
	return s.followState(p.txn, p.bases)
}

// Finish waits until all pending commits are durable.
func (s *Store) Finish() error {
	for len(s.pending) > 0 {
		if err := s.FinishOldest(); err != nil {
			return err
		}
	}
	s.chunks.unsent = nil // a failed snapshot may have left chunks behind
	return s.chunks.waitUntilAtMost(0)
}

func (s *Store) Commit(ctx context.Context, next checkpoint.Checkpoint, txn bus.Txn) error {
	s.Begin(ctx, next, txn)
	return s.Finish()
}
