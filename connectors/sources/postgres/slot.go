package postgres

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"leat/connectors/sources/cdc"
	"leat/connectors/sources/postgres/pgerror"
	"leat/connectors/sources/postgres/pgsession"
	"leat/connectors/sources/postgres/pgsql"
	"leat/queries/source/store"
)

// baseName begins the names of the slots of a source, in the cluster that created it and in those restored from it.
func baseName(s cdc.Source) string {
	const most = 24 // bytes of the source's name; a name in Postgres has at most 63
	name := strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= '0' && r <= '9' {
			return r
		}
		return '_'
	}, strings.ToLower(s.Name))
	return "leat_" + name[:min(len(name), most)] + "_" + s.Token
}

// slotName returns the name of the slot of a source, and of its first publication. A restored cluster has
// other names than the original one, which may still be running or only be paused.
func slotName(s cdc.Source) string {
	if s.Restored == 0 {
		return baseName(s)
	}
	return baseName(s) + "_" + strconv.FormatUint(s.Restored, 36)
}

// slot is a row of pg_replication_slots.
type slot struct {
	exists    bool
	holder    string // the ID of the process that uses it; "" if there is none
	confirmed lsn
	invalid   string // why Postgres has given it up; "" if it has not
	foreign   bool   // it belongs to another database of the server
}

// invalidSQL is an expression for slot.invalid of the slot s. Before version 17, the only reason is a lack of room.
const invalidSQL = `coalesce(to_jsonb(s)->>'invalidation_reason', CASE s.wal_status WHEN 'lost' THEN 'wal_removed' END)`

func readSlot(ctx context.Context, c *pgsession.Control, name string) (slot, error) {
	rows, err := c.Query(ctx, `SELECT active_pid, confirmed_flush_lsn, `+invalidSQL+`, database <> current_database()
		FROM pg_replication_slots s WHERE slot_name = $1`, name)
	if err != nil || len(rows) == 0 {
		return slot{}, err
	}
	row := rows[0]
	return slot{exists: true, holder: row[0], confirmed: pgsql.ParseLSN(row[1]), invalid: row[2],
		foreign: row[3] == "t"}, nil
}

// releaseSlot ends the connection that uses a slot, if there is one, and returns the slot afterwards.
func releaseSlot(ctx context.Context, c *pgsession.Control, name string) (slot, error) {
	for attempt, began := 0, time.Now(); ; attempt++ {
		s, err := readSlot(ctx, c, name)
		if err != nil || s.holder == "" {
			return s, err
		}
		err = c.Exec(ctx, `SELECT pg_terminate_backend(active_pid) FROM pg_replication_slots WHERE slot_name = $1`, name)
		if err == nil && time.Since(began) > c.Timeout {
			err = errors.New("it does not end")
		}
		if err != nil {
			return s, pgerror.Advised(fmt.Errorf("process %s of Postgres uses the slot %s: %w; a superuser can end it with "+
				"SELECT pg_terminate_backend(%[1]s)", s.holder, name, err))
		}
		if err := pgsession.Pause(ctx, attempt); err != nil {
			return s, err
		}
	}
}

