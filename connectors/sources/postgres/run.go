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
	"leat/connectors/sources/postgres/pgsession"
	"leat/connectors/sources/postgres/publications"
	"leat/connectors/sources/postgres/replication"
	"leat/connectors/sources/postgres/slots"
)

// run is one session of a source, which replicates the database over one set of connections. Only its main goroutine
// uses the Writer and the mutable state. Other goroutines receive the replication stream, confirm positions, poll the
// database and read chunks. They deliver their results through channels.
type run struct {
	cdc.Run
	config Config
	slot   string

	control      *pgsession.Control
	stream       *replication.Stream
	observer     *catalog.Observer
	publications *publications.Set

	tx transaction

	tasks          tasks
	progress       progress
	tables         tableSet
	slotKeeper     slotKeeper
	applier        applier
	matcher        matcher
	rows           rowWriter
	verifier       verifier
	reviewer       reviewer
	suspicions     suspicions
	examiner       examiner
	partitionCache partitionCache
	migrator       migrator
	backfiller     backfiller
	copier         copier
	poller         poller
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
	r := &run{Run: given, config: k.config, slot: slots.Name(given.Source)}
	r.tasks.ctx, r.tasks.fail = context.WithCancelCause(ctx)
	defer r.tasks.fail(nil)
	defer func() { err = pgerror.Advise(err) }()
	defer context.AfterFunc(r.Writer.Context(), func() { r.tasks.fail(context.Cause(r.Writer.Context())) })()
	if r.stream, err = replication.Open(r.tasks.ctx, k.dialer, r.Connection); err != nil {
		return err
	}
	defer r.stream.Close()
	if r.control, err = k.dialer.OpenControl(r.tasks.ctx, r.Connection); err != nil {
		return err
	}
	defer r.control.Close()
	if r.verifier.watch, err = catalog.OpenWatch(r.tasks.ctx, k.dialer, r.Connection, r.control); err != nil {
		return err
	}
	defer r.verifier.watch.Close()
	defer r.tasks.running.Wait()
	defer r.tasks.fail(nil) // in case of a panic

	r.connectParts(k.dialer, partitions)
	if err = r.prepare(); err == nil {
		err = r.follow()
	}
	r.tasks.fail(err)
	return r.finalError(context.Cause(r.tasks.ctx))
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
	oid, err := r.publications.Prepare(r.tasks.ctx, known)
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
	return r.publications.PrepareInserts(r.tasks.ctx, needed)
}

// startStream starts at the last stored transaction, if the slot still has it. Receiving that transaction again proves
// that the history is the same. Nothing else would reveal a restore from a disk snapshot, which keeps the system
// identifier, the timeline and the slot.
func (r *run) startStream() error {
	ctx, cancel := context.WithTimeout(r.tasks.ctx, r.config.Timeout)
	defer cancel()
	last := r.progress.position.Last.LSN
	if err := r.stream.Start(ctx, r.slot, r.streamed(), last); err != nil {
		return err
	}
	s, err := slots.Read(r.tasks.ctx, r.control, r.slot) // the stream holds the slot, so its position is stable
	if err != nil {
		return err
	}
	if s.Confirmed > r.progress.position.LSN {
		return r.slotKeeper.restartWithNewSlot(slotAhead)
	}
	r.progress.resuming, r.progress.expectsLast = true, s.Confirmed <= last
	r.tasks.background(func() error { return r.stream.Receive(r.tasks.ctx) })
	r.tasks.background(func() error { return r.stream.Confirm(r.tasks.ctx, r.config.Tick, r.config.Timeout, r.storedLSN) })
	r.Report("")
	return r.progress.reach(s.Confirmed)
}

// storedLSN returns the position that the Writer has stored last, if there is one. Any goroutine may call it.
func (r *run) storedLSN() (lsn, bool) {
	p, ok := r.Writer.Stored().(position)
	return p.LSN, ok
}

// follow is the main loop. It handles the results of the other goroutines until there is an error.
func (r *run) follow() (err error) {
	samples, observations := make(chan sample), make(chan catalog.Observation)
	r.tasks.background(func() error { return r.poller.sampleClock(samples) })
	r.tasks.background(func() error { return r.poller.poll(observations) })
	r.tasks.background(func() error { return r.poller.watchCurrency(observations) })
	for err == nil {
		if err := r.copier.scheduleCopy(); err != nil {
			return err
		}
		var rowBatches <-chan *chunks.RowBatch
		var urgentTimeout <-chan time.Time
		received := r.stream.Batches()
		if c := r.copier.current; c != nil {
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
			r.copier.current.urgent = false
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
				err = r.progress.save()
			}
		case <-r.tasks.ctx.Done():
			return context.Cause(r.tasks.ctx)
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
