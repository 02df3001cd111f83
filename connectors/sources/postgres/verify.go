package postgres

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"leat/connectors/sources/postgres/catalog"
	"leat/connectors/sources/postgres/pgsql"
	"leat/log/bus"
	"leat/queries/source/store"
)

// The stream does not show changes of the catalogs. So a cut is published only if the catalogs have been reviewed as
// they are in a snapshot that sees all transactions of the cut. A change that this snapshot does not see has become
// visible after all of them, so the database had the state of the cut without it. catalog.State.Altering is the
// exception.
//
// Usually a check shows that the rows of the catalogs are those of the last observation. It runs beside the stream, one
// at a time, and its snapshot also covers the transactions that the stream has yet to bring, so a source that is behind
// hardly needs any. If the rows differ, all tables are observed between two transactions.

const (
	// checkRest is the time between two checks, so that a constant load does not keep a process of Postgres busy.
	checkRest = time.Millisecond
	// While a transaction stays invisible, its records are stored without a cut after storeDelay, and the source says
	// what it waits for after reportDelay. The pause between two checks grows to longestCheckRest.
	storeDelay       = 10 * time.Millisecond
	reportDelay      = time.Second
	longestCheckRest = 250 * time.Millisecond
	// mostUnverified is the length of position.Unverified from which the stream waits for the running check.
	mostUnverified = 10_000
	// pollsPerObservation says how often the tables are observed without a sign of a change, in units of Config.Poll.
	pollsPerObservation = 12
)

// verifier decides when the cut moves.
type verifier struct {
	watch *catalog.Watch // the running check owns it
	// reviewed is the newest snapshot in which the catalogs are known to be as they have been reviewed.
	reviewed pgsql.Snapshot
	outdated bool    // the rows have changed since, so there are no checks until the tables have been observed
	sample   *sample // the newest one that is not older than reviewed; nil if there is none

	checking bool
	results  chan checkResult
	next     time.Time // before which no check begins

	noted, proposed bool      // the Writer has such a cut, and it may be published once it is verified
	awaited         []uint32  // the part of position.Unverified that the proposal has
	since           time.Time // when that was first checked
	reported        bool      // the source has said that it waits for it

	altering []int // see catalog.State
	backlog  backlog
	oids     []uint32 // buffer

	needsPolls atomic.Bool // some table cannot be followed or is insert-only; for the goroutine that polls
}

// backlog has the transactions from before the first observation of a run. A partition that has been attached and
// detached among them has left no trace, so the cuts among them must not have the partitioned tables.
type backlog struct {
	// that sees them; the zero value once the stream has passed them, or if no table is partitioned
	snapshot pgsql.Snapshot
	// entered is true once the stream has brought a new one. Until then no cut is noted, because the stored position may
	// be among them, and the tables should not leave the cut if it is not.
	entered bool
}

type checkResult struct {
	catalog.State
	sample *sample // that is older than the snapshot, or nil
}

// observeAll observes all tables, and watches their rows from before that moment on. So a change in between makes the
// next check fail. The caller reviews the observation, and then calls trustObservation.
func (r *run) observeAll() (seen catalog.Observation, state catalog.State, err error) {
	oids := make([]uint32, len(r.tables))
	for i, t := range r.tables {
		oids[i] = t.seen.OID
		if t.seen.Serial == 0 {
			oids[i] = t.detail.Shape.OID
		}
	}
	if state, err = r.verifier.watch.Begin(r.ctx, oids, r.vacatedNames(), r.publications); err != nil {
		return seen, state, err
	}
	if seen, err = r.catalog.ObserveAll(r.ctx); err == nil && len(seen.Tables) > 0 {
		state.Snapshot = seen.Tables[0].Snapshot
	}
	return seen, state, err
}

// trustObservation gives up the cuts that were waiting, because the review may have raised a suspicion about them.
func (r *run) trustObservation(state catalog.State) {
	v := &r.verifier
	v.outdated, v.noted, v.proposed = false, false, false
	r.trust(checkResult{state, v.sample})
}

// trust takes note of a snapshot in which the catalogs are as they have been reviewed.
func (r *run) trust(result checkResult) {
	v := &r.verifier
	unseen := func(xids []uint32) []uint32 { return slices.DeleteFunc(slices.Clone(xids), result.Snapshot.Sees) }
	v.reviewed, v.altering = result.Snapshot, result.Altering
	v.awaited, r.position.Unverified = unseen(v.awaited), unseen(r.position.Unverified)
	r.withholdTables()
	if r.sample == nil {
		r.sample = result.sample
	}
	if v.sample == result.sample {
		v.sample = nil
	}
	if v.reported && len(v.awaited) == 0 {
		v.reported = false
		r.Report("")
	}
}

func (r *run) withholdTables() {
	v := &r.verifier
	for i, t := range r.tables {
		t.writer.Withhold(slices.Contains(v.altering, i) || v.backlog.entered && t.detail.Shape.Parted)
	}
}

// expectBacklog is called with the snapshot of the first observation.
func (r *run) expectBacklog(first pgsql.Snapshot) {
	if slices.ContainsFunc(r.tables, func(t *table) bool { return t.state == store.Following && t.detail.Shape.Parted }) {
		r.verifier.backlog.snapshot = first
	}
}

func (r *run) endBacklog() {
	if b := &r.verifier.backlog; b.snapshot.Valid() {
		*b = backlog{}
		r.withholdTables()
	}
}

