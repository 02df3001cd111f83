package chunks

import (
	"fmt"
	"slices"
	"time"

	"leat/connectors/sources/postgres/pgsession"
)

// The modes of the locks of transactions that have written to a table or altered it, and of those that keep
// out readers.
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

// awaitLocks waits for the transactions that have the table locked now, without joining the queue for the lock.
func (c *reader) awaitLocks(modes string) error {
	var awaited [][]string
	for attempt := 0; ; attempt++ {
		writers, err := c.Control.Query(c.RunCtx, holdersSQL, fmt.Sprint(c.OID), modes)
		if err != nil {
			return err
		}
		if attempt > 0 {
			writers = slices.DeleteFunc(writers, func(w []string) bool {
				prepared := w[1] == "0" // PREPARE TRANSACTION gives the locks another owner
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
			if err := c.Control.ReportBlockers(c.RunCtx, c.Report, "to copy "+c.Name, `(SELECT $1::int)`,
				awaited[0][1]); err != nil {
				return err
			}
		}
		if err := pgsession.Backoff(c.ctx, attempt); err != nil {
			return err
		}
	}
}

// awaitAll waits for all transactions on the server that have written something so far.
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

// blockingInterval is how often a copy looks for transactions that wait for it.
const blockingInterval = 100 * time.Millisecond

// yieldSQL ends the process $1 if it keeps another one from getting a lock. Canceling its statement would not be
// enough, because a process that waits for its client to read does not notice that.
const yieldSQL = `
SELECT pg_terminate_backend($1) WHERE EXISTS (
	SELECT FROM pg_locks WHERE CASE WHEN NOT granted THEN $1 = ANY (pg_blocking_pids(pid)) END)`

// yieldToWaiters ends a process of the source as soon as another transaction waits for it. stop has to be called before
// the connection of the process is closed, and reports whether the process has been ended.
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
