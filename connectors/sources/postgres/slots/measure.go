package slots

import (
	"context"
	"fmt"
	"strings"

	"github.com/jackc/pglogrepl"

	"leat/connectors/sources/cdc"
	"leat/connectors/sources/postgres/pgsession"
	"leat/connectors/sources/postgres/pgsql"
	"leat/connectors/sources/postgres/replication"
	"leat/internal/usertext"
	"leat/queries/source"
)

// slotsSQL returns a row for each slot whose name begins with $1. If there is none, it returns one row whose slot
// columns are NULL.
const slotsSQL = `
SELECT floor(extract(epoch FROM statement_timestamp()) * 1000), pg_current_wal_flush_lsn(), pg_current_wal_lsn(),
	s.slot_name, s.active, s.restart_lsn, s.safe_wal_size, s.wal_status, ` + invalidSQL + `
FROM (SELECT) one LEFT JOIN pg_replication_slots s ON starts_with(s.slot_name, $1) ORDER BY s.slot_name`

// Monitor measures the lag and the retained WAL of the replication slots of sources.
type Monitor struct {
	Dialer *pgsession.Dialer
	// WarnWALBytes is the amount of retained WAL at which Measure warns.
	WarnWALBytes int64
}

// Progress is what a source has stored about its slot.
type Progress struct {
	Slot       string // the name of the source's replication slot; "" if the source has none yet
	LSN        pglogrepl.LSN
	Switchover Switchover
}

// Measure returns the lag of a source, the WAL that its slot retains, and warnings about its present and former slots.
func (m Monitor) Measure(ctx context.Context, s cdc.Source, p Progress) (h source.Health, err error) {
	// Check for slots on an old primary first: that can be slow, and h.ClockMs, which is read below, must be recent.
	h.Warnings = m.SwitchoverWarnings(ctx, s, p.Switchover)
	c, err := m.Dialer.OpenControl(ctx, s.Connection)
	if err != nil {
		return h, err
	}
	defer c.Close()
	rows, err := c.Query(ctx, slotsSQL, BaseName(s))
	if err != nil {
		return h, fmt.Errorf("read the state of the slot: %w", err)
	}
	h.ClockMs = pgsql.ParseInt(rows[0][0])
	if flushed := pgsql.ParseLSN(rows[0][1]); p.Slot != "" && flushed > p.LSN {
		h.LagBytes = int64(flushed - p.LSN)
	}
	for _, row := range rows {
		name, active, left, status, invalid := row[3], row[4] == "t", row[6], row[7], row[8]
		var retained int64
		if end, restart := pgsql.ParseLSN(row[2]), pgsql.ParseLSN(row[5]); restart != 0 && invalid == "" && end > restart {
			retained = int64(end - restart)
		}
		switch {
		case name == Name(s):
			h.Slot, h.RetainedBytes = name, retained
			if left != "" {
				h.LeftBytes = new(max(0, pgsql.ParseInt(left)))
			}
			if warning := m.slotWarning(h, active, status, invalid); warning != "" {
				h.Warnings = append(h.Warnings, warning)
			}
		case name != "" && !active:
			h.Warnings = append(h.Warnings, fmt.Sprintf("the unused slot %s retains %s of WAL. It belongs to this source "+
				"in another cluster, from before or after a restore. If that cluster is gone, run: %s",
				name, usertext.Size(retained), CleanupSQL(s, name)))
		}
	}
	if h.Slot == "" && p.Slot == Name(s) {
		h.Warnings = append(h.Warnings, fmt.Sprintf("the slot %s does not exist any more: "+repairedByRun, Name(s)))
	}
	if h.Slot != "" && c.Version >= replication.FailoverVersion {
		warnings, err := standbyWarnings(ctx, c, h.Slot)
		h.Warnings = append(h.Warnings, warnings...)
		return h, err
	}
	return h, nil
}

// standbysSQL returns the physical slots that the failover slot $1 has to wait for, and whether a standby is connected
// to each.
const standbysSQL = `
SELECT name, EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = name AND slot_type = 'physical' AND active)
FROM regexp_split_to_table(lower(current_setting('synchronized_standby_slots')), '[\s,"]+') name
WHERE name <> '' AND EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = $1 AND failover)`

// standbyWarnings warns if Postgres is withholding the changes of a slot because a standby is not connected. The stream
// itself does not show that: there is no error, and keepalives continue.
func standbyWarnings(ctx context.Context, c *pgsession.Control, slot string) ([]string, error) {
	rows, err := c.Query(ctx, standbysSQL, slot)
	if err != nil {
		return nil, fmt.Errorf("read the state of the standbys: %w", err)
	}
	var connected, missing []string
	for _, row := range rows {
		if row[1] == "t" {
			connected = append(connected, row[0])
		} else {
			missing = append(missing, row[0])
		}
	}
	if missing == nil {
		return nil, nil
	}
	return []string{fmt.Sprintf("Postgres sends no changes, because no standby is connected to the slot %s, which "+
		"synchronized_standby_slots names: start that standby, or go on without it with "+
		"ALTER SYSTEM SET synchronized_standby_slots = %s; SELECT pg_reload_conf()",
		strings.Join(missing, " or "), pgsql.QuoteText(strings.Join(connected, ",")))}, nil
}

const repairedByRun = "when the source runs, it creates a new one and copies its tables again"

// slotWarning returns a warning about the source's own slot, or "" if it is healthy. status is its wal_status.
func (m Monitor) slotWarning(h source.Health, active bool, status, invalid string) string {
	remedy := "resume the source or remove the cause of its error, or delete the source"
	if active {
		remedy = "if the source is not behind, end the oldest open transaction, which pg_stat_activity shows"
	}
	switch {
	case invalid != "":
		return fmt.Sprintf("Postgres has invalidated the slot %s (%s): "+repairedByRun, h.Slot, invalid)
	case status == "unreserved" || h.LeftBytes != nil && *h.LeftBytes < h.RetainedBytes/3:
		return fmt.Sprintf("the slot %s retains %s of WAL, and Postgres will soon invalidate it, after which all tables "+
			"have to be copied again: raise max_slot_wal_keep_size, or %s", h.Slot, usertext.Size(h.RetainedBytes), remedy)
	case h.RetainedBytes >= m.WarnWALBytes:
		return fmt.Sprintf("the slot %s retains %s of WAL on the disk of the database: %s", h.Slot,
			usertext.Size(h.RetainedBytes), remedy)
	}
	return ""
}
