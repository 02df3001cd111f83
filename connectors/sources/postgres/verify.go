package postgres

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"leat/connectors/sources/postgres/catalog"
	"leat/connectors/sources/postgres/pgsql"
	"leat/connectors/sources/postgres/publications"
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
	// checkInterval is the time between two checks, so that a constant load does not keep a process of Postgres busy.
	checkInterval = time.Millisecond
	// While a transaction stays invisible, its records are stored without a cut after storeDelay, and the source says
	// what it waits for after reportDelay. The pause between two checks grows to maxCheckInterval.
	storeDelay       = 10 * time.Millisecond
	reportDelay      = time.Second
	maxCheckInterval = 250 * time.Millisecond
	// maxUnverified is the length of position.Unverified from which the stream waits for the running check.
	maxUnverified = 10_000
	// pollsPerObservation says how often the tables are observed without a sign of a change, in units of Config.Poll.
	pollsPerObservation = 12
)

// verifier decides when the cut moves.
type verifier struct {
	verifierEnv
	watch *catalog.Watch // the running check owns it
	// reviewed is the newest snapshot in which the catalogs are known to be as they have been reviewed.
	reviewed pgsql.Snapshot
	outdated bool    // the rows have changed since, so there are no checks until the tables have been observed
	sample   *sample // the newest one that is not older than reviewed; nil if there is none

	// committed is the end of the last transaction with changes that this run has had, 0 if there was none.
	committed      lsn
	clockMs        int64   // for the next cut
	verifiedSample *sample // the oldest that is verified and that the stream has not passed; nil if there is none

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

// verifierEnv is what the verifier uses of the rest of the run.
type verifierEnv struct {
	ctx          context.Context
	observer     *catalog.Observer
	publications *publications.Set
	writer       *store.Writer
	tx           *transaction

	progress *progress
	tables   *tableSet

	report            func(waiting string)
	background        func(work func() error)
	review            func(seen catalog.Observation) error
	hasSuspects       func() bool
	resolveSuspicions func()
	endMigrations     func()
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
// next check fail. The caller reviews the observation, and then calls acceptObservation.
func (v *verifier) observeAll() (seen catalog.Observation, state catalog.State, err error) {
	oids := make([]uint32, len(v.tables.all))
	for i, t := range v.tables.all {
		oids[i] = t.seen.OID
		if t.seen.Serial == 0 {
			oids[i] = t.detail.Shape.OID
		}
	}
	if state, err = v.watch.Begin(v.ctx, oids, v.vacatedNames(), v.publications); err != nil {
		return seen, state, err
	}
	if seen, err = v.observer.ObserveAll(v.ctx); err == nil && len(seen.Tables) > 0 {
		state.Snapshot = seen.Tables[0].Snapshot
	}
	return seen, state, err
}

// acceptObservation gives up the cuts that were waiting, because the review may have raised a suspicion about them.
func (v *verifier) acceptObservation(state catalog.State) {
	v.outdated, v.noted, v.proposed = false, false, false
	v.acceptSnapshot(checkResult{state, v.sample})
}

// acceptSnapshot takes note of a snapshot in which the catalogs are as they have been reviewed.
func (v *verifier) acceptSnapshot(result checkResult) {
	unseen := func(xids []uint32) []uint32 { return slices.DeleteFunc(slices.Clone(xids), result.Snapshot.Sees) }
	v.reviewed, v.altering = result.Snapshot, result.Altering
	v.awaited, v.progress.position.Unverified = unseen(v.awaited), unseen(v.progress.position.Unverified)
	v.withholdTables()
	if v.verifiedSample == nil {
		v.verifiedSample = result.sample
	}
	if v.sample == result.sample {
		v.sample = nil
	}
	if v.reported && len(v.awaited) == 0 {
		v.reported = false
		v.report("")
	}
}

func (v *verifier) withholdTables() {
	for i, t := range v.tables.all {
		t.writer.Withhold(slices.Contains(v.altering, i) || v.backlog.entered && t.detail.Shape.Partitioned)
	}
}

// expectBacklog is called with the snapshot of the first observation.
func (v *verifier) expectBacklog(first pgsql.Snapshot) {
	if slices.ContainsFunc(v.tables.all,
		func(t *table) bool { return t.state == store.Following && t.detail.Shape.Partitioned }) {
		v.backlog.snapshot = first
	}
}

func (v *verifier) endBacklog() {
	if b := &v.backlog; b.snapshot.Valid() {
		*b = backlog{}
		v.withholdTables()
	}
}

// noteCommit keeps the current transaction out of the cut until it is verified.
func (v *verifier) noteCommit(end lsn) {
	x := v.tx
	v.committed, v.clockMs = end, max(v.clockMs, x.TimeUs/1000)
	if !v.reviewed.Sees(x.xid) {
		v.progress.position.Unverified = append(v.progress.position.Unverified, x.xid)
	}
	switch b := &v.backlog; {
	case x.stored >= x.changes: // an earlier run has stored it
	case !b.snapshot.Sees(x.xid):
		v.endBacklog()
	case !b.entered:
		b.entered = true
		v.withholdTables()
	}
}

// noteSample lets the next check verify a sample, because the cut's clock claims that nothing before it is missing.
func (v *verifier) noteSample(s sample) error {
	v.sample = &s
	needsPolls := func(t *table) bool { return t.seen.Problem != "" || t.seen.InsertOnly }
	v.needsPolls.Store(slices.ContainsFunc(v.tables.all, needsPolls))
	if v.outdated {
		return v.progress.save()
	}
	return nil
}

// offerCut is called between two transactions. The cut moves there with the next mark, or after a check.
//
// The tables are not observed while there is a suspicion, because each further change would prolong it.
func (v *verifier) offerCut() error {
	v.noteCut()
	if !v.outdated || v.hasSuspects() {
		return nil
	}
	seen, state, err := v.observeAll()
	if err == nil {
		err = v.review(seen)
	}
	if err != nil {
		return err
	}
	v.acceptObservation(state)
	v.noteCut()
	return nil
}

func (v *verifier) noteCut() {
	if v.hasPassedSample() {
		v.clockMs, v.verifiedSample = max(v.clockMs, v.verifiedSample.timeMs), nil
		v.endBacklog()
	}
	v.endMigrations() // a client that awaits this cut expects the new columns
	v.resolveSuspicions()
	if b := &v.backlog; !v.hasSuspects() && (!b.snapshot.Valid() || b.entered) {
		v.writer.NoteCut(v.clockMs, uint64(v.committed))
		v.noted = true
		v.approveCut()
	}
}

// approveCut approves the newest cut that is verified, and reports whether there was one.
func (v *verifier) approveCut() bool {
	if v.noted && len(v.progress.position.Unverified) == 0 {
		v.proposeCut()
	}
	if !v.proposed || len(v.awaited) > 0 {
		return false
	}
	v.writer.ApproveCut()
	v.proposed = false
	return true
}

func (v *verifier) proposeCut() {
	v.writer.ProposeCut()
	v.noted, v.proposed = false, true
}

// scheduleCheck begins a check if one is needed. If it is too early for that, the result says when to call it again.
func (v *verifier) scheduleCheck() <-chan time.Time {
	if v.checking || v.outdated || len(v.progress.position.Unverified) == 0 && v.sample == nil {
		return nil
	}
	if wait := time.Until(v.next); wait > 0 {
		return time.After(wait)
	}
	// A proposal stays until it is verified. Under a constant load, the newest transactions are never visible yet.
	if len(v.awaited) == 0 {
		v.awaited, v.since = v.progress.position.Unverified, time.Now()
		if v.noted {
			v.proposeCut()
		}
	}
	v.checking = true
	watch, results, sample := v.watch, v.results, v.sample
	v.background(func() error {
		state, err := watch.Check(v.ctx)
		if err == nil {
			results <- checkResult{state, sample} // it has room for one
		}
		return err
	})
	return nil
}

// isBehind reports whether the stream has to wait for the result of a check.
func (v *verifier) isBehind(p position) bool { return v.checking && len(p.Unverified) > maxUnverified }

func (v *verifier) finishCheck(result checkResult) error {
	v.checking = false
	v.oids = v.oids[:0]
	for _, t := range v.tables.all {
		v.oids = append(v.oids, t.seen.OID)
	}
	v.outdated = result.Changed || !v.watch.Covers(v.oids, v.vacatedNames())
	if v.outdated {
		return v.progress.save()
	}
	v.acceptSnapshot(result)
	interval, needsSave := checkInterval, v.approveCut() || result.sample != nil
	if len(v.awaited) > 0 {
		waited := time.Since(v.since)
		interval, needsSave = min(waited/4, maxCheckInterval), needsSave || waited > storeDelay && v.writer.Unmarked() > 0
		if waited > reportDelay && !v.reported {
			v.reported = true
			v.reportInvisible(v.awaited[0])
		}
	}
	v.next = time.Now().Add(interval)
	if !needsSave {
		return nil
	}
	return v.progress.save()
}

func (v *verifier) reportInvisible(xid uint32) {
	v.report(fmt.Sprintf("the source waits for transaction %d, which is committed but not visible yet: "+
		"Postgres is probably waiting for a synchronous standby", xid))
}

func (v *verifier) hasPassedSample() bool {
	return v.verifiedSample != nil && v.progress.reached >= v.verifiedSample.flushed
}

// vacatedNames returns the names of the renamed tables, as a JSON array. Another table may take one at any time.
func (v *verifier) vacatedNames() string {
	var names []string
	for _, t := range v.tables.all {
		if t.seen.Trace.Renamed != "" {
			names = append(names, t.Name)
		}
	}
	if len(names) == 0 { // the usual case, which is part of every check
		return "[]"
	}
	return string(bus.EncodeDoc(names))
}
