package pgsession

import (
	"context"
	"fmt"
	"time"

	"leat/connectors/sources/postgres/pgsql"
)

// A source gives way to the user's migrations. It waits for a lock only briefly, and it ends a read that keeps another
// transaction waiting.

const (
	// BriefLockWait limits the wait of a statement that is simply tried again later. Other transactions that need the
	// lock queue behind it for that long.
	BriefLockWait = 100 * time.Millisecond
	// controlLockWait limits how long a statement waits for a table while the stream may be waiting for that statement.
	controlLockWait = 2 * time.Second
)

// LockTimeoutSQL returns an expression for lock_timeout. Postgres resolves a deadlock by aborting the transaction whose
// deadlock_timeout ends first, which may be the user's. So a source gives up well before that.
func LockTimeoutSQL(limit time.Duration) string {
	return fmt.Sprintf("least(%d, ceil(500 * extract(epoch FROM current_setting('deadlock_timeout')::interval)))::text",
		limit.Milliseconds())
}

// LimitLockWaitsSQL returns a statement that sets the lock_timeout of a session. Its first column is the ID of the
// session's process, because a proxy may make up the ID that the connection knows.
func LimitLockWaitsSQL(limit time.Duration) string {
	return "SELECT pg_backend_pid(), set_config('lock_timeout', " + LockTimeoutSQL(limit) + ", false)"
}

// ShortWaitAttempts is the number of calls of pause after which a wait is reported. They take a quarter of a second.
const ShortWaitAttempts = 8

// Backoff waits between two attempts: for a millisecond after the first, and at most a quarter of a second.
func Backoff(ctx context.Context, attempt int) error {
	select {
	case <-time.After(time.Millisecond << min(attempt, 8)):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// ReportBlockers names the first of the transactions that the source waits for. processes is SQL for the IDs of their
// processes, with the parameter $1. A prepared transaction has the ID 0.
func (c *Control) ReportBlockers(
	ctx context.Context, report func(string), purpose, processes, argument string,
) error {
	rows, err := c.Query(ctx, `
		SELECT b.pid, a.usename, a.datname, date_trunc('second', a.xact_start),
			(SELECT gid FROM pg_prepared_xacts ORDER BY prepared LIMIT 1)
		FROM `+processes+` b(pid) LEFT JOIN pg_stat_activity a USING (pid) ORDER BY a.xact_start LIMIT 1`, argument)
	if err != nil || len(rows) == 0 {
		return err
	}
	process, user, database, began, prepared := rows[0][0], rows[0][1], rows[0][2], rows[0][3], rows[0][4]
	if process == "0" {
		report(fmt.Sprintf("the source waits for a prepared transaction %s: commit it, or end it with "+
			"ROLLBACK PREPARED %s", purpose, pgsql.QuoteText(prepared)))
		return nil
	}
	if began != "" { // Postgres shows it only to some users
		began = ", open since " + began
	}
	report(fmt.Sprintf("the source waits for the transaction of process %s (user %s, database %s%s) %s: let it "+
		"finish, or end it with SELECT pg_terminate_backend(%[1]s)", process, user, database, began, purpose))
	return nil
}
