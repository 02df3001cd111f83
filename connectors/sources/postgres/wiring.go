package postgres

import (
	"context"

	"leat/connectors/sources/postgres/catalog"
	"leat/connectors/sources/postgres/chunks"
	"leat/connectors/sources/postgres/pgsession"
	"leat/connectors/sources/postgres/publications"
)

// The components of a run are the fields of the type run. Each embeds an Env struct that lists its dependencies on the
// other components and on the database. Do not give a component a pointer to the run.

// connectParts wires the components together, once the connections are open. partitions becomes partitionCache.valid.
func (r *run) connectParts(d *pgsession.Dialer, partitions partitionSets) {
	r.publications = publications.New(r.control, r.Source, r.slot, r.Logger)
	r.observer = catalog.NewObserver(d, r.control, r.Source, r.publications)
	r.tables.epoch = 1
	r.matcher.relations = map[uint32]*relation{}
	r.verifier.results = make(chan checkResult, 1)
	r.partitionCache.valid = partitions
	r.connectStream(r.tasks.ctx)
	r.connectReview(r.tasks.ctx)
	r.connectRepairs(r.tasks.ctx, d)
}

// connectStream connects the parts that apply the stream.
func (r *run) connectStream(ctx context.Context) {
	r.tasks.tasksEnv = tasksEnv{logger: r.Logger, source: r.Name}
	r.progress.progressEnv = progressEnv{
		writer: r.Writer, tx: &r.tx, enableConfirming: r.stream.EnableConfirming,
		restartWithNewSlot: r.slotKeeper.restartWithNewSlot, offerCut: r.verifier.offerCut,
		reconnectIfStale: r.partitionCache.reconnectIfStale,
	}
	r.tables.tableSetEnv = tableSetEnv{
		logger: r.Logger, source: r.Name, clearSuspicion: r.suspicions.clearSuspicion, endCopyOf: r.copier.endCopyOf,
	}
	r.slotKeeper.slotKeeperEnv = slotKeeperEnv{
		ctx: ctx, control: r.control, stream: r.stream, publications: r.publications, slot: r.slot, logger: r.Logger,
		tick: r.config.Tick, timeout: r.config.Timeout, progress: &r.progress, tables: &r.tables, report: r.Report,
		background: r.tasks.background,
	}
	r.applier.applierEnv = applierEnv{
		writer: r.Writer, tx: &r.tx, progress: &r.progress, matcher: &r.matcher, rows: &r.rows, verifier: &r.verifier,
		restartWithNewSlot: r.slotKeeper.restartWithNewSlot, messageArrived: r.copier.messageArrived,
		dropTruncated: r.copier.dropTruncated,
	}
	r.matcher.matcherEnv = matcherEnv{
		tx: &r.tx, tables: &r.tables, observeTable: r.reviewer.observeTable, reviewVersions: r.reviewer.reviewVersions,
		reviewPartitionOf: r.partitionCache.reviewPartitionOf, awaitAlteration: r.migrator.awaitAlteration,
		migrateTo: r.migrator.migrateTo,
	}
	r.rows.rowWriterEnv = rowWriterEnv{
		maxRecordBytes: r.MaxRecordBytes, tx: &r.tx, progress: &r.progress, tables: &r.tables, copier: &r.copier,
		tableFor: r.matcher.tableFor, observeTable: r.reviewer.observeTable,
	}
}

// connectReview connects the parts that watch the catalogs and decide when the cut moves.
func (r *run) connectReview(ctx context.Context) {
	r.poller.pollerEnv = pollerEnv{
		ctx: ctx, control: r.control, observer: r.observer, slot: r.slot, tick: r.config.Tick,
		pollInterval: r.config.Poll, needsPolls: r.verifier.needsPolls.Load, every: r.tasks.every,
	}
	r.verifier.verifierEnv = verifierEnv{
		ctx: ctx, observer: r.observer, publications: r.publications, writer: r.Writer, tx: &r.tx, progress: &r.progress,
		tables: &r.tables, report: r.Report, background: r.tasks.background, review: r.reviewer.review,
		hasSuspects: r.suspicions.hasSuspects, resolveSuspicions: r.suspicions.resolveSuspicions,
		endMigrations: r.backfiller.endMigrations,
	}
	r.reviewer.reviewerEnv = reviewerEnv{
		ctx: ctx, observer: r.observer, logger: r.Logger, progress: &r.progress, tables: &r.tables,
		examiner: &r.examiner, copier: &r.copier, restartWithNewSlot: r.slotKeeper.restartWithNewSlot,
		suspect: r.suspicions.suspect, reviewAttachments: r.partitionCache.reviewAttachments,
		trackColumns: r.migrator.trackColumns,
	}
	r.suspicions.suspicionsEnv = suspicionsEnv{
		logger: r.Logger, progress: &r.progress, tables: &r.tables, examiner: &r.examiner, fail: r.tasks.fail,
		emit: r.emit, reviewVersions: r.reviewer.reviewVersions, needsReconnect: r.partitionCache.needsReconnect,
	}
	r.examiner.examinerEnv = examinerEnv{ctx: ctx, control: r.control, logger: r.Logger, progress: &r.progress}
	r.partitionCache.partitionCacheEnv = partitionCacheEnv{
		serverVersion: r.control.Version, progress: &r.progress, tables: &r.tables, emit: r.emit,
	}
}

// connectRepairs connects the parts that bring a topic up to date with its table.
func (r *run) connectRepairs(ctx context.Context, d *pgsession.Dialer) {
	r.migrator.migratorEnv = migratorEnv{
		ctx: ctx, control: r.control, observer: r.observer, neverMigrates: r.config.neverMigrates, tx: &r.tx,
		progress: &r.progress, tables: &r.tables, emit: r.emit, queueBackfill: r.backfiller.queueBackfill,
	}
	r.backfiller.backfillerEnv = backfillerEnv{
		maxRecordBytes: r.MaxRecordBytes, progress: &r.progress, tables: &r.tables, hasInput: r.hasInput,
		endMigration: r.migrator.endMigration,
	}
	r.copier.copierEnv = copierEnv{
		ctx: ctx, control: r.control, publications: r.publications, slot: r.slot, writer: r.Writer, logger: r.Logger,
		readerConfig: r.readerConfig(d), tx: &r.tx, progress: &r.progress, tables: &r.tables, examiner: &r.examiner,
		report: r.Report, emit: r.emit, background: r.tasks.background, addRow: r.rows.addRow,
		reportInvisible: r.verifier.reportInvisible, observeTable: r.reviewer.observeTable,
		reviewVersions: r.reviewer.reviewVersions, awaitsReconnect: r.partitionCache.awaitsReconnect,
	}
}

func (r *run) readerConfig(d *pgsession.Dialer) chunks.Config {
	return chunks.Config{
		Dialer: d, Connection: r.Connection, Control: r.control, RunCtx: r.tasks.ctx, Slot: r.slot,
		ChunkBytes: r.config.ChunkBytes, MaxRecordBytes: r.MaxRecordBytes, Report: r.Report, Go: r.tasks.background,
	}
}

// emit writes a logical decoding message with the slot's name as its prefix, and returns its WAL position.
func (r *run) emit(content string) (lsn, error) { return r.control.Emit(r.tasks.ctx, r.slot, content) }

// hasInput reports whether a batch of the stream is waiting to be applied.
func (r *run) hasInput() bool { return len(r.stream.Batches()) > 0 }
