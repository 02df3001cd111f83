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

// slotKeeper checks that the slot can resume streaming at the stored position, and replaces the slot if it cannot.
type slotKeeper struct {
	*session
	progress *progress
	tables   *tableSet
}

// prepareSlot checks that the slot can resume streaming at the stored position. If it cannot, prepareSlot creates a new
// slot, and all tables are copied again.
func (sk *slotKeeper) prepareSlot(publication uint32) error {
	ctx, cancel := context.WithTimeout(sk.ctx, sk.config.Timeout)
	defer cancel()
	system, err := sk.stream.IdentifySystem(ctx)
	if err != nil {
		return err
	}
	now := &origin{System: system.SystemID, Timeline: system.Timeline, Slot: sk.slot, Publication: publication}
	now.Inserts = sk.publications.Inserts().OID
	s, err := slots.Release(sk.ctx, sk.control, sk.slot)
	if err != nil {
		return err
	}
	if sk.progress.position.Origin == nil {
		return sk.createSlot(now)
	}
	sk.noteSwitchover(now)
	reason, err := sk.findGap(ctx, now, system.XLogPos, s)
	if err != nil {
		return err
	}
	if reason != "" {
		if err := sk.abandonSlot(reason); err != nil {
			return err
		}
		return sk.createSlot(now)
	}
	for _, t := range sk.tables.all {
		// Copied rows can be newer than the stored position, so some may never have reached the new primary.
		if t.state == store.Copying && now.Timeline != sk.progress.position.Origin.Timeline {
			sk.tables.recopy(t, "the database has failed over during the copy")
		}
	}
	now.Inserts = sk.progress.position.Origin.Inserts
	sk.progress.position.Origin = now
	return nil
}

// noteSwitchover records a switchover if the database is on a later timeline than the stored position.
func (sk *slotKeeper) noteSwitchover(now *origin) {
	was := sk.progress.position.Origin
	if was.Slot != now.Slot || was.System != now.System || was.Timeline >= now.Timeline {
		return
	}
	sk.progress.position.Switchover = slots.Switchover{TimeMs: time.Now().UnixMilli(), LSN: sk.progress.position.LSN}
	sk.Logger.Warn("the database has a new primary; drop the slot on the old one, or it retains WAL there",
		"slot", sk.slot)
}

// otherHistory is the reason for a copy if the database's WAL lacks changes that the source has stored.
const otherHistory = "the database has been restored, or has failed over to a standby that was behind"

// findGap returns the reason why the slot s cannot resume at the stored position, or "" if it can. end is the end of
// the WAL.
func (sk *slotKeeper) findGap(ctx context.Context, now *origin, end lsn, s slots.Slot) (reason string, err error) {
	was := sk.progress.position.Origin
	switch {
	case was.Slot != now.Slot:
		return "Leat has been restored from a backup", nil
	case was.System != now.System:
		return "the connection leads to another database system than before, as after an upgrade or a restored dump", nil
	case was.Timeline > now.Timeline || sk.progress.position.LSN > end:
		return otherHistory, nil
	case was.Timeline < now.Timeline:
		branch, err := sk.stream.TimelineEnd(ctx, now.Timeline, was.Timeline)
		if err != nil {
			return "", err
		}
		if branch < sk.progress.position.LSN {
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
	case s.Confirmed > sk.progress.position.LSN:
		return slotAhead, nil
	// A slot cannot read changes from before its publication existed.
	case was.Publication != now.Publication || was.Inserts != 0 && was.Inserts != now.Inserts:
		return "the publication has been replaced", nil
	}
	return "", nil
}

const slotAhead = "the slot is ahead of the stored changes, so it has been used by someone else"

// abandonSlot durably resets the position, so that the source creates a new slot, and queues all tables for a new copy.
func (sk *slotKeeper) abandonSlot(reason string) error {
	sk.Logger.Warn("the source needs a new slot and a new copy", "reason", reason)
	for _, t := range sk.tables.all {
		if t.state == store.Following || t.writer.Next() > 0 {
			t.describe(func(d *store.Table) { d.MissedMs = max(d.MissedMs+1, time.Now().UnixMilli()) })
		}
		if t.state != store.Stopped {
			t.detail.Truncated = 0
			sk.tables.recopy(t, reason)
		}
	}
	p := &sk.progress.position
	*p = position{Publication: p.publication(sk.slot), Switchover: p.Switchover}
	return sk.progress.flush()
}

// restartWithNewSlot ends a run that has found a gap in its stream. The next run creates a new slot.
func (sk *slotKeeper) restartWithNewSlot(reason string) error {
	if err := sk.abandonSlot(reason); err != nil {
		return err
	}
	return pgerror.Advised(fmt.Errorf("%s: the source starts again and copies its tables", reason))
}

// createSlot replaces the slot by a new one, and moves the position to its beginning.
func (sk *slotKeeper) createSlot(at *origin) error {
	if err := slots.Drop(sk.ctx, sk.control, sk.slot); err != nil {
		return err
	}
	var (
		start lsn
		err   error
	)
	process, done := strconv.Itoa(int(sk.stream.PID())), make(chan struct{})
	sk.background(func() error {
		defer close(done)
		start, err = sk.stream.CreateSlot(sk.ctx, sk.slot)
		return nil
	})
	for {
		select {
		case <-done:
			if err != nil {
				return err
			}
			sk.progress.position = position{Origin: at, LSN: start, Switchover: sk.progress.position.Switchover}
			return nil
		case <-time.After(sk.config.Tick):
			const blockers = `unnest(pg_blocking_pids($1::int))`
			if err := sk.control.ReportBlockers(sk.ctx, sk.Report, "to create its slot", blockers, process); err != nil {
				return err
			}
		}
	}
}
