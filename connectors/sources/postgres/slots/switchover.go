package slots

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgconn"

	"leat/connectors/sources/cdc"
	"leat/connectors/sources/postgres/pgsession"
	"leat/connectors/sources/postgres/pgsql"
	"leat/internal/usertext"
)

// After a switchover, the old primary usually continues as a standby, and keeps the slot of the source. Nobody reads
// that slot any more, so it retains WAL until the disk is full. The new primary knows nothing of it.

const (
	// SwitchoverReminder is how long the source's status shows a reminder to drop the old primary's slot. The reminder
	// appears after a switchover if the source cannot check the old primary itself.
	SwitchoverReminder = 24 * time.Hour
	// standbyTimeout limits how long an unreachable server delays Measure.
	standbyTimeout = 2 * time.Second
)

// Switchover is a change of the primary, planned or not. The zero value means that there has been none.
type Switchover struct {
	TimeMs int64 `json:"time_ms"` // when the source noticed the new primary, by the clock of its node
	// LSN is the source's stored WAL position when it noticed the new primary. The old primary's slot is at or before this
	// position.
	LSN pglogrepl.LSN `json:"lsn"`
}

// SwitchoverWarnings returns a warning for each former primary that still has the source's slot after a switchover. It
// checks the hosts in the source's connection string. If a host cannot be checked, or only one is listed, it returns a
// general reminder instead, until SwitchoverReminder has passed since the switchover.
func (m Monitor) SwitchoverWarnings(ctx context.Context, s cdc.Source, last Switchover) (warnings []string) {
	if last.TimeMs == 0 {
		return nil
	}
	servers, name := m.serversOf(s.Connection), Name(s)
	slots := make([]staleSlot, len(servers))
	var asking sync.WaitGroup
	for i, server := range servers {
		asking.Go(func() { slots[i] = m.findStaleSlot(ctx, s.Connection, server, name, last.LSN) })
	}
	asking.Wait()
	for i, slot := range slots {
		if slot.exists {
			warnings = append(warnings, fmt.Sprintf("the standby %s still has the slot %s from the time when it was the "+
				"primary. The slot retains %s of WAL, and will fill the disk. Run on that standby only: %s", servers[i], name,
				usertext.Size(slot.retainedBytes), DropSQL(name)))
		}
	}
	examined := len(slots) > 0 && !slices.ContainsFunc(slots, func(slot staleSlot) bool { return !slot.known })
	at := time.UnixMilli(last.TimeMs)
	if warnings != nil || examined || time.Since(at) > SwitchoverReminder {
		return warnings
	}
	return []string{fmt.Sprintf("the database has had a new primary since %s. If the old primary runs again, its slot %s "+
		"retains WAL until the disk is full. Run on the old primary only: %s This warning ends after a day",
		at.UTC().Format(time.RFC3339), name, DropSQL(name))}
}

// serversOf returns host:port for each server that a connection lists. It returns nil if there is only one.
func (m Monitor) serversOf(connection string) []string {
	config, err := m.Dialer.Settings(connection)
	if err != nil { // safe to ignore: Monitor.Measure reports this error when it connects
		return nil
	}
	var servers []string
	for _, t := range targetsOf(config) {
		if !slices.Contains(servers, serverOf(t)) {
			servers = append(servers, serverOf(t))
		}
	}
	if len(servers) == 1 {
		return nil
	}
	return servers
}

// targetsOf returns the addresses that a connection tries. A server may occur twice, with and without TLS.
func targetsOf(c *pgconn.Config) []*pgconn.FallbackConfig {
	return append([]*pgconn.FallbackConfig{{Host: c.Host, Port: c.Port, TLSConfig: c.TLSConfig}}, c.Fallbacks...)
}

func serverOf(t *pgconn.FallbackConfig) string {
	return net.JoinHostPort(t.Host, strconv.Itoa(int(t.Port)))
}

// staleSlot is the result of checking one server for a slot from before a switchover. known is false if the check
// failed.
type staleSlot struct {
	known, exists bool
	retainedBytes int64
}

// staleSlotSQL returns how much WAL the slot $1 retains on a standby. It returns no row if the slot is past the
// position $2, because then Postgres or a cluster manager is keeping it up to date for the next failover.
const staleSlotSQL = `
SELECT greatest(pg_last_wal_replay_lsn() - restart_lsn, 0) FROM pg_replication_slots s
WHERE slot_name = $1 AND pg_is_in_recovery() AND confirmed_flush_lsn <= $2::pg_lsn
	AND to_jsonb(s)->>'synced' IS DISTINCT FROM 'true' AND ` + invalidSQL + ` IS NULL`

func (m Monitor) findStaleSlot(ctx context.Context, connection, server, name string, upTo pglogrepl.LSN) staleSlot {
	ctx, cancel := context.WithTimeout(ctx, standbyTimeout)
	defer cancel()
	conn, err := m.Dialer.Dial(ctx, connection, func(c *pgconn.Config) {
		targets := slices.DeleteFunc(targetsOf(c), func(t *pgconn.FallbackConfig) bool { return serverOf(t) != server })
		c.Host, c.Port, c.TLSConfig, c.Fallbacks = targets[0].Host, targets[0].Port, targets[0].TLSConfig, targets[1:]
		c.ValidateConnect = nil
	})
	if err != nil { // a former primary server is often down, so a failure to connect is not reported
		return staleSlot{}
	}
	defer pgsession.Disconnect(conn)
	rows, err := pgsession.Query(ctx, conn, staleSlotSQL, name, upTo.String())
	if err != nil || len(rows) == 0 {
		return staleSlot{known: err == nil}
	}
	return staleSlot{known: true, exists: true, retainedBytes: pgsql.ParseInt(rows[0][0])}
}
