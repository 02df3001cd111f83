package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"leat/connectors/sources/cdc"
	"leat/connectors/sources/postgres/catalog"
	"leat/connectors/sources/postgres/chunks"
	"leat/connectors/sources/postgres/pgerror"
	"leat/connectors/sources/postgres/publications"
	"leat/connectors/sources/postgres/replication"
	"leat/connectors/sources/postgres/slots"
)

// run replicates the database over one set of connections. Only its main goroutine uses the Writer and the mutable
// state. Other goroutines receive the replication stream, confirm positions, poll the database and read chunks. They
// deliver their results through channels.
type run struct {
	*session
	progress   *progress
	tables     *tableSet
	poller     *poller
	slotKeeper *slotKeeper
	reviewer   *reviewer
	verifier   *verifier
	backfiller *backfiller
	copier     *copier
	applier    *applier
}

// newRun creates the parts of a run. A part points only to parts that are created before it, so calls between them
// form no cycle. State that an earlier part has to change belongs in progress or tableSet. partitions becomes
// partitionCache.valid.
func newRun(s *session, watch *catalog.Watch, partitions partitionSets) *run {
	tx := &transaction{}
	progress := &progress{session: s}
	tables := &tableSet{session: s, epoch: 1}
	poller := &poller{session: s}
	slotKeeper := &slotKeeper{session: s, progress: progress, tables: tables}

	// These parts act on changes of the catalogs, and decide when the cut moves.
	examiner := &examiner{session: s, progress: progress}
	cache := &partitionCache{session: s, progress: progress, tables: tables, valid: partitions}
	migrator := &migrator{session: s, tx: tx, progress: progress, tables: tables}
	suspicions := &suspicions{session: s, progress: progress, tables: tables, examiner: examiner, partitionCache: cache}
	reviewer := &reviewer{
		session: s, progress: progress, tables: tables, slotKeeper: slotKeeper, examiner: examiner, partitionCache: cache,
		migrator: migrator,
	}
	verifier := &verifier{
		session: s, tx: tx, progress: progress, tables: tables, poller: poller, partitionCache: cache, migrator: migrator,
		suspicions: suspicions, reviewer: reviewer, watch: watch, results: make(chan checkResult, 1),
	}

	// These parts write records.
	backfiller := &backfiller{session: s, progress: progress, tables: tables, migrator: migrator, verifier: verifier}
	copier := &copier{
		session: s, tx: tx, progress: progress, tables: tables, examiner: examiner, partitionCache: cache,
		reviewer: reviewer, verifier: verifier,
	}
	matcher := &matcher{
		tx: tx, tables: tables, partitionCache: cache, migrator: migrator, reviewer: reviewer,
		relations: map[uint32]*relation{},
	}
	rows := &rowWriter{
		session: s, tx: tx, progress: progress, tables: tables, reviewer: reviewer, copier: copier, matcher: matcher,
	}
	applier := &applier{
		session: s, tx: tx, progress: progress, slotKeeper: slotKeeper, verifier: verifier, copier: copier,
		matcher: matcher, rows: rows,
	}
	return &run{
		session: s, progress: progress, tables: tables, poller: poller, slotKeeper: slotKeeper, reviewer: reviewer,
		verifier: verifier, backfiller: backfiller, copier: copier, applier: applier,
	}
}

// Run implements cdc.Database.
func (k *Kind) Run(ctx context.Context, given cdc.Run) error {
	partitions := partitionSets{}
	for {
		if err := k.run(ctx, given, partitions); !errors.Is(err, errReconnect) {
			return err
		}
	}
}

// run opens the connections, and follows the database until there is an error.
func (k *Kind) run(ctx context.Context, given cdc.Run, partitions partitionSets) (err error) {
	s := &session{Run: given, config: k.config, slot: slots.Name(given.Source), dialer: k.dialer}
	s.ctx, s.fail = context.WithCancelCause(ctx)
	defer s.fail(nil)
	defer func() { err = pgerror.Advise(err) }()
	defer context.AfterFunc(s.Writer.Context(), func() { s.fail(context.Cause(s.Writer.Context())) })()
	if s.stream, err = replication.Open(s.ctx, k.dialer, s.Connection); err != nil {
		return err
	}
	defer s.stream.Close()
	if s.control, err = k.dialer.OpenControl(s.ctx, s.Connection); err != nil {
		return err
	}
	defer s.control.Close()
	watch, err := catalog.OpenWatch(s.ctx, k.dialer, s.Connection, s.control)
	if err != nil {
		return err
	}
	defer watch.Close()
	defer s.running.Wait()
	defer s.fail(nil) // in case of a panic

	s.publications = publications.New(s.control, s.Source, s.slot, s.Logger)
	s.observer = catalog.NewObserver(k.dialer, s.control, s.Source, s.publications)
	r := newRun(s, watch, partitions)
	if err = r.prepare(); err == nil {
		err = r.follow()
	}
	r.fail(err)
	return r.finalError(context.Cause(r.ctx))
}

// finalError returns the error to report for a run that has ended with cause. If the slot can never be read past some
// change, it abandons the slot, which would otherwise block all tables and retain the WAL for ever.
func (r *run) finalError(cause error) error {
	switch e, ok := errors.AsType[replication.StreamError](cause); {
	case ok && e.IsPermanent():
		return r.slotKeeper.restartWithNewSlot(fmt.Sprintf("Postgres cannot send one of the changes (%s)", e.Cause.Message))
	case ok && (pgerror.IsStatementError(e) || e.Cause.Code == pgerror.UndefinedFile) ||
		errors.Is(cause, replication.ErrMalformed):
		return pgerror.Advised(fmt.Errorf("%w; if this error lasts, pause the source, drop its slot, and "+
			"resume it to copy its tables again: %s", cause, slots.DropSQL(r.slot)))
	}
	return cause
}

