package postgres

import (
	"slices"
	"time"

	"leat/connectors/sources/postgres/catalog"
	"leat/connectors/sources/postgres/pgsql"
	"leat/log/bus"
	"leat/queries/source/store"
)

// The replication stream does not show changes to the catalogs. So a cut is published only after the catalogs have been
// checked in a snapshot that sees all transactions of the cut. A catalog change that this snapshot does not see became
// visible after all of them, so the cut shows a state that the database really had before that change. The exception is
// catalog.State.Altering.
//
// Usually a cheap check shows that the catalog rows are unchanged since the last observation. One check at a time runs
// concurrently with the stream. Its snapshot also covers transactions that have not arrived yet, so a source that is
// behind needs few checks. If the rows have changed, all tables are observed again between two transactions.

const (
	// checkInterval is the minimum time between two checks, so that a constant load does not keep a server process
	// busy.
	checkInterval = time.Millisecond
	// These limits apply while a streamed transaction is not yet visible to snapshots. After storeDelay, its records
	// are stored without a cut. After reportDelay, the source reports the wait. The time between checks grows up to
	// maxCheckInterval.
	storeDelay       = 10 * time.Millisecond
	reportDelay      = time.Second
	maxCheckInterval = 250 * time.Millisecond
	// If position.Unverified has more than maxUnverified transactions, the stream waits for the running check.
	maxUnverified = 10_000
	// pollsPerObservation is the number of polls after which the tables are observed even without a sign of a change.
	pollsPerObservation = 12
)

// verifier decides when the cut advances. A cut goes through three stages. It is noted between two transactions,
// proposed when a check of the catalogs starts, and approved once a check's snapshot sees all of its transactions.
type verifier struct {
	*session
	tx             *transaction
	progress       *progress
	tables         *tableSet
	poller         *poller
	partitionCache *partitionCache
	migrator       *migrator
	suspicions     *suspicions
	reviewer       *reviewer

	watch *catalog.Watch // while a check runs, only its goroutine may use watch
	// reviewed is the newest snapshot in which the catalogs are known to be as the reviewer last saw them.
	reviewed pgsql.Snapshot
	outdated bool    // the catalogs have changed; checks stop until the next observation
	sample   *sample // the newest clock sample that has not been verified, or nil

	// committed is the WAL position after the last transaction with changes in this run, or 0.
	committed      lsn
	clockMs        int64   // the timestamp of the next cut, by the database's clock
	verifiedSample *sample // the oldest verified sample that the stream has not passed, or nil

	checking bool
	results  chan checkResult
	next     time.Time // the earliest time for the next check

	noted, proposed bool      // whether the Writer has a noted cut, and a proposed cut
	awaited         []uint32  // the unverified transactions in the proposed cut
	since           time.Time // when the transactions in awaited were first checked
	reported        bool      // the wait for them has been reported to the user

	altering []int // indexes of the tables whose types or publication are being altered
	backlog  backlog
	oids     []uint32 // buffer
}

// backlog identifies the transactions that committed before the run first read the catalogs. A partition that was
// attached and detached again during that time has left no trace in the catalogs. So the cuts within the backlog must
// exclude partitioned tables.
type backlog struct {
	// snapshot sees the transactions of the backlog. It is the zero value once the stream has passed them, or if no
	// table is partitioned.
	snapshot pgsql.Snapshot
	// entered is true once a backlog transaction has arrived that was not stored before. Until then no cut is noted,
	// because the backlog may turn out to be empty, and the partitioned tables should then stay in the cut.
	entered bool
}

type checkResult struct {
	catalog.State
	sample *sample // taken before the snapshot; may be nil
}

// observeAll reads the definitions of all tables. It calls Watch.Begin first, so that the next check detects any change
// after that call. The caller must review the result, and then call acceptObservation.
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

// acceptObservation is called after the definitions of all tables have been reviewed. It discards the cuts that are not
// approved yet, because the review may have found a catalog change that invalidates them.
func (v *verifier) acceptObservation(state catalog.State) {
	v.outdated, v.noted, v.proposed = false, false, false
	v.acceptSnapshot(checkResult{state, v.sample})
}

// acceptSnapshot records that the catalogs were unchanged in result.Snapshot. The transactions that this snapshot sees
// are then verified, and may be part of a cut.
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
		v.Report("")
	}
}

func (v *verifier) withholdTables() {
	for i, t := range v.tables.all {
		t.writer.Withhold(slices.Contains(v.altering, i) || v.backlog.entered && t.detail.Shape.Partitioned)
	}
}

// expectBacklog sets up the backlog if a partitioned table is being followed. first is the snapshot of the run's first
// observation.
func (v *verifier) expectBacklog(first pgsql.Snapshot) {
	isPartitioned := func(t *table) bool { return t.state == store.Following && t.detail.Shape.Partitioned }
	if slices.ContainsFunc(v.tables.all, isPartitioned) {
		v.backlog.snapshot = first
	}
}

func (v *verifier) endBacklog() {
	if b := &v.backlog; b.snapshot.Valid() {
		*b = backlog{}
		v.withholdTables()
	}
}

