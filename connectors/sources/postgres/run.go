package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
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

// run is one call of Kind.Run. Its goroutine uses the Writer and owns all fields that change. Other goroutines receive
// the stream, confirm positions, watch the database and read chunks, and they pass their results through channels.
type run struct {
	cdc.Run
	kind    *Kind
	config  Config
	ctx     context.Context // ends with the first error, which is its cause
	fail    context.CancelCauseFunc
	running sync.WaitGroup

	slot         string
	control      *pgsession.Control
	stream       *replication.Stream
	catalog      *catalog.Observer
	publications *publications.Set

	// position is that of the changes that the Writer has been given.
	position position
	// reached is how far the stream has come: it has had all transactions whose commit records begin before it.
	reached lsn
	// committed is the end of the last transaction with changes that this run has had, 0 if there was none.
	committed lsn
	// resuming is true until the stream has reached the position that was stored before this run. expectsLast means
	// that it has yet to repeat position.Last.
	resuming, expectsLast bool
	transaction           transaction
	partitionCache        partitionCache

	verifier verifier
	clockMs  int64   // for the next cut
	sample   *sample // the oldest that is verified and that the stream has not passed; nil if there is none

	tables    []*table
	relations map[uint32]*relation // by OID
	// epoch grows whenever a table changes its state or its columns, so that the relations are matched again.
	epoch    uint64
	suspects []*table   // those with a suspicion
	copy     *tableCopy // nil if no table is being copied
	idle     uint64     // the epoch in which no table was found that needs a copy
	scratch  scratch
	backfills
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

// run is Run on one set of connections.
func (k *Kind) run(ctx context.Context, given cdc.Run, partitions partitionSets) (err error) {
	r := &run{
		Run: given, kind: k, config: k.config, slot: slots.Name(given.Source), relations: map[uint32]*relation{}, epoch: 1,
		partitionCache: partitionCache{right: partitions},
	}
	r.ctx, r.fail = context.WithCancelCause(ctx)
	defer r.fail(nil)
	defer func() { err = pgerror.Advise(err) }()
	defer context.AfterFunc(r.Writer.Context(), func() { r.fail(context.Cause(r.Writer.Context())) })()
	if r.stream, err = replication.Open(r.ctx, k.dialer, r.Connection); err != nil {
		return err
	}
	defer r.stream.Close()
	if r.control, err = k.dialer.OpenControl(r.ctx, r.Connection); err != nil {
		return err
	}
	defer r.control.Close()
	if r.verifier.watch, err = catalog.OpenWatch(r.ctx, k.dialer, r.Connection, r.control); err != nil {
		return err
	}
	defer r.verifier.watch.Close()
	defer r.running.Wait()
	defer r.fail(nil) // in case of a panic

	if err = r.prepare(); err == nil {
		err = r.follow()
	}
	r.fail(err)
	return r.explain(context.Cause(r.ctx))
}

// explain returns the error of a run that has ended with a cause. It gives up a slot that cannot be read any further,
// because that would stop all tables and retain the WAL for ever.
func (r *run) explain(cause error) error {
	switch e, ok := errors.AsType[replication.StreamError](cause); {
	case ok && e.IsPermanent():
		return r.startOver(fmt.Sprintf("Postgres cannot send one of the changes (%s)", e.Cause.Message))
	case ok && (pgerror.IsRefusal(e) || e.Cause.Code == pgerror.UndefinedFile) ||
		errors.Is(cause, replication.ErrMalformed):
		return pgerror.Advised(fmt.Errorf("%w; if this error lasts, pause the source, drop its slot, and resume it to copy its tables "+
			"again: %s", cause, slots.DropSQL(r.slot)))
	}
	return cause
}

// prepare brings the publication, the slot and the states of the tables up to date, and starts the stream.
func (r *run) prepare() (err error) {
	if r.position, err = decodePosition(r.Writer.Restored()); err != nil {
		return err
	}
	if p, ok := r.Writer.Stored().(position); ok { // see errReconnect
		r.position = p
	}
	if err := r.loadTables(r.Tables, r.Writer.Tables()); err != nil {
		return err
	}
	r.publications = publications.New(r.control, r.Source, r.slot, r.Logger)
	r.catalog = catalog.NewObserver(r.kind.dialer, r.control, r.Source, r.publications)
	for _, t := range r.tables {
		r.catalog.Add(cdc.TraceOf(t.Name, t.writer.Table()), t.selection())
	}
	if err := r.preparePublications(); err != nil {
		return err
	}
	seen, state, err := r.observeAll()
	if err != nil {
		return err
	}
	if err := r.prepareSlot(seen.Publications.OID); err != nil {
		return err
	}
	if err := r.review(seen); err != nil {
		return err
	}
	r.trustObservation(state)
	r.expectBacklog(state.Snapshot)
	if err := r.mark(); err != nil {
		return err
	}
	return r.startStream()
}

// preparePublications finds or creates the publications, and stores the OID of a new main one.
func (r *run) preparePublications() error {
	known := r.position.publication(r.slot)
	oid, err := r.publications.Prepare(r.ctx, known)
	if err != nil {
		return err
	}
	if oid != known {
		r.position.Publication = oid
		if err := r.flush(); err != nil {
			return err
		}
	}
	return r.publications.PrepareInserts(r.ctx, slices.ContainsFunc(r.tables, func(t *table) bool { return t.InsertOnly }))
}

// startStream starts at the last stored transaction, if the slot still has it. A database that has been restored from
// a snapshot of its disks has the same system identifier, timeline and slot as before. Only its transactions differ.
func (r *run) startStream() error {
	ctx, cancel := context.WithTimeout(r.ctx, r.config.Timeout)
	defer cancel()
	last := r.position.Last.LSN
	if err := r.stream.Start(ctx, r.slot, r.streamed(), last); err != nil {
		return err
	}
	s, err := slots.Read(r.ctx, r.control, r.slot) // nobody else can move it now
	if err != nil {
		return err
	}
	if s.Confirmed > r.position.LSN {
		return r.startOver(slotAhead)
	}
	r.resuming, r.expectsLast = true, s.Confirmed <= last
	r.background(func() error { return r.stream.Receive(r.ctx) })
	r.background(func() error { return r.stream.Confirm(r.ctx, r.config.Tick, r.config.Timeout, r.storedLSN) })
	r.Report("")
	return r.reach(s.Confirmed)
}

// storedLSN returns the position that the Writer has stored last, if there is one. Any goroutine may call it.
func (r *run) storedLSN() (lsn, bool) {
	p, ok := r.Writer.Stored().(position)
	return p.LSN, ok
}

// follow applies what the other goroutines have read, until there is an error.
func (r *run) follow() (err error) {
	samples, observations := make(chan sample), make(chan catalog.Observation)
	r.verifier.results = make(chan checkResult, 1)
	r.background(func() error { return r.sampleClock(samples) })
	r.background(func() error { return r.poll(observations) })
	r.background(func() error { return r.watchCurrency(observations) })
	for err == nil {
		if err := r.scheduleCopy(); err != nil {
			return err
		}
		var pieces <-chan *chunks.Piece
		var overdue <-chan time.Time
		received := r.stream.Batches()
		if c := r.copy; c != nil {
			pieces = c.pieces
			if c.urgent {
				received, overdue = nil, time.After(time.Until(c.lastPiece.Add(urgentWait)))
			}
		}
		rested := r.scheduleCheck()
		if r.verifier.isBehind(r.position) {
			received = nil
		}
		select {
		case <-rested:
		case result := <-r.verifier.results:
			err = r.finishCheck(result)
		case <-overdue:
			r.copy.urgent = false
		case batch := <-received:
			err = r.applyBatch(batch)
			r.stream.Recycle(batch)
		case p := <-pieces:
			err = r.storePiece(p)
		case <-r.backfillDue():
			err = r.backfillNext()
		case s := <-samples:
			err = r.noteSample(s)
		case seen := <-observations:
			if err = r.review(seen); err == nil {
				err = r.save()
			}
		case <-r.ctx.Done():
			return context.Cause(r.ctx)
		}
	}
	return err
}

func (r *run) hasInput() bool { return len(r.stream.Batches()) > 0 }

// streamed returns the publications that the stream has to name at r.position.
func (r *run) streamed() []string {
	if r.position.Origin.Inserts == 0 {
		return []string{r.publications.Name()}
	}
	return []string{r.publications.Name(), r.publications.Inserts().Name}
}
