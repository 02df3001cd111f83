package transactions

import (
	"bytes"
	"context"
	"errors"
	"time"

	"leat/internal/arrival"
	"leat/internal/fault"
	"leat/log/bus"
)

const (
	maxIDBytes = 512
	// maxIDs and maxUnfinished are limits for each shard. Concurrent calls may exceed them by their number.
	maxIDs        = 1_000_000
	maxUnfinished = 20_000
	// idleLife is how long an ID is kept after its last transaction.
	idleLife = 7 * 24 * time.Hour
	// deliveryTimeout is how long one attempt waits for the partitions to apply an outcome.
	deliveryTimeout = 2 * time.Second
	// completionDelayMs is how long after a decision the timer leaves the transaction to the calls of its producer.
	completionDelayMs = 250
	// maxCompletionDelayMs limits that time for a slow statement.
	maxCompletionDelayMs = 2000
)

// stored is a status with the document that it comes from.
type stored struct {
	status
	shard   uint64
	version uint64 // 0 if the ID is unknown
	timed   bool   // the ID has a timer
}

// transition computes the next status of an ID. It may be called several times, and with a stale status.
type transition func(status) (status, error)

// update applies a transition atomically, and returns the new status.
//
// The leader first tries its own copy of the document, because a successful write proves that it was current. A result
// without a write, such as a refusal, counts only if it comes from a confirmed read.
func (c *Coordinator) update(ctx context.Context, id string, step transition) (stored, error) {
	return c.updateFrom(ctx, id, c.shards.Leads(c.shards.DataShard(id)), step)
}

// updateFrom is like update. ownCopy says whether the first attempt uses this node's copy without confirming it.
func (c *Coordinator) updateFrom(ctx context.Context, id string, ownCopy bool, step transition) (stored, error) {
	if err := c.CheckTransactionalID(id); err != nil {
		return stored{}, err
	}
	for confirm := !ownCopy; ; confirm = true {
		have, err := c.read(ctx, id, confirm)
		if err != nil {
			return stored{}, err
		}
		next, err := step(have.status)
		if errors.Is(err, errEnding) {
			if have, err = c.deliver(ctx, have); err != nil {
				return stored{}, err
			}
			next, err = step(have.status)
		}
		if err == nil {
			err = c.checkQuota(ctx, have, next)
		}
		switch {
		case err == nil && !bytes.Equal(next.encode(), have.encode()):
			if now, err := c.write(ctx, have, next); !bus.IsFenced(err) {
				return now, err
			}
		case confirm && err != nil:
			return stored{}, err
		case confirm:
			return have, nil
		}
	}
}

// read returns the status of an ID. With confirm, it includes every change that was acknowledged before the call.
func (c *Coordinator) read(ctx context.Context, id string, confirm bool) (stored, error) {
	shard := c.shards.DataShard(id)
	if confirm {
		if err := c.shards.ConfirmOthers(ctx, shard); err != nil {
			return stored{}, err
		}
	}
	d, err := c.shards.DocContext(ctx, shard, statusPrefix+id)
	if err != nil || d.Version == 0 {
		return stored{status: status{Transactor: nobody(id), previous: nobody(id)}, shard: shard}, err
	}
	have, err := c.decode(shard, d)
	if err != nil {
		return stored{}, err
	}
	restore, err := c.shards.DocContext(ctx, shard, bus.RestoredKey)
	have.restored = have.restored || d.Version < restore.Version
	return have, err
}

// decode returns the status in a document. Its transaction is complete if this node has delivered the outcome.
func (c *Coordinator) decode(shard uint64, d bus.Doc) (stored, error) {
	s, err := decodeStatus(d)
	have := stored{status: s, shard: shard, version: d.Version, timed: s.phase.unfinished()}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.delivered[s.ID] == d.Version {
		have.status = s.complete()
	}
	return have, err
}

// checkQuota returns an error if a change adds an ID or an unfinished transaction to a shard that has too many.
func (c *Coordinator) checkQuota(ctx context.Context, have stored, next status) error {
	check := func(prefix string, limit int, what string) error {
		n, err := c.shards.CountDocs(ctx, have.shard, prefix)
		if err == nil && n >= limit {
			err = fault.New(fault.Exhausted, "quota_exceeded", "Shard %d has %d %s, which is the limit", have.shard, limit, what)
		}
		return err
	}
	switch {
	case have.version == 0 && next.Producer != noProducer:
		return check(statusPrefix, maxIDs, "transactional IDs that were used in the last seven days")
	case !have.timed && next.phase == ongoing:
		return check(timerPrefix, maxUnfinished, "open transactions")
	}
	return nil
}

// write replaces a status and sets its timer. The error is bus.IsFenced if the document has changed since it was read.
func (c *Coordinator) write(ctx context.Context, have stored, next status) (stored, error) {
	key := statusPrefix + next.ID
	t := bus.Txn{
		Shard: have.shard, Fence: &bus.Fence{Key: key, Version: have.version},
		Puts: []bus.Doc{{Key: key, Value: next.encode()}},
		// A full disk refuses new IDs and additions to transactions, but never keeps a transaction open.
		Frees: have.version != 0 && next.phase != ongoing,
	}
	switch {
	case !next.phase.unfinished():
		t.Puts[0].TTLMs, t.Deletes = idleLife.Milliseconds(), []string{timerPrefix + next.ID}
	case next.phase != have.phase:
		due := timer{number: next.number, waitMs: next.timeoutMs}
		if next.phase.ending() {
			due.waitMs = c.completionDelay(have)
		}
		t.Puts = append(t.Puts, bus.Doc{Key: timerPrefix + next.ID, Value: due.encode()})
	}
	result, err := c.shards.Transact(ctx, t)
	if err != nil {
		return stored{}, err
	}
	return stored{status: next, shard: have.shard, version: result.Versions[0], timed: next.phase.unfinished()}, nil
}

// completionDelay returns the wait in ms for the timer of a decided transaction. Between distant nodes, the timer of a
// statement would otherwise race with the beginning of the next one, which follows after about the same duration.
func (c *Coordinator) completionDelay(s stored) int64 {
	if !s.IsStatement() || !c.shards.Leads(s.shard) {
		return completionDelayMs
	}
	return min(max(2*(c.shards.NowMs(s.shard)-s.startedMs), completionDelayMs), maxCompletionDelayMs)
}

// deliver sends the outcome of a transaction that is ending to its partitions, and returns the completed status without
// writing it. In any other phase, and after an error, it returns s.
func (c *Coordinator) deliver(ctx context.Context, s stored) (stored, error) {
	if !s.phase.ending() {
		return s, nil
	}
	ctx, cancel := context.WithTimeout(arrival.WithoutClient(ctx), deliveryTimeout) // readers wait for the outcome
	defer cancel()
	err := c.participants.End(ctx, s.ref(), s.phase == committing, s.commitMs, union(s.records, s.offsets))
	if err != nil {
		return s, fault.New(fault.Conflict, bus.CodeTransactionEnding,
			"The last transaction of %q has not ended in all of its partitions: %s", s.ID, err.Error())
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.delivered[s.ID] = max(c.delivered[s.ID], s.version)
	s.status = s.complete()
	return s, nil
}

// finish is like deliver, and also writes the completed status.
func (c *Coordinator) finish(ctx context.Context, s stored) (stored, error) {
	s, err := c.deliver(ctx, s)
	if err != nil || !s.timed || s.phase == ongoing {
		return s, err
	}
	if _, err := c.write(ctx, s, s.status); !bus.IsFenced(err) {
		return s, err
	}
	return s, nil // another call has completed it
}