// prepare brings the publication, the slot and the states of the tables up to date, and starts the stream.
func (r *run) prepare() (err error) {
	if r.progress.position, err = decodePosition(r.Writer.Restored()); err != nil {
		return err
	}
	if p, ok := r.Writer.Stored().(position); ok { // after a reconnect, this position is newer than the restored one
		r.progress.position = p
	}
	if err := r.tables.loadTables(r.Tables, r.Writer.Tables()); err != nil {
		return err
	}
	for _, t := range r.tables.all {
		r.observer.Add(cdc.TraceOf(t.Name, t.writer.Table()), t.selection())
	}
	if err := r.preparePublications(); err != nil {
		return err
	}
	seen, state, err := r.verifier.observeAll()
	if err != nil {
		return err
	}
	if err := r.slotKeeper.prepareSlot(seen.Publications.OID); err != nil {
		return err
	}
	if err := r.reviewer.review(seen); err != nil {
		return err
	}
	r.verifier.acceptObservation(state)
	r.verifier.expectBacklog(state.Snapshot)
	if err := r.progress.mark(); err != nil {
		return err
	}
	return r.startStream()
}

// preparePublications finds or creates the publications, and stores the OID of a new main one.
func (r *run) preparePublications() error {
	known := r.progress.position.publication(r.slot)
	oid, err := r.publications.Prepare(r.ctx, known)
	if err != nil {
		return err
	}
	if oid != known {
		r.progress.position.Publication = oid
		if err := r.progress.flush(); err != nil {
			return err
		}
	}
	needed := slices.ContainsFunc(r.tables.all, func(t *table) bool { return t.InsertOnly })
	return r.publications.PrepareInserts(r.ctx, needed)
}

// startStream starts at the last stored transaction, if the slot still has it. Receiving that transaction again proves
// that the history is the same. Nothing else would reveal a restore from a disk snapshot, which keeps the system
// identifier, the timeline and the slot.
func (r *run) startStream() error {
	ctx, cancel := context.WithTimeout(r.ctx, r.config.Timeout)
	defer cancel()
	last := r.progress.position.Last.LSN
	if err := r.stream.Start(ctx, r.slot, r.streamed(), last); err != nil {
		return err
	}
	s, err := slots.Read(r.ctx, r.control, r.slot) // the stream holds the slot, so its position is stable
	if err != nil {
		return err
	}
	if s.Confirmed > r.progress.position.LSN {
		return r.slotKeeper.restartWithNewSlot(slotAhead)
	}
	r.progress.resuming, r.progress.expectsLast = true, s.Confirmed <= last
	r.background(func() error { return r.stream.Receive(r.ctx) })
	r.background(func() error { return r.stream.Confirm(r.ctx, r.config.Tick, r.config.Timeout, r.storedLSN) })
	r.Report("")
	return r.applier.reach(s.Confirmed)
}

// storedLSN returns the position that the Writer has stored last, if there is one. Any goroutine may call it.
func (r *run) storedLSN() (lsn, bool) {
	p, ok := r.Writer.Stored().(position)
	return p.LSN, ok
}

// follow is the main loop. It handles the results of the other goroutines until there is an error.
func (r *run) follow() (err error) {
	samples, observations := make(chan sample), make(chan catalog.Observation)
	r.background(func() error { return r.poller.sampleClock(samples) })
	r.background(func() error { return r.poller.poll(observations) })
	r.background(func() error { return r.poller.watchCurrency(observations) })
	for err == nil {
		if err := r.copier.scheduleCopy(); err != nil {
			return err
		}
		var rowBatches <-chan *chunks.RowBatch
		var urgentTimeout <-chan time.Time
		received := r.stream.Batches()
		if c := r.tables.copying; c != nil {
			rowBatches = c.rowBatches
			if c.urgent {
				received, urgentTimeout = nil, time.After(time.Until(c.lastRowBatch.Add(urgentWait)))
			}
		}
		checkTimer := r.verifier.scheduleCheck()
		if r.verifier.isBehind(r.progress.position) {
			received = nil
		}
		select {
		case <-checkTimer:
		case result := <-r.verifier.results:
			err = r.verifier.finishCheck(result)
		case <-urgentTimeout:
			r.tables.copying.urgent = false
		case batch := <-received:
			err = r.applier.applyBatch(batch)
			r.stream.Recycle(batch)
		case p := <-rowBatches:
			err = r.copier.storeRowBatch(p)
		case <-r.backfiller.backfillReady():
			err = r.backfiller.backfillNext()
		case s := <-samples:
			err = r.verifier.noteSample(s)
		case seen := <-observations:
			if err = r.reviewer.review(seen); err == nil {
				err = r.verifier.save()
			}
		case <-r.ctx.Done():
			return context.Cause(r.ctx)
		}
	}
	return err
}

// streamed returns the publications to subscribe to at the stored position.
func (r *run) streamed() []string {
	if r.progress.position.Origin.Inserts == 0 {
		return []string{r.publications.Name()}
	}
	return []string{r.publications.Name(), r.publications.Inserts().Name}
}
