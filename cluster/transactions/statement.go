package transactions

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"

	"leat/cluster/state"
	"leat/internal/fault"
	"leat/log/bus"
)

// Statement is the transaction of a bus.Lock. The node itself is its producer, with a new epoch for each transaction.
// The caller opens it in its partitions, and has to call Release.
//
// Apart from timers, only this node changes the status, so its own copy is usually current even if it does not lead.
type Statement struct {
	Ref         state.TxnRef
	coordinator *Coordinator
}

// BeginStatement begins a transaction that may be opened in some partitions, which are in the given shards. It is
// aborted if timeoutMs pass without a call of Renew. prefix is bus.LockPrefix or bus.PassingPrefix.
func (c *Coordinator) BeginStatement(
	ctx context.Context, prefix string, partitions []state.PartitionID, shards []uint64, timeoutMs int64,
) (*Statement, error) {
	// With such an ID, the statement does not depend on a further shard that may be down. A write to a shard that this
	// node leads also takes one round trip instead of two.
	id := c.statementIDs.take(prefix, func(id string) bool {
		return c.shards.Leads(c.shards.DataShard(id))
	}, func(id string) bool {
		return slices.Contains(shards, c.shards.DataShard(id))
	})
	for {
		now, err := c.updateFrom(ctx, id, true, func(s status) (status, error) {
			unused := bus.MaxStatementProducer - rand.Int64N(math.MaxInt64)
			next, err := s.initialize(nobody(id), timeoutMs, unused)
			if err != nil || next.fenced {
				return next, err
			}
			return next.addRecords(next.Transactor, partitions, c.shards.NowMs(c.shards.DataShard(id)))
		})
		if err != nil {
			// An ID whose last transaction waits for a shard that is down would stop statements in other shards too.
			if fault.CodeOf(err) != bus.CodeTransactionEnding {
				c.statementIDs.release(id)
			}
			return nil, err
		}
		if !now.fenced {
			return &Statement{Ref: now.ref(), coordinator: c}, nil
		}
	}
}

// Renew restarts the timeout. It does nothing if the transaction is no longer open.
func (s *Statement) Renew(ctx context.Context) error {
	c := s.coordinator
	have, err := c.read(ctx, s.Ref.ID, false)
	if err != nil || have.phase != ongoing || have.Transactor != s.Ref.Transactor {
		return err
	}
	due := timer{number: have.number, waitMs: have.timeoutMs}
	_, err = c.shards.Transact(ctx, bus.Txn{
		Shard: have.shard, Fence: &bus.Fence{Key: statusPrefix + have.ID, Version: have.version},
		Puts: []bus.Doc{{Key: timerPrefix + have.ID, Value: due.encode()}}, Frees: true,
	})
	return err
}

// End commits or aborts the transaction, and can be repeated. If it returns nil, all partitions have applied the
// outcome. The error of a commit is bus.CodeProducerFenced if the transaction has been aborted.
func (s *Statement) End(ctx context.Context, commit bool) error {
	return s.end(ctx, s.coordinator.deciding(ctx, s.Ref.Transactor, commit))
}

// CommitAt is like End for a transaction whose partitions the caller has prepared. commitMs has to be after the log
// times of the preparations and of all records.
func (s *Statement) CommitAt(ctx context.Context, commitMs int64) error {
	return s.end(ctx, func(have status) (status, error) {
		next, err := have.decide(s.Ref.Transactor, true)
		if have.phase == ongoing {
			next.commitMs = commitMs
		}
		return next, err
	})
}

func (s *Statement) end(ctx context.Context, decide transition) error {
	now, err := s.coordinator.updateFrom(ctx, s.Ref.ID, true, decide)
	if err == nil {
		_, err = s.coordinator.deliver(ctx, now)
	}
	return err
}

// Release frees the transactional ID for another statement. That one or the timer ends the transaction, if End has not.
func (s *Statement) Release() { s.coordinator.statementIDs.release(s.Ref.ID) }

// idPool has the transactional IDs of the statements of a node. They are reused, because each ID leaves a document in
// its shard and a producer in its partitions for days.
type idPool struct {
	process string // differs from that of any other process

	mu   sync.Mutex
	used map[string]bool
}

func newIDPool() *idPool {
	return &idPool{process: fmt.Sprintf("%016x-", rand.Uint64()), used: make(map[string]bool)}
}

// maxPassedIDs is the number of free IDs among which take chooses.
const maxPassedIDs = 64

// take returns the first free ID with a prefix that is best, or else the first that is good, or else any.
func (p *idPool) take(prefix string, best, good func(id string) bool) (chosen string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for n, passed := 0, 0; passed <= maxPassedIDs; n++ {
		id := fmt.Sprint(prefix, p.process, n)
		if p.used[id] {
			continue
		}
		if best(id) {
			chosen = id
			break
		}
		if chosen == "" && (passed == maxPassedIDs || good(id)) {
			chosen = id
		}
		passed++
	}
	p.used[chosen] = true
	return chosen
}

func (p *idPool) release(id string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.used, id)
}
