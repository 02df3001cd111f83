package chunks

import (
	"fmt"
	"slices"
	"time"

	"leat/connectors/sources/postgres/pgsession"
)

// writerModes are the lock modes held by a transaction that has written or altered a table. exclusiveModes are the
// modes that block readers.
const (
	writerModes    = "{RowExclusiveLock,AccessExclusiveLock}"
	exclusiveModes = "{AccessExclusiveLock}"
)

// holdersSQL finds the transactions that have locked the table $1 or its partitions in one of the modes $2.
const holdersSQL = `
WITH RECURSIVE tree AS (SELECT $1::oid AS oid UNION SELECT inhrelid FROM tree JOIN pg_inherits ON inhparent = tree.oid)
SELECT DISTINCT virtualtransaction, coalesce(pid, 0) FROM pg_locks
WHERE relation IN (SELECT oid FROM tree) AND database = (SELECT oid FROM pg_database WHERE datname = current_database())
AND granted AND mode = ANY ($2::text[])`

// awaitLocks waits for the transactions that now hold a lock on the table in one of modes. It polls, and does not queue
// for the lock.
func (c *reader) awaitLocks(modes string) error {
	var awaited [][]string
	for attempt := 0; ; attempt++ {
		writers, err := c.Control.Query(c.RunCtx, holdersSQL, fmt.Sprint(c.OID), modes)
		if err != nil {
			return err
		}
		if attempt > 0 {
			writers = slices.DeleteFunc(writers, func(w []string) bool {
				// Process ID 0 means a prepared transaction. PREPARE TRANSACTION changes the owner of a transaction's locks, so
				// this may be one of the awaited transactions. Keep waiting for it.
				prepared := w[1] == "0"
				return !prepared && !slices.ContainsFunc(awaited, func(a []string) bool { return a[0] == w[0] })
			})
		}
		if awaited = writers; len(awaited) == 0 {
			return nil
		}
		if attempt == pgsession.ShortWaitAttempts {
			defer c.Report("")
		}
		if attempt >= pgsession.ShortWaitAttempts {
			pid := awaited[0][1]
			if err := c.Control.ReportBlockers(c.RunCtx, c.Report, "to copy "+c.Name, `(SELECT $1::int)`, pid); err != nil {
				return err
			}
		}
		if err := pgsession.Backoff(c.ctx, attempt); err != nil {
			return err
		}
	}
}

// awaitAll waits until all transactions on the server that have already written anything have ended.
func (c *reader) awaitAll() error {
	const older = `(SELECT coalesce(pid, 0) FROM pg_locks
		WHERE locktype = 'transactionid' AND granted AND age(transactionid) > age(xid($1::xid8)))`
	rows, err := c.Control.Query(c.RunCtx, "SELECT pg_current_xact_id()")
	if err != nil {
		return err
	}
	for attempt, now := 0, rows[0][0]; ; attempt++ {
		ended, err := c.Control.Query(c.RunCtx, "SELECT WHERE pg_snapshot_xmin(pg_current_snapshot()) > $1::xid8", now)
		if err != nil || len(ended) > 0 {
			return err
		}
		if attempt == pgsession.ShortWaitAttempts {
			defer c.Report("")
		}
		if attempt >= pgsession.ShortWaitAttempts {
			if err := c.Control.ReportBlockers(c.RunCtx, c.Report, "to copy "+c.Name, older, now); err != nil {
				return err
			}
		}
		if err := pgsession.Backoff(c.ctx, attempt); err != nil {
			return err
		}
	}
}

// blockingInterval is how often the source checks whether its copying of a table is blocking another transaction.
const blockingInterval = 100 * time.Millisecond

// yieldSQL terminates the process $1 if it is blocking another one. Canceling its statement would not be enough: a
// process that is waiting for its client to read does not notice a cancellation.
const yieldSQL = `
SELECT pg_terminate_backend($1) WHERE EXISTS (
	SELECT FROM pg_locks WHERE CASE WHEN NOT granted THEN $1 = ANY (pg_blocking_pids(pid)) END)`

// yieldToWaiters starts a goroutine that terminates the given server process as soon as it blocks another transaction.
// The caller must call stop before it closes the connection of that process. stop reports whether the process was
// terminated.
func (c *reader) yieldToWaiters(process string) (stop func() (ended bool)) {
	stopping, done, ended := make(chan struct{}), make(chan struct{}), false
	c.Go(func() error {
		defer close(done)
		for !ended {
			select {
			case <-time.After(blockingInterval):
			case <-stopping:
				return nil
			}
			rows, err := c.Control.Query(c.RunCtx, yieldSQL, process)
			if err != nil {
				return fmt.Errorf("look for transactions that wait for the copy: %w", err)
			}
			ended = len(rows) > 0
		}
		return nil
	})
	return func() bool {
		close(stopping)
		<-done
		return ended
	}
}
