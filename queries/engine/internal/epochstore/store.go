package epochstore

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
	"leat/queries/output"
	"leat/queries/stored/checkpoint"
)

// Store writes the checkpoints of a query, together with each epoch's records. Every write is fenced by the stored
// checkpoint, so writes fail once another job has claimed the query. Only the job's goroutine may call the methods of a
// Store, except for CheckOwner.
type Store struct {
	Config

	Saved     checkpoint.Checkpoint // the last durable checkpoint
	version   uint64                // version of the document that holds the last durable checkpoint
	StateNext log.Offset            // end offset of the log that stores non-keyed operator state
	// KeyedEnd and KeyedNext are offsets in the log that stores keyed state. KeyedEnd is the end of the last complete
	// epoch, and KeyedNext is the end of the log.
	KeyedEnd, KeyedNext log.Offset
	pending             []*pendingCommit // epoch commits in flight, oldest first
	entry               uint64           // raft index at which the last durable checkpoint was written; 0 if unknown
	serial              int              // number of upcoming epoch commits to send without pipelining
	chunks              chunkQueue
	// Skipped is the checkpoint of the last epoch if the job has skipped that epoch's commit, and otherwise nil. The
	// checkpoint is never modified, because other goroutines read it.
	Skipped *checkpoint.Checkpoint
	// confirmed caches, for CheckOwner, the last version of the checkpoint that is known to belong to this job.
	confirmed atomic.Uint64
}

// Config identifies a query and the job that runs it, and says where the query is stored.
type Config struct {
	Logger *slog.Logger
	ID     string // the ID of the query, which names its logs and its checkpoint
	Query  string // the name of the query, for messages
	Owner  string // identifies the job; unique among all jobs ever created
	Shard  uint64
	Topics bus.Topics
	Docs   bus.Documents
	Clock  bus.Clock
}

// New returns a Store. Call Load to read its checkpoint.
func New(c Config) *Store { return &Store{Config: c} }

// Load reads the checkpoint into s.Saved, and reports whether one exists. It first waits on a read barrier for the
// given input topics, so that this node has every record up to the checkpoint's offsets.
func (s *Store) Load(ctx context.Context, sources ...string) (found bool, err error) {
	if err := s.barrier(ctx, sources...); err != nil {
		return false, err
	}
	s.Saved, s.version, err = checkpoint.Load(s.Docs, s.Shard, s.ID)
	return s.version > 0, err
}

func (s *Store) barrier(ctx context.Context, sources ...string) error {
	if err := s.Topics.Barrier(ctx, s.Shard, sources...); err != nil {
		return fmt.Errorf("wait for the log to catch up: %w", err)
	}
	return nil
}

// CreateLogs creates the missing logs of the query.
func (s *Store) CreateLogs(ctx context.Context) error {
	logs, ctx := errgroup.WithContext(ctx)
	for _, name := range output.Topics(s.ID) {
		logs.Go(func() error { return output.Open(ctx, s.Topics, name, s.Shard) })
	}
	return logs.Wait()
}

// updateEndOffsets updates the cached end offsets of the state log and the keyed log after txn has been applied. bases
// holds the first offset of each append in txn, or is nil if those offsets are unknown.
func (s *Store) updateEndOffsets(txn bus.Txn, bases []log.Offset) error {
	for i, a := range txn.Appends {
		isKeyed := a.Topic == output.Keyed.Topic(s.ID)
		if !isKeyed && a.Topic != output.State.Topic(s.ID) {
			continue
		}
		var next log.Offset
		if i < len(bases) {
			next = bases[i] + log.Offset(a.Block.Count)
		} else {
			p, err := s.Topics.Partition(a.Topic, 0)
			if err != nil {
				return fmt.Errorf("look at the state log: %w", err)
			}
			next = p.Next
		}
		if isKeyed {
			s.KeyedEnd, s.KeyedNext = next, next
		} else {
			s.StateNext = next
		}
	}
	return nil
}

// FindStateEnd waits until all transactions of the query's earlier jobs have been applied or refused. It then sets
// s.StateNext to the end offset of the state log.
func (s *Store) FindStateEnd(ctx context.Context) error {
	if err := s.barrier(ctx); err != nil {
		return err
	}
	p, err := s.Topics.Partition(output.State.Topic(s.ID), 0)
	if err != nil {
		return fmt.Errorf("look at the state log: %w", err)
	}
	s.StateNext = p.Next
	return nil
}

// UnlessFenced returns err, unless another job has claimed the query. In that case it converts a non-nil err to a
// "fenced" error. The new job may trim the state log, so the old job can fail with a seemingly unrelated error.
func (s *Store) UnlessFenced(err error) error {
	if err == nil {
		return nil
	}
	if doc, failed := s.Docs.Doc(s.Shard, checkpoint.Key(s.ID)); failed == nil && doc.Version != s.version {
		return fault.New(fault.Conflict, "fenced", "query %q has been taken over by another node or restarted: %v",
			s.Query, err)
	}
	return err
}

// Transactions are retried with exponential backoff.
const (
	firstBackoff = 10 * time.Millisecond
	maxBackoff   = time.Second
	maxTries     = 10
)

// retry calls try until it succeeds, fails permanently, or has been called maxTries times.
func (s *Store) retry(ctx context.Context, try func() error) error {
	backoff := firstBackoff
	for n := 1; ; n++ {
		err := try()
		if err == nil || !fault.Retryable(err) || n == maxTries {
			return err
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-s.Clock.After(backoff):
		}
		backoff = min(2*backoff, maxBackoff)
	}
}

// BeginKeyedLog creates the log that stores the query's keyed state, if necessary, and sets s.KeyedEnd and s.KeyedNext
// to its end offset.
func (s *Store) BeginKeyedLog(ctx context.Context) error {
	topic := output.Keyed.Topic(s.ID)
	if err := output.Open(ctx, s.Topics, topic, s.Shard); err != nil {
		return err
	}
	if err := s.barrier(ctx, topic); err != nil {
		return err
	}
	p, err := s.Topics.Partition(topic, 0)
	if err != nil {
		return fmt.Errorf("look at the log of the keyed state: %w", err)
	}
	s.KeyedEnd, s.KeyedNext = p.Next, p.Next
	return nil
}

// CheckOwner returns an error with the code "fenced" if another job has claimed the query. It is safe for concurrent
// use.
func (s *Store) CheckOwner() error {
	doc, err := s.Docs.Doc(s.Shard, checkpoint.Key(s.ID))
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
	if stored.Owner != s.Owner {
		return fault.New(fault.Conflict, "fenced", "query %q has been taken over by another node or restarted", s.Query)
	}
	s.confirmed.Store(doc.Version)
	return nil
}
