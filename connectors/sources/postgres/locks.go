package postgres

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// A source gives way to the user's migrations. It waits for a lock only briefly, and it ends a read that keeps another
// transaction waiting.

const (
	// briefLockWait limits the wait of a statement that is simply tried again later. Other transactions that need the
	// lock queue behind it for that long.
	briefLockWait = 100 * time.Millisecond
	// controlLockWait limits how long a statement waits for a table while the stream may be waiting for that statement.
	controlLockWait = 2 * time.Second
	// blockingInterval is how often a copy looks for transactions that wait for it.
	blockingInterval = 100 * time.Millisecond
)

// lockNotAvailable is the error code of a statement that has reached its lock_timeout.
const lockNotAvailable = "55P03"

// lockTimeoutSQL returns an expression for lock_timeout. Postgres resolves a deadlock by aborting the transaction whose
// deadlock_timeout ends first, which may be the user's. So a source gives up well before that.
func lockTimeoutSQL(most time.Duration) string {
	return fmt.Sprintf("least(%d, ceil(500 * extract(epoch FROM current_setting('deadlock_timeout')::interval)))::text",
		most.Milliseconds())
}

// limitLockWaitsSQL returns a statement that sets the lock_timeout of a session. Its first column is the ID of the
// session's process, because a proxy may make up the ID that the connection knows.
func limitLockWaitsSQL(most time.Duration) string {
	return "SELECT pg_backend_pid(), set_config('lock_timeout', " + lockTimeoutSQL(most) + ", false)"
}

// script runs several statements as one transaction, and returns the rows of the last.
func (c *control) script(ctx context.Context, sql string) (rows [][][]byte, err error) {
	err = c.use(ctx, func(ctx context.Context, conn *pgconn.PgConn) error {
		results, err := conn.Exec(ctx, sql).ReadAll()
		if err == nil {
			rows = results[len(results)-1].Rows
		}
		return err
	})
	return rows, err
}

// giveWaySQL ends the process $1 if it keeps another one from getting a lock. Canceling its statement would not be
// enough, because a process that waits for its client to read does not notice that.
const giveWaySQL = `
SELECT pg_terminate_backend($1) WHERE EXISTS (
	SELECT FROM pg_locks WHERE CASE WHEN NOT granted THEN $1 = ANY (pg_blocking_pids(pid)) END)`

// giveWay ends a process of the source as soon as another transaction waits for it. stop has to be called before the
// connection of the process is closed, and reports whether the process has been ended.
func (r *run) giveWay(process string) (stop func() (ended bool)) {
	stopping, done, ended := make(chan struct{}), make(chan struct{}), false
	r.background(func() error {
		defer close(done)
		for !ended {
			select {
			case <-time.After(blockingInterval):
			case <-stopping:
				return nil
			}
			rows, err := r.control.query(r.ctx, giveWaySQL, process)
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
