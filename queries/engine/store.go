package engine

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"golang.org/x/sync/errgroup"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
)

// store writes the checkpoint of a query and the data that belongs to it. Every write is fenced
// by the version of the checkpoint, so it fails after another owner has claimed the query.
type store struct {
	logger *slog.Logger
	id     string // of the query
	query  string // its name
	shard  uint64
	topics Topics
	docs   Documents
	clock  Clock

	saved     Checkpoint // the last one committed
	version   uint64     // of its document
	stateNext log.Offset // end of the state log
	// keyedEnd is the end of the last epoch in the keyed log, and keyedNext the end of that log.
	keyedEnd, keyedNext log.Offset
	pending             *pendingCommit
	chunks              chunkQueue
}

// load reads the checkpoint. found is false if there is none yet. It first waits for the source topics, so that the
// job finds all records that the checkpoint counts as read.
func (s *store) load(ctx context.Context, sources ...string) (found bool, err error) {
	if err := s.barrier(ctx, sources...); err != nil {
		return false, err
	}
	s.saved, s.version, err = LoadCheckpoint(s.docs, s.shard, s.id)
	return s.version > 0, err
}

func (s *store) barrier(ctx context.Context, sources ...string) error {
	if err := s.topics.Barrier(ctx, s.shard, sources...); err != nil {
		return fmt.Errorf("wait for the log to catch up: %w", err)
	}
	return nil
}

// createLogs creates the missing logs of the query.
func (s *store) createLogs(ctx context.Context) error {
	logs, ctx := errgroup.WithContext(ctx)
	for _, name := range output.Topics(s.id) {
		logs.Go(func() error { return output.Open(ctx, s.topics, name, s.shard) })
	}
	return logs.Wait()
}

// pendingCommit is a commit in progress. The data of its transaction must not change until it is done.
type pendingCommit struct {
	next Checkpoint
	txn  bus.Txn
	done chan struct{} // closed when the following fields are set

	version uint64
	bases   []log.Offset // nil if the commit was found to be applied after an error
	err     error
	panic   any
}

// begin starts to write next as the checkpoint, in one transaction with txn. finish must return before anything else is
// written.
func (s *store) begin(ctx context.Context, next Checkpoint, txn bus.Txn) {
	p := &pendingCommit{next: next, txn: txn, done: make(chan struct{})}
	s.pending = p
	s.writeGathered(ctx)
	lastChunk := s.chunks.last()
	go func() { // finish waits for done
		defer close(p.done)
		defer func() {
			p.panic = recover()
			fault.LogPanic(s.logger, "committing an epoch", p.panic)
		}()
		if p.err = lastChunk.wait(); p.err == nil {
			p.version, p.bases, p.err = s.write(ctx, next, txn)
		}
	}()
}

// finish waits until the pending commit is durable, if there is one.
func (s *store) finish() error {
	p := s.pending
	if p == nil {
		s.chunks.gathered = nil // there are chunks if a snapshot has failed
		return s.chunks.shorten(0)
	}
	s.pending = nil
	<-p.done
	_ = s.chunks.shorten(0) // p has the error
	if p.panic != nil {
		panic(p.panic) // where the owner of the job can recover it
	}
	if p.err != nil {
		return fmt.Errorf("commit epoch %d of query %q: %w", p.next.Epoch, s.query, p.err)
	}
	s.saved, s.version = p.next, p.version
	return s.followState(p.txn, p.bases)
}

func (s *store) commit(ctx context.Context, next Checkpoint, txn bus.Txn) error {
	s.begin(ctx, next, txn)
	return s.finish()
}

func (s *store) write(ctx context.Context, next Checkpoint, txn bus.Txn) (version uint64, bases []log.Offset,
	err error) {
	key := CheckpointKey(s.id)
	txn.Shard = s.shard
	txn.Fence = &bus.Fence{Key: key, Version: s.version}
	txn.Puts = []bus.Doc{{Key: key, Value: bus.EncodeDoc(next)}}
	unknown := false
	err = s.retry(ctx, func() error {
		if unknown {
			stored, applied, err := s.applied(ctx, next)
			if err != nil || applied {
				version = stored
				return err
			}
		}
		result, err := s.docs.Transact(ctx, txn)
		if err == nil {
			version, bases = result.Versions[0], result.Bases
			return nil
		}
		if fault.KindOf(err) == fault.Conflict && unknown {
			// An earlier attempt may have been applied: then the new version of the checkpoint makes this one fail.
			stored, applied, err2 := s.applied(ctx, next)
			if err2 != nil || applied {
				version = stored
				return err2
			}
		}
		unknown = true
		return err
	})
	return version, bases, err
}

// followState records the ends of the logs with state after a transaction.
func (s *store) followState(txn bus.Txn, bases []log.Offset) error {
	for i, a := range txn.Appends {
		isKeyed := a.Topic == output.Keyed.Topic(s.id)
		if !isKeyed && a.Topic != output.State.Topic(s.id) {
			continue
		}
		var next log.Offset
		if i < len(bases) {
			next = bases[i] + log.Offset(a.Block.Count)
		} else {
			p, err := s.topics.Partition(a.Topic, 0)
			if err != nil {
				return fmt.Errorf("look at the state log: %w", err)
			}
			next = p.Next
		}
		if isKeyed {
			s.keyedEnd, s.keyedNext = next, next
		} else {
			s.stateNext = next
		}
	}
	return nil
}

func (s *store) findStateEnd() error {
	p, err := s.topics.Partition(output.State.Topic(s.id), 0)
	if err != nil {
		return fmt.Errorf("look at the state log: %w", err)
	}
	s.stateNext = p.Next
	return nil
}

// applied reports whether next is the stored checkpoint, and its version.
func (s *store) applied(ctx context.Context, next Checkpoint) (version uint64, applied bool, err error) {
	if err := s.barrier(ctx); err != nil {
		return 0, false, err
	}
	stored, version, err := LoadCheckpoint(s.docs, s.shard, s.id)
	if err != nil || version == 0 || version == s.version {
		return version, false, err
	}
	if stored.Generation != next.Generation || stored.Epoch != next.Epoch || stored.Owner != next.Owner {
		return version, false, fault.New(fault.Conflict, "fenced", "query %q is run by another owner", s.query)
	}
	return version, true, nil
}

// unlessFenced replaces an error by the fault "fenced" if another owner has claimed the query. The error may be a
// consequence, because the new owner trims the state log.
func (s *store) unlessFenced(err error) error {
	if err == nil {
		return nil
	}
	if doc, failed := s.docs.Doc(s.shard, CheckpointKey(s.id)); failed == nil && doc.Version != s.version {
		return fault.New(fault.Conflict, "fenced", "query %q is run by another owner: %v", s.query, err)
	}
	return err
}

// Backoff between tries of a transaction.
const (
	firstBackoff = 10 * time.Millisecond
	maxBackoff   = time.Second
	maxTries     = 10
)

// retry repeats try as long as its error may be temporary.
func (s *store) retry(ctx context.Context, try func() error) error {
	backoff := firstBackoff
	for n := 1; ; n++ {
		err := try()
		if err == nil || !fault.Retryable(err) || n == maxTries {
			return err
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-s.clock.After(backoff):
		}
		backoff = min(2*backoff, maxBackoff)
	}
}
