package postgres

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"leat/connectors/sources/postgres/pgerror"
	"leat/connectors/sources/postgres/slots"
	"leat/queries/source/store"
)

// prepareSlot makes sure that the slot continues at r.position. If it cannot, all tables are copied again.
func (r *run) prepareSlot(publication uint32) error {
	ctx, cancel := context.WithTimeout(r.ctx, r.config.Timeout)
	defer cancel()
	system, err := r.stream.IdentifySystem(ctx)
	if err != nil {
		return err
	}
	now := &origin{System: system.SystemID, Timeline: system.Timeline, Slot: r.slot, Publication: publication}
	now.Inserts = r.publications.Inserts().OID
	s, err := slots.Release(r.ctx, r.control, r.slot)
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

// noteSwitchover remembers that the database is on a later timeline than the stored position.
func (r *run) noteSwitchover(now *origin) {
	was := r.position.Origin
	if was.Slot != now.Slot || was.System != now.System || was.Timeline >= now.Timeline {
		return
	}
	r.position.Switchover = slots.Switchover{TimeMs: time.Now().UnixMilli(), LSN: r.position.LSN}
	r.Logger.Warn("the database has a new primary; drop the slot on the old one, or it retains WAL there", "slot", r.slot)
}

// otherHistory is the reason for a copy if the WAL does not have the changes that are stored.
const otherHistory = "the database has been restored, or has failed over to a standby that was behind"

// findGap says why the slot does not continue at r.position, or returns "". end is the end of the WAL.
func (r *run) findGap(ctx context.Context, now *origin, end lsn, s slots.Slot) (reason string, err error) {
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
	case !s.Exists && was.Timeline != now.Timeline:
		return "the database has failed over, and the new primary does not have the slot", nil
	case !s.Exists:
		return "the slot has been dropped", nil
	case s.Foreign:
		return "the connection leads to another database than before, as after replacing it by its clone", nil
	case s.Invalid != "":
		return "Postgres has invalidated the slot (" + s.Invalid + ")", nil
	case s.Confirmed > r.position.LSN:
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
	return r.flush()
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
	if err := slots.Drop(r.ctx, r.control, r.slot); err != nil {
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
