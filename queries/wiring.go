package queries

import (
	"cmp"
	"context"

	"golang.org/x/sync/semaphore"

	"leat/internal/memory"
	"leat/queries/catalogue"
	"leat/queries/engine"
	"leat/queries/moments"
	"leat/queries/results/sweep"
	"leat/queries/results/view"
	"leat/queries/spec"
	"leat/queries/sql/sqlcatalog"
)

// wireRunning creates the parts that run queries and clean up after them, and what the other parts share.
func (m *Manager) wireRunning() {
	c := &m.config
	m.catalogue = catalogue.New(c.Topics, c.Docs, c.Spaces, c.Formats, c.SinkKinds)
	m.tables = m.newSQLCatalog()
	m.waker = &waker{
		findRun: func(id string) *queryRun { return m.runner.runs.Find(id) }, // the runner is created later
		nodes:   c.Nodes, clock: c.Clock, catalogue: m.catalogue,
	}
	m.Views = view.New(view.Config{
		Node: c.node(), Catalogue: m.catalogue, Topics: c.Topics, Docs: c.Docs, HasReplica: c.HasReplica,
		Folder: c.Stores, StateBytes: c.StateBytes, Watch: m.waker.watch, Memory: c.Memory.Pool(memory.Views),
	})
	if c.StateBytes > 0 {
		m.budget = engine.NewBudget(c.StateBytes, c.Memory)
	}
	preview := func(ctx context.Context, body []byte, records, limit int) (Preview, error) {
		return m.previewer.Preview(ctx, body, records, limit) // the previewer is created after the runner
	}
	finder := &moments.Finder{Log: c.Moments, Topics: c.Topics, Docs: c.Docs, Wake: m.waker.wake}
	env := runnerEnv{
		driver: c.driver, preview: preview, watch: m.waker.watch, viewGrows: m.Grows, moments: finder, mirrors: m.mirrors,
	}
	m.runner = newRunner(c, env, m.budget, m.catalogue)
	m.compiler = &compiler{
		topics: c.Topics, docs: c.Docs, catalogue: m.catalogue, version: c.Version, formats: c.Formats,
		kinds: c.SinkKinds, driver: c.driver, tables: m.tables, writers: m.runner.writers,
		brokers: brokers{catalogue: m.catalogue, version: c.Version, kinds: c.SinkKinds, origin: c.SourceOrigin},
	}
	m.cleaner = &cleaner{
		node: c.node(), topics: c.Topics, docs: c.Docs, spaces: c.Spaces, catalogue: m.catalogue, forgetView: m.Forget,
		logs: semaphore.NewWeighted(1),
	}
}

// wireReading creates the parts that answer questions about queries. Those of wireRunning have to exist.
func (m *Manager) wireReading() {
	c, findRun := &m.config, m.runner.runs.Find
	node, began := c.node(), c.Clock.Now()
	m.directory = &directory{catalogue: m.catalogue}
	m.ageReader = &ageReader{
		node: node, topics: c.Topics, docs: c.Docs, catalogue: m.catalogue, sourceProgress: c.SourceProgress,
		health: c.Health, mirrors: m.mirrors,
	}
	m.statusReader = &statusReader{
		env: statusEnv{
			findRun: findRun, readers: m.Readers, addStale: m.addStale, sinksTo: m.runner.writers.SinksTo,
			textWarnings: m.tables.TextWarnings, outdated: m.tables.Outdated, isDeclared: m.tables.IsDeclared,
			describeCopy: c.DescribeCopy, nodeOf: c.nodeOf,
		},
		node: node, topics: c.Topics, docs: c.Docs, spaces: c.Spaces, catalogue: m.catalogue,
		progress:    progressReader{topics: c.Topics, clock: c.Clock, began: began},
		checkpoints: &m.runner.env.moments.Checkpoints,
	}
	m.resultReader = &resultReader{
		env: resultsEnv{
			findRun: findRun, status: m.statusReader.status, awaitedTransaction: m.awaitedTransaction, watch: m.waker.watch,
		},
		clock: c.Clock, topics: c.Topics, docs: c.Docs, catalogue: m.catalogue, writers: m.runner.writers,
	}
	m.replayGuard = &replayGuard{clock: c.Clock, topics: c.Topics, docs: c.Docs, catalogue: m.catalogue, began: began}
	m.history = &history{catalogue: m.catalogue, status: m.statusReader.status, node: node}
	m.snapshots = m.newSnapshots()
	m.previewer = &previewer{
		env: previewEnv{
			presentNames: m.compiler.presentNames, awaitWriters: m.runner.awaitWriters,
			latestCheckpoint: m.statusReader.latestCheckpoint,
		},
		node: node, topics: c.Topics, docs: c.Docs, values: c.Values, catalogue: m.catalogue, writers: m.runner.writers,
		options: c.Options, budget: m.budget, stateBytes: cmp.Or(c.StateBytes, memory.Unlimited),
	}
	m.sqlTables = &sqlTables{
		env:    sqlTablesEnv{presentNames: m.compiler.presentNames, topicReaders: m.TopicReaders},
		topics: c.Topics, tables: m.tables, catalogue: m.catalogue,
	}
}

