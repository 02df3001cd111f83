package pgsession

import (
	"context"
	"fmt"
	"time"

	"leat/connectors/sources/postgres/pgsql"
)

// A source must not hold up the user's migrations. So it waits only briefly for a lock, and package chunks aborts a
// read that blocks another transaction.

const (
	// BriefLockWait is the lock_timeout of statements that can be retried later. Other transactions that need the lock
	// queue behind such a statement for that long.
	BriefLockWait = 100 * time.Millisecond
	// controlLockWait is the lock_timeout of a Control. It is short because the processing of the replication stream
	// may be blocked while such a statement runs.
	controlLockWait = 2 * time.Second
)

// LockTimeoutSQL returns an expression for lock_timeout: limit, or half of deadlock_timeout if that is less. Postgres
// resolves a deadlock by aborting the transaction whose deadlock_timeout expires first, which may be the user's. So the
// source has to time out well before that.
func LockTimeoutSQL(limit time.Duration) string {
	return fmt.Sprintf("least(%d, ceil(500 * extract(epoch FROM current_setting('deadlock_timeout')::interval)))::text",
		limit.Milliseconds())
}

// LimitLockWaitsSQL returns a statement that sets the lock_timeout of a session. The first column of its result is the
// ID of the server process. Use that instead of PgConn.PID, which a proxy may have made up.
func LimitLockWaitsSQL(limit time.Duration) string {
	return "SELECT pg_backend_pid(), set_config('lock_timeout', " + LockTimeoutSQL(limit) + ", false)"
}

// ShortWaitAttempts is the number of retries after which a caller gives up or reports the delay to the user. With
// Backoff, these retries take a quarter of a second in total.
const ShortWaitAttempts = 8

// Backoff sleeps before a retry: one millisecond after attempt 0, and then twice as long each time, up to a quarter of
// a second.
func Backoff(ctx context.Context, attempt int) error {
	select {
	case <-time.After(time.Millisecond << min(attempt, 8)):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// ReportBlockers tells the user, by calling report, about the oldest transaction that blocks the source. The purpose
// string says why the source is waiting, such as "to create its slot". The processes string is a SQL FROM item that
// yields the PIDs of the blocking transactions, with 0 for a prepared transaction. In that SQL, $1 is bound to
// argument.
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
	if began != "" { // Postgres shows the start time of a transaction only to privileged users
		began = ", open since " + began
	}
	report(fmt.Sprintf("the source waits for the transaction of process %s (user %s, database %s%s) %s: let it "+
		"finish, or end it with SELECT pg_terminate_backend(%[1]s)", process, user, database, began, purpose))
	return nil
}