// noteCommit keeps the current transaction out of the cut until it is verified.
func (r *run) noteCommit(end lsn) {
	v, x := &r.verifier, &r.transaction
	r.committed, r.clockMs = end, max(r.clockMs, x.TimeUs/1000)
	if !v.reviewed.Sees(x.xid) {
		r.position.Unverified = append(r.position.Unverified, x.xid)
	}
	switch b := &v.backlog; {
	case x.stored >= x.changes: // an earlier run has stored it
	case !b.snapshot.Sees(x.xid):
		r.endBacklog()
	case !b.entered:
		b.entered = true
		r.withholdTables()
	}
}

// noteSample lets the next check verify a sample, because the cut's clock claims that nothing before it is missing.
func (r *run) noteSample(s sample) error {
	v := &r.verifier
	v.sample = &s
	needsPolls := func(t *table) bool { return t.seen.Problem != "" || t.seen.InsertOnly }
	v.needsPolls.Store(slices.ContainsFunc(r.tables, needsPolls))
	if v.outdated {
		return r.save()
	}
	return nil
}

// offerCut is called between two transactions. The cut moves there with the next mark, or after a check.
//
// The tables are not observed while there is a suspicion, because each further change would prolong it.
func (r *run) offerCut() error {
	v := &r.verifier
	r.noteCut()
	if !v.outdated || r.hasSuspects() {
		return nil
	}
	seen, state, err := r.observeAll()
	if err == nil {
		err = r.review(seen)
	}
	if err != nil {
		return err
	}
	r.trustObservation(state)
	r.noteCut()
	return nil
}

func (r *run) noteCut() {
	if r.hasPassedSample() {
		r.clockMs, r.sample = max(r.clockMs, r.sample.timeMs), nil
		r.endBacklog()
	}
	r.endMigrations() // a client that awaits this cut expects the new columns
	r.resolveSuspicions()
	if b := &r.verifier.backlog; !r.hasSuspects() && (!b.snapshot.Valid() || b.entered) {
		r.Writer.NoteCut(r.clockMs, uint64(r.committed))
		r.verifier.noted = true
		r.approveCut()
	}
}

// approveCut approves the newest cut that is verified, and reports whether there was one.
func (r *run) approveCut() bool {
	v := &r.verifier
	if v.noted && len(r.position.Unverified) == 0 {
		r.proposeCut()
	}
	if !v.proposed || len(v.awaited) > 0 {
		return false
	}
	r.Writer.ApproveCut()
	v.proposed = false
	return true
}

func (r *run) proposeCut() {
	r.Writer.ProposeCut()
	r.verifier.noted, r.verifier.proposed = false, true
}

// scheduleCheck begins a check if one is needed. If it is too early for that, the result says when to call it again.
func (r *run) scheduleCheck() <-chan time.Time {
	v := &r.verifier
	if v.checking || v.outdated || len(r.position.Unverified) == 0 && v.sample == nil {
		return nil
	}
	if wait := time.Until(v.next); wait > 0 {
		return time.After(wait)
	}
	// A proposal stays until it is verified. Under a constant load, the newest transactions are never visible yet.
	if len(v.awaited) == 0 {
		v.awaited, v.since = r.position.Unverified, time.Now()
		if v.noted {
			r.proposeCut()
		}
	}
	v.checking = true
	watch, results, sample := v.watch, v.results, v.sample
	r.background(func() error {
		state, err := watch.Check(r.ctx)
		if err == nil {
			results <- checkResult{state, sample} // it has room for one
		}
		return err
	})
	return nil
}

// isBehind reports whether the stream has to wait for the result of a check.
func (v *verifier) isBehind(p position) bool { return v.checking && len(p.Unverified) > mostUnverified }

func (r *run) finishCheck(result checkResult) error {
	v := &r.verifier
	v.checking = false
	v.oids = v.oids[:0]
	for _, t := range r.tables {
		v.oids = append(v.oids, t.seen.OID)
	}
	v.outdated = result.Changed || !v.watch.Covers(v.oids, r.vacatedNames())
	if v.outdated {
		return r.save()
	}
	r.trust(result)
	rest, due := checkRest, r.approveCut() || result.sample != nil
	if len(v.awaited) > 0 {
		waited := time.Since(v.since)
		rest, due = min(waited/4, longestCheckRest), due || waited > storeDelay && r.Writer.Unmarked() > 0
		if waited > reportDelay && !v.reported {
			v.reported = true
			r.reportInvisible(v.awaited[0])
		}
	}
	v.next = time.Now().Add(rest)
	if !due {
		return nil
	}
	return r.save()
}

func (r *run) reportInvisible(xid uint32) {
	r.Report(fmt.Sprintf("the source waits for transaction %d, which is committed but not visible yet: "+
		"Postgres is probably waiting for a synchronous standby", xid))
}

func (r *run) hasPassedSample() bool { return r.sample != nil && r.reached >= r.sample.flushed }

// vacatedNames returns the names of the renamed tables, as a JSON array. Another table may take one at any time.
func (r *run) vacatedNames() string {
	var names []string
	for _, t := range r.tables {
		if t.seen.Trace.Renamed != "" {
			names = append(names, t.Name)
		}
	}
	if len(names) == 0 { // the usual case, which is part of every check
		return "[]"
	}
	return string(bus.EncodeDoc(names))
}
