// Package slots names, reads and drops the replication slots of a source, and warns about the WAL that they retain.
package slots

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pglogrepl"

	"leat/connectors/sources/cdc"
	"leat/connectors/sources/postgres/pgerror"
	"leat/connectors/sources/postgres/pgsession"
	"leat/connectors/sources/postgres/pgsql"
	"leat/connectors/sources/postgres/publications"
)

// BaseName returns the prefix of a source's slot name. It is the same in the original Leat cluster and in clusters
// restored from its backups.
func BaseName(s cdc.Source) string {
	// Only a prefix of the source's name is used, because a Postgres identifier has at most 63 bytes.
	const maxBytes = 24
	name := strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= '0' && r <= '9' {
			return r
		}
		return '_'
	}, strings.ToLower(s.Name))
	return "leat_" + name[:min(len(name), maxBytes)] + "_" + s.Token
}

// Name returns the name of a source's slot, which is also that of its first publication. A restored cluster uses a
// different name, because the original cluster may still be running or only be paused.
func Name(s cdc.Source) string {
	if s.Restored == 0 {
		return BaseName(s)
	}
	return BaseName(s) + "_" + strconv.FormatUint(s.Restored, 36)
}

// Slot is a row of pg_replication_slots.
type Slot struct {
	Exists    bool
	Holder    string // the ID of the server process that is using the slot; "" if there is none
	Confirmed pglogrepl.LSN
	Invalid   string // why Postgres has invalidated the slot; "" if it is valid
	Foreign   bool   // the slot belongs to another database of the server
}

// invalidSQL computes Slot.Invalid for the row s of pg_replication_slots. Before Postgres 17, the only possible reason
// is that the WAL has been removed.
const invalidSQL = `coalesce(to_jsonb(s)->>'invalidation_reason', CASE s.wal_status WHEN 'lost' THEN 'wal_removed' END)`

// Read returns the state of a slot, or the zero value if it does not exist.
func Read(ctx context.Context, c *pgsession.Control, name string) (Slot, error) {
	rows, err := c.Query(ctx, `SELECT active_pid, confirmed_flush_lsn, `+invalidSQL+`, database <> current_database()
		FROM pg_replication_slots s WHERE slot_name = $1`, name)
	if err != nil || len(rows) == 0 {
		return Slot{}, err
	}
	row := rows[0]
	return Slot{
		Exists: true, Holder: row[0], Confirmed: pgsql.ParseLSN(row[1]), Invalid: row[2], Foreign: row[3] == "t",
	}, nil
}

// Release terminates the process that is using a slot, if there is one, and then returns the state of the slot.
func Release(ctx context.Context, c *pgsession.Control, name string) (Slot, error) {
	for attempt, began := 0, time.Now(); ; attempt++ {
		s, err := Read(ctx, c, name)
		if err != nil || s.Holder == "" {
			return s, err
		}
		err = c.Exec(ctx, `SELECT pg_terminate_backend(active_pid) FROM pg_replication_slots WHERE slot_name = $1`, name)
		if err == nil && time.Since(began) > c.Timeout {
			err = errors.New("it did not terminate")
		}
		if err != nil {
			return s, pgerror.Advised(fmt.Errorf("process %s of Postgres uses the slot %s: %w; a superuser can end it with "+
				"SELECT pg_terminate_backend(%[1]s)", s.Holder, name, err))
		}
		if err := pgsession.Backoff(ctx, attempt); err != nil {
			return s, err
		}
	}
}

// Drop drops a slot if it exists, even if it is in use.
func Drop(ctx context.Context, c *pgsession.Control, name string) error {
	const attempts = 5
	for attempt := 1; ; attempt++ {
		s, err := Release(ctx, c, name)
		if err != nil || !s.Exists {
			return err
		}
		err = c.Exec(ctx, `SELECT pg_drop_replication_slot($1)`, name)
		if err == nil || pgerror.SQLState(err) == pgerror.UndefinedObject {
			return nil
		}
		if pgerror.SQLState(err) != pgerror.ObjectInUse || attempt == attempts {
			return fmt.Errorf("drop the slot %s: %w", name, err)
		}
	}
}

// DropSQL returns a statement with which the user can drop a slot, if it exists.
func DropSQL(name string) string {
	return "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = " +
		pgsql.QuoteText(name) + ";"
}

// CleanupSQL returns statements that drop a slot and the publications of its source, if they exist.
func CleanupSQL(s cdc.Source, slot string) string {
	return DropSQL(slot) + " " + publications.DropSQL(s, slot)
}