// noteCommit records the commit of the current transaction, whose commit record ends at the WAL position end. The
// transaction stays out of the cut until it is verified.
func (v *verifier) noteCommit(end lsn) {
	x := v.tx
	v.committed, v.clockMs = end, max(v.clockMs, x.TimeUs/1000)
	if !v.reviewed.Sees(x.xid) {
		v.progress.position.Unverified = append(v.progress.position.Unverified, x.xid)
	}
	switch b := &v.backlog; {
	case x.stored >= x.changes: // an earlier run has stored the whole transaction
	case !b.snapshot.Sees(x.xid):
		v.endBacklog()
	case !b.entered:
		b.entered = true
		v.withholdTables()
	}
}

// noteSample queues a clock sample for the next check of the catalogs. A sample has to be verified like a transaction,
// because a cut's timestamp guarantees that no earlier change is missing.
func (v *verifier) noteSample(s sample) error {
	v.sample = &s
	needsPolls := func(t *table) bool { return t.seen.Problem != "" || t.seen.InsertOnly }
	v.poller.needsPolls.Store(slices.ContainsFunc(v.tables.all, needsPolls))
	if v.outdated {
		return v.save()
	}
	return nil
}

// save tells the Writer to store the changes so far. It also advances the cut, if the topics are known to match a state
// that the database has had.
func (v *verifier) save() error {
	if err := v.advance(); err != nil {
		return err
	}
	return v.progress.mark()
}

// advance moves the position up to progress.reached, and offers it as the next cut. It does nothing inside a
// transaction, or while resuming.
func (v *verifier) advance() error {
	pr := v.progress
	if v.tx.open || pr.resuming {
		return nil
	}
	pr.position.LSN = max(pr.position.LSN, pr.reached)
	if err := v.offerCut(); err != nil {
		return err
	}
	return v.partitionCache.reconnectIfStale()
}

// offerCut offers the current position as a cut, and must be called between two transactions. The cut takes effect with
// the next progress.mark, or after a check of the catalogs.
//
// If the catalogs have changed, offerCut first reads all table definitions again. It postpones that while a suspicion
// is open, because each further catalog change would hold the cut for longer.
func (v *verifier) offerCut() error {
	v.noteCut()
	if !v.outdated || v.tables.hasSuspects() {
		return nil
	}
	seen, state, err := v.observeAll()
	if err == nil {
		err = v.reviewer.review(seen)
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
	v.migrator.endMigrations() // clients that wait for this cut expect it to have the new columns
	v.suspicions.resolveSuspicions()
	if b := &v.backlog; !v.tables.hasSuspects() && (!b.snapshot.Valid() || b.entered) {
		v.Writer.NoteCut(v.clockMs, uint64(v.committed))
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
	v.Writer.ApproveCut()
	v.proposed = false
	return true
}

func (v *verifier) proposeCut() {
	v.Writer.ProposeCut()
	v.noted, v.proposed = false, true
}

// scheduleCheck starts a check of the catalogs if one is needed. If it is too early for that, it returns a timer, and
// should be called again when the timer fires. Otherwise it returns nil.
func (v *verifier) scheduleCheck() <-chan time.Time {
	if v.checking || v.outdated || len(v.progress.position.Unverified) == 0 && v.sample == nil {
		return nil
	}
	if wait := time.Until(v.next); wait > 0 {
		return time.After(wait)
	}
	// Keep a proposed cut until it is verified. Under constant load the newest transactions are never visible yet, so a
	// cut that kept moving would never be approved.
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
			results <- checkResult{state, sample} // never blocks, because the channel has room for one
		}
		return err
	})
	return nil
}

// isBehind reports whether so many transactions are unverified that the replication stream must pause until the running
// check has finished.
func (v *verifier) isBehind(p position) bool { return v.checking && len(p.Unverified) > maxUnverified }

func (v *verifier) finishCheck(result checkResult) error {
	v.checking = false
	v.oids = v.oids[:0]
	for _, t := range v.tables.all {
		v.oids = append(v.oids, t.seen.OID)
	}
	v.outdated = result.Changed || !v.watch.Covers(v.oids, v.vacatedNames())
	if v.outdated {
		return v.save()
	}
	v.acceptSnapshot(result)
	interval, needsSave := checkInterval, v.approveCut() || result.sample != nil
	if len(v.awaited) > 0 {
		waited := time.Since(v.since)
		interval, needsSave = min(waited/4, maxCheckInterval), needsSave || waited > storeDelay && v.Writer.Unmarked() > 0
		if waited > reportDelay && !v.reported {
			v.reported = true
			v.reportInvisible(v.awaited[0])
		}
	}
	v.next = time.Now().Add(interval)
	if !needsSave {
		return nil
	}
	return v.save()
}

func (v *verifier) hasPassedSample() bool {
	return v.verifiedSample != nil && v.progress.reached >= v.verifiedSample.flushed
}

// vacatedNames returns the former names of the renamed tables, as a JSON array. Another table may take such a name at
// any time.
func (v *verifier) vacatedNames() string {
	var names []string
	for _, t := range v.tables.all {
		if t.seen.Trace.Renamed != "" {
			names = append(names, t.Name)
		}
	}
	if len(names) == 0 { // the usual case; this runs for every check
		return "[]"
	}
	return string(bus.EncodeDoc(names))
}