// dropSlot drops a slot if it exists, even if it is in use.
func dropSlot(ctx context.Context, c *pgsession.Control, name string) error {
	const attempts = 5
	for attempt := 1; ; attempt++ {
		s, err := releaseSlot(ctx, c, name)
		if err != nil || !s.exists {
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

// prepareSlot makes sure that the slot continues at r.position. If it cannot, all tables are copied again.
func (r *run) prepareSlot(publication uint32) error {
	ctx, cancel := context.WithTimeout(r.ctx, r.config.Timeout)
	defer cancel()
	system, err := r.stream.IdentifySystem(ctx)
	if err != nil {
		return err
	}
	now := &origin{System: system.SystemID, Timeline: system.Timeline, Slot: r.slot, Publication: publication}
	now.Inserts = r.catalog.inserts.oid
	s, err := releaseSlot(r.ctx, r.control, r.slot)
	if err != nil {
		return err
	}
	if r.position.Origin == nil {
		return r.createSlot(now)
	}
	r.noteSwitchover(now)
	reason, err := r.findGap(ctx, now, system.XLogPos, s)
	if err != nil {
		return err
	}
	if reason != "" {
		if err := r.abandonSlot(reason); err != nil {
			return err
		}
		return r.createSlot(now)
	}
	for _, t := range r.tables {
		// Chunks are ahead of the position, so they may have rows that the new primary has never had.
		if t.state == store.Copying && now.Timeline != r.position.Origin.Timeline {
			r.copyAgain(t, "the database has failed over during the copy")
		}
	}
	now.Inserts = r.position.Origin.Inserts
	r.position.Origin = now
	return nil
}

// otherHistory is the reason for a copy if the WAL does not have the changes that are stored.
const otherHistory = "the database has been restored, or has failed over to a standby that was behind"

// findGap says why the slot does not continue at r.position, or returns "". end is the end of the WAL.
func (r *run) findGap(ctx context.Context, now *origin, end lsn, s slot) (reason string, err error) {
	was := r.position.Origin
	switch {
	case was.Slot != now.Slot:
		return "Leat has been restored from a backup", nil
	case was.System != now.System:
		return "the connection leads to another database system than before, as after an upgrade or a restored dump", nil
	case was.Timeline > now.Timeline || r.position.LSN > end:
		return otherHistory, nil
	case was.Timeline < now.Timeline:
		branch, err := r.stream.TimelineEnd(ctx, now.Timeline, was.Timeline)
		if err != nil {
			return "", err
		}
		if branch < r.position.LSN {
			return otherHistory, nil
		}
	}
	switch {
	case !s.exists && was.Timeline != now.Timeline:
		return "the database has failed over, and the new primary does not have the slot", nil
	case !s.exists:
		return "the slot has been dropped", nil
	case s.foreign:
		return "the connection leads to another database than before, as after replacing it by its clone", nil
	case s.invalid != "":
		return "Postgres has invalidated the slot (" + s.invalid + ")", nil
	case s.confirmed > r.position.LSN:
		return slotAhead, nil
	// A slot cannot read changes from before its publication existed.
	case was.Publication != now.Publication || was.Inserts != 0 && was.Inserts != now.Inserts:
		return "the publication has been replaced", nil
	}
	return "", nil
}

const slotAhead = "the slot is ahead of the stored changes, so it has been used by someone else"

// abandonSlot stores that the source needs a new slot, and that all tables have to be copied again.
func (r *run) abandonSlot(reason string) error {
	r.Logger.Warn("the source needs a new slot and a new copy", "reason", reason)
	for _, t := range r.tables {
		if t.state != store.Stopped {
			t.detail.Truncated = 0
			r.copyAgain(t, reason)
		}
	}
	r.position = position{Publication: r.position.publication(r.slot), Switchover: r.position.Switchover}
	if err := r.Writer.Mark(r.position); err != nil {
		return err
	}
	return r.Writer.Flush()
}

// startOver ends a run that has found a gap in its stream. The next run creates a new slot.
func (r *run) startOver(reason string) error {
	if err := r.abandonSlot(reason); err != nil {
		return err
	}
	return pgerror.Advised(fmt.Errorf("%s: the source starts again and copies its tables", reason))
}

// createSlot replaces the slot by a new one, and moves r.position to its beginning.
func (r *run) createSlot(at *origin) error {
	if err := dropSlot(r.ctx, r.control, r.slot); err != nil {
		return err
	}
	var (
		start lsn
		err   error
	)
	process, done := strconv.Itoa(int(r.stream.PID())), make(chan struct{})
	r.background(func() error {
		defer close(done)
		start, err = r.stream.CreateSlot(r.ctx, r.slot)
		return nil
	})
	for {
		select {
		case <-done:
			if err != nil {
				return err
			}
			r.position = position{Origin: at, LSN: start, Switchover: r.position.Switchover}
			return nil
		case <-time.After(r.config.Tick):
			if err := r.control.ReportBlockers(r.ctx, r.Report, "to create its slot", `unnest(pg_blocking_pids($1::int))`,
				process); err != nil {
				return err
			}
		}
	}
}
