package engine

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine/checkpoint"
	"leat/queries/results/output"
)

// store writes the checkpoint of a query and the data that belongs to it. Every write is fenced
// by the checkpoint before it, so it fails after another owner has claimed the query.
type store struct {
	storeConfig

	saved     checkpoint.Checkpoint // the last one committed
	version   uint64                // of its document
	stateNext log.Offset            // end of the state log
	// keyedEnd is the end of the last epoch in the keyed log, and keyedNext the end of that log.
	keyedEnd, keyedNext log.Offset
	pending             []*pendingCommit // the oldest first
	entry               uint64           // bus.TxnResult.Entry of saved; 0 if it is not known
	polite              int              // further commits that are sent one at a time, see politeCommits
	chunks              chunkQueue
	confirmed           atomic.Uint64 // a version of the checkpoint that checkOwner has found to have this owner
}

// storeConfig identifies a query and its owner, and says where it is stored.
type storeConfig struct {
	logger *slog.Logger
	id     string // of the query
	query  string // its name
	owner  string // Config.Owner
	shard  uint64
	topics Topics
	docs   Documents
	clock  Clock
}

// newStore returns a store that has not loaded its checkpoint.
func newStore(c storeConfig) *store { return &store{storeConfig: c} }

// load reads the checkpoint. found is false if there is none yet. It first waits for the source topics, so that the
// job finds all records that the checkpoint counts as read.
func (s *store) load(ctx context.Context, sources ...string) (found bool, err error) {
	if err := s.barrier(ctx, sources...); err != nil {
		return false, err
	}
	s.saved, s.version, err = checkpoint.Load(s.docs, s.shard, s.id)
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

// findStateEnd waits until all transactions of earlier owners have been applied or refused, and finds the end of the
// state log.
func (s *store) findStateEnd(ctx context.Context) error {
	if err := s.barrier(ctx); err != nil {
		return err
	}
	p, err := s.topics.Partition(output.State.Topic(s.id), 0)
	if err != nil {
		return fmt.Errorf("look at the state log: %w", err)
	}
	s.stateNext = p.Next
	return nil
}

// unlessFenced replaces an error by the fault "fenced" if another owner has claimed the query. The error may be a
// consequence, because the new owner trims the state log.
func (s *store) unlessFenced(err error) error {
	if err == nil {
		return nil
	}
	if doc, failed := s.docs.Doc(s.shard, checkpoint.Key(s.id)); failed == nil && doc.Version != s.version {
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

// beginKeyedLog creates the keyed log if it does not exist, and finds its end.
func (s *store) beginKeyedLog(ctx context.Context) error {
	topic := output.Keyed.Topic(s.id)
	if err := output.Open(ctx, s.topics, topic, s.shard); err != nil {
		return err
	}
	if err := s.barrier(ctx, topic); err != nil {
		return err
	}
	p, err := s.topics.Partition(topic, 0)
	if err != nil {
		return fmt.Errorf("look at the log of the keyed state: %w", err)
	}
	s.keyedEnd, s.keyedNext = p.Next, p.Next
	return nil
}

// checkOwner returns the fault "fenced" if another owner has claimed the query. It is safe for concurrent use.
func (s *store) checkOwner() error {
	doc, err := s.docs.Doc(s.shard, checkpoint.Key(s.id))
	if err != nil {
		return fmt.Errorf("look at the checkpoint: %w", err)
	}
	if doc.Version == 0 || doc.Version == s.confirmed.Load() {
		return nil
	}
	stored, err := bus.DecodeDoc[struct {
		Owner string `json:"owner"`
	}](doc)
	if err != nil {
		return err
	}
	if stored.Owner != s.owner {
		return fault.New(fault.Conflict, "fenced", "query %q is run by another owner", s.query)
	}
	s.confirmed.Store(doc.Version)
	return nil
}