// wireChanging creates the parts that change the catalogue. Those of wireReading have to exist.
func (m *Manager) wireChanging() {
	c, findRun := &m.config, m.runner.runs.Find
	readers := &readerGuard{catalogue: m.catalogue, compiler: m.compiler, readers: m.Readers}
	losses := sweep.Losses{Catalogue: m.catalogue, Topics: c.Topics, Docs: c.Docs}
	placer := &placer{
		docs: c.Docs, catalogue: m.catalogue, version: c.Version, clock: c.Clock, nodeOf: c.nodeOf,
		stateBytes: c.StateBytes,
	}
	m.editor = &editor{
		clock: c.Clock, topics: c.Topics, docs: c.Docs, sinks: c.Sinks, kinds: c.SinkKinds, catalogue: m.catalogue,
		compiler: m.compiler, readerGuard: readers, losses: losses, hasFailed: m.statusReader.hasFailed, placer: placer,
	}
	m.redefiner = &redefiner{
		editor: m.editor, compiler: m.compiler, catalogue: m.catalogue, directory: m.directory, status: m.statusReader.status,
	}
	m.lifecycle = &lifecycle{
		env:    lifecycleEnv{findRun: findRun, hasFailed: m.statusReader.hasFailed, pinAgain: m.compiler.pinAgain},
		topics: c.Topics, docs: c.Docs, catalogue: m.catalogue, losses: losses, placer: placer,
	}
	m.rebuilder = &rebuilder{node: c.node(), topics: c.Topics, docs: c.Docs, catalogue: m.catalogue}
	follower := &tableFollower{
		env:    tableFollowerEnv{findRun: findRun, rebuildAgain: m.rebuilder.rebuildAgain, editReaders: readers.editReaders},
		logger: c.Logger, docs: c.Docs, catalogue: m.catalogue, compiler: m.compiler,
	}
	m.rebuilder.env = rebuilderEnv{
		status: m.statusReader.status, pinAgain: m.compiler.pinAgain, followTables: follower.followTables,
		heldBy: follower.heldBy, tablesChanged: m.runner.tablesChanged,
	}
}

// newSQLCatalog returns the tables that SQL can name. It takes samples with the previewer, which need not exist yet.
func (m *Manager) newSQLCatalog() *sqlcatalog.Catalog {
	c := &m.config
	sample := func(ctx context.Context, draft spec.Draft) ([][]byte, error) { return m.previewer.sampleOf(ctx, draft) }
	return sqlcatalog.New(sqlcatalog.Config{
		Topics: c.Topics, Docs: c.Docs, Queries: m.catalogue, Clock: c.Clock, Settings: c.Settings, Preview: sample,
		Allow:      checkTable,
		AllowQuery: func(ctx context.Context, q *catalogue.Query) error { return checkAccess(ctx, q.Name, touched(q)) },
	})
}
