package postgres

import (
	"fmt"
	"sync/atomic"

	"leat/connectors/sources/postgres/catalog"
	"leat/connectors/sources/postgres/pgsql"
)

// sample pairs a reading of the database's clock with a WAL position. All transactions committed by that time are
// before the position.
type sample struct {
	timeMs  int64
	flushed lsn
}

// poller has the background loops that query the database at intervals. They send their results to the main loop,
// run.follow.
type poller struct {
	*session

	// needsPolls is true while some table has a problem or is insert-only. The main goroutine sets it.
	needsPolls atomic.Bool
}

// sampleClock sends the database's time and WAL position at each tick. These samples let the cut's timestamp and the
// slot advance even while the tables do not change.
func (po *poller) sampleClock(samples chan<- sample) error {
	const pageBytes = 8192
	var last sample
	return po.every(po.config.Tick, func() error {
		rows, err := po.control.Query(po.ctx,
			`SELECT floor(extract(epoch FROM statement_timestamp()) * 1000), pg_current_wal_flush_lsn()`)
		if err != nil {
			return fmt.Errorf("read the time of the database: %w", err)
		}
		s := sample{timeMs: pgsql.ParseInt(rows[0][0]), flushed: pgsql.ParseLSN(rows[0][1])}
		// Postgres flushes only whole pages on its own, and the stream cannot pass a partly flushed record.
		if s.flushed == last.flushed && s.flushed%pageBytes == 0 {
			if err := po.control.FlushWAL(po.ctx, po.slot); err != nil {
				return err
			}
		}
		last = s
		send(po.ctx, samples, s)
		return nil
	})
}

// rolesSQL lists the roles whose privileges the user has.
const rolesSQL = `SELECT string_agg(concat(oid, rolsuper, rolbypassrls), ' ' ORDER BY oid)
	FROM pg_roles WHERE pg_has_role(oid, 'USAGE')`

// poll reads the table definitions, and sends them to observations, whenever something may have changed that
// catalog.Watch cannot detect: the user's roles, the problem of a stopped table, or the statistics of an insert-only
// table. It also does so every pollsPerObservation polls, to retry repairs of the publication that Postgres has
// rejected.
func (po *poller) poll(observations chan<- catalog.Observation) error {
	roles, polls := "", 0
	return po.every(po.config.Poll, func() error {
		rows, err := po.control.Query(po.ctx, rolesSQL)
		if err != nil {
			return fmt.Errorf("read the roles of the user: %w", err)
		}
		if polls++; rows[0][0] == roles && polls < pollsPerObservation && !po.needsPolls.Load() {
			return nil
		}
		roles, polls = rows[0][0], 0
		seen, err := po.observer.ObserveAll(po.ctx)
		if err == nil {
			send(po.ctx, observations, seen)
		}
		return err
	})
}

// watchCurrency sends an observation whenever the decimal places of money change. That can happen without any change in
// the catalogs.
func (po *poller) watchCurrency(observations chan<- catalog.Observation) error {
	return po.every(po.config.Poll, func() error {
		if !po.observer.RefreshCurrency(po.ctx) {
			return nil
		}
		seen, err := po.observer.ObserveAll(po.ctx)
		if err == nil {
			send(po.ctx, observations, seen)
		}
		return err
	})
}
