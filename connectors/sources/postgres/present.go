package postgres

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"leat/connectors/sources/cdc"
	"leat/connectors/sources/postgres/pgsession"
	"leat/connectors/sources/postgres/pgsql"
	"leat/connectors/sources/postgres/slots"
)

// presentSQL finds a WAL position that a cut must reach to include everything committed so far. Normally it writes a
// logical message, and returns that message's position. It also returns the new positionProbe.quietXmax, if it has
// written a message, and the database's time.
//
// The end of the WAL would not do as that position. With synchronous_commit off, the end may not be flushed, so
// Postgres does not stream it. And if the last WAL records concern no replicated table, the cut passes them only at the
// next tick. Committing a logical message flushes the WAL, and the source verifies and stores the message like any
// other transaction.
//
// No message is written if the WAL still ends at the cut and no transaction has ended since the last message. The
// second condition is needed because a migration can commit before the cut, and become visible only after the source
// has verified that cut.
const presentSQL = `BEGIN;
SELECT CASE WHEN pg_current_wal_insert_lsn() = '%[1]s' AND pg_snapshot_xmax(pg_current_snapshot()) = '%[3]d'
	THEN '%[1]s' ELSE pg_logical_emit_message(true, %[2]s, '') END;
SELECT own::text::bigint + 1 FROM pg_current_xact_id_if_assigned() own
	WHERE own = pg_snapshot_xmin(pg_current_snapshot());
COMMIT; SELECT floor(extract(epoch FROM clock_timestamp()) * 1000)`

// probeIdleTimeout is how long a positionProbe keeps an unused connection open.
const probeIdleTimeout = 10 * time.Second

// positionProbe runs presentSQL for one source, on one connection. The calls that arrive while a query is running share
// the result of the next query.
type positionProbe struct {
	asked atomic.Uint64 // the number of the last query that has begun

	lock     chan struct{}  // guards the fields below; a channel, so that waiting can be canceled
	conn     *pgconn.PgConn // nil if there is none
	idle     *time.Timer    // closes conn
	answered uint64         // the number of the query that answer and err belong to
	answer   cdc.Point
	err      error
	// quietXmax is the xmax that snapshots have as long as no transaction has ended since the probe's last logical
	// message: that message's transaction ID plus one. It is updated only if no older transaction was open.
	quietXmax int64
}

// Present implements cdc.Database.
func (k *Kind) Present(ctx context.Context, s cdc.Source, reached uint64) (cdc.Point, error) {
	found, _ := k.probes.LoadOrStore([2]string{s.Token, s.Connection}, &positionProbe{lock: make(chan struct{}, 1)})
	a := found.(*positionProbe)
	earlier := a.asked.Load()
	select {
	case a.lock <- struct{}{}:
		defer func() { <-a.lock }()
	case <-ctx.Done():
		return cdc.Point{}, context.Cause(ctx)
	}
	if a.answered > earlier {
		return a.answer, a.err
	}
	question, kept := a.asked.Add(1), a.conn != nil
	p, err := a.ask(ctx, k, s, lsn(reached))
	if err != nil && kept && ctx.Err() == nil { // the server may have closed the connection while it was idle
		p, err = a.ask(ctx, k, s, lsn(reached))
	}
	if ctx.Err() == nil { // do not share a cancellation, because other calls may have more time
		a.answered, a.answer, a.err = question, p, err
	}
	return p, err
}

// ask runs presentSQL. After an error, it closes the connection.
func (a *positionProbe) ask(ctx context.Context, k *Kind, s cdc.Source, reached lsn) (p cdc.Point, err error) {
	if a.conn == nil {
		if a.conn, err = k.dialer.Connect(ctx, s.Connection, nil); err != nil {
			return p, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, k.config.Timeout)
	defer cancel()
	sql := fmt.Sprintf(presentSQL, reached, pgsql.QuoteText(slots.BaseName(s)), a.quietXmax)
	results, err := a.conn.Exec(ctx, sql).ReadAll()
	if err != nil {
		a.disconnect()
		return p, fmt.Errorf("write a logical message: %w", err)
	}
	if a.idle == nil {
		a.idle = time.AfterFunc(probeIdleTimeout, a.closeIdle)
	}
	a.idle.Reset(probeIdleTimeout)
	if rows := results[2].Rows; len(rows) > 0 {
		a.quietXmax = pgsql.ParseInt(string(rows[0][0]))
	}
	position, clock := string(results[1].Rows[0][0]), string(results[4].Rows[0][0])
	return cdc.Point{Position: uint64(pgsql.ParseLSN(position)), ClockMs: pgsql.ParseInt(clock)}, nil
}

func (a *positionProbe) closeIdle() {
	a.lock <- struct{}{}
	defer func() { <-a.lock }()
	a.disconnect()
}

func (a *positionProbe) disconnect() {
	if a.conn != nil {
		pgsession.Disconnect(a.conn)
		a.conn = nil
	}
}
