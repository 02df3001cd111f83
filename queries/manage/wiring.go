package manage

import (
	"cmp"
	"context"
	"encoding/json"

	"golang.org/x/sync/semaphore"

	"leat/internal/memory"
	"leat/log/bus"
	"leat/queries/manage/change"
	"leat/queries/manage/internal/cleanup"
	"leat/queries/manage/internal/dependencies"
	"leat/queries/manage/internal/fetch"
	"leat/queries/manage/internal/runner"
	"leat/queries/manage/preview"
	"leat/queries/manage/status"
	"leat/queries/node/statebudget"
	"leat/queries/results/view"
	"leat/queries/results/writers"
	"leat/queries/spec"
	"leat/queries/stored/authz"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/moments"
	"leat/queries/stored/sqlcatalog"
)

// wireRunning creates the shared objects, and the parts that run queries and clean up after them.
func (m *Manager) wireRunning() {
	c := &m.config
	m.catalogue = catalogue.New(c.Topics, c.Docs, c.Spaces, c.Formats, c.SinkKinds)
	m.catalogue.CountIn(c.Memory.Pool(memory.Caches))
	m.tables = m.newSQLCatalog()
	m.writers = writers.New(c.Topics, c.Docs, c.Spaces, m.catalogue, m.mirrors)
	m.moments = &moments.Finder{Log: c.Moments, Topics: c.Topics, Docs: c.Docs}
	m.moments.CountIn(c.Memory.Pool(memory.Caches))
	if c.StateBytes > 0 {
		m.budget = statebudget.New(c.StateBytes, c.Memory)
	}
	m.runner = runner.New(runner.Config{
		Node: c.node(), Topics: c.Topics, Docs: c.Docs, Catalogue: m.catalogue, Spaces: c.Spaces, Nodes: c.Nodes,
		Owner: c.Owner, Results: c.Results, Options: c.Options, Crashes: c.Crashes, Memory: c.Memory,
		StateBytes: c.StateBytes, CommitRate: c.CommitRate, HoldCopy: c.HoldCopy, Budget: m.budget, Writers: m.writers,
		Moments: m.moments, Mirrors: m.mirrors, Values: c.values, Driver: c.driver,
		AwaitSource: func(ctx context.Context, name string, topics []bus.Topic) error {
			return c.MirrorSources.Await(ctx, name, topics)
		},
		// The previewer and the views are created after the runner.
		Sample: func(ctx context.Context, spec []byte) ([]json.RawMessage, error) {
			result, err := m.Preview(ctx, spec, preview.MaxRecords, preview.MaxRecords)
			return result.Rows, err
		},
		ViewGrows: func(id string) bool { return m.Grows(id) },
	})
	m.moments.Wake = m.runner.Wake
	m.Views = view.New(view.Config{
		Node: c.node(), Catalogue: m.catalogue, Topics: c.Topics, Docs: c.Docs, HasReplica: c.HasReplica,
		Folder: c.Stores, StateBytes: c.StateBytes, Watch: m.runner.Watch, Memory: c.Memory.Pool(memory.Views),
		Caches: c.Memory.Pool(memory.Caches),
	})
	m.cleaner = &cleanup.Cleaner{
		Node: c.node(), Topics: c.Topics, Docs: c.Docs, Spaces: c.Spaces, Catalogue: m.catalogue, ForgetView: m.Forget,
		Logs: semaphore.NewWeighted(1),
	}
	m.ReplayGuard = runner.NewReplayGuard(c.Clock, c.Topics, c.Docs, m.catalogue)
}

// wireCalls creates the parts that answer the calls of clients. It has to run after wireRunning.
func (m *Manager) wireCalls() {
	c := &m.config
	m.Graph = dependencies.New(m.catalogue)
	m.Reader = status.NewReader(status.Config{
		Node: c.node(), Topics: c.Topics, Docs: c.Docs, Spaces: c.Spaces, Catalogue: m.catalogue,
		Checkpoints: &m.moments.Checkpoints, Tables: m.tables, Writers: m.writers, Runs: m.runner, Mirrors: m.mirrors,
		Health: c.Health, NodeOf: c.nodeOf, Readers: m.Readers, DescribeCopy: c.DescribeCopy,
		SourceProgress: c.SourceProgress,
	})
	m.Fetcher = fetch.New(fetch.Config{
		Topics: c.Topics, Docs: c.Docs, Catalogue: m.catalogue, Runs: m.runner, Status: m.StatusOf, Watch: m.runner.Watch,
	})
	m.Service = change.New(change.Config{
		Topics: c.Topics, Docs: c.Docs, Sinks: c.Sinks, SinkKinds: c.SinkKinds, Formats: c.Formats,
		StateBytes: c.StateBytes, SourceOrigin: c.SourceOrigin, Node: c.node(), Catalogue: m.catalogue, Tables: m.tables,
		Dependencies: m.Graph, Writers: m.writers, Statuses: m.Reader, Runs: m.runner,
		TablesChanged: m.runner.TablesChanged(), Driver: c.driver, NodeOf: c.nodeOf, UsualNodeOf: c.usualNodeOf,
	})
	m.Previewer = preview.New(preview.Config{
		Node: c.node(), Topics: c.Topics, Docs: c.Docs, Catalogue: m.catalogue, Writers: m.writers, Options: c.Options,
		Budget: m.budget, StateBytes: cmp.Or(c.StateBytes, memory.Unlimited), Values: c.values, Names: m.PlanNames,
		AwaitWriters: m.awaitWriters, LatestCheckpoint: m.LatestCheckpoint,
	})
	m.sqlTables = &sqlTables{
		names: m.PlanNames, topicReaders: m.TopicReaders, topics: c.Topics, tables: m.tables, catalogue: m.catalogue,
	}
	m.snapshots = m.newSnapshots()
}

// awaitWriters waits until the upstream queries in reads have started. In a dry run it checks without waiting, because
// the queries created in a dry run never start.
func (m *Manager) awaitWriters(ctx context.Context, reads spec.Pinned) error {
	if m.isTrial {
		cancelled, cancel := context.WithCancel(ctx)
		cancel()
		ctx = cancelled
	}
	return m.runner.AwaitWriters(ctx, reads)
}

// newSQLCatalog returns the catalog of the tables that SQL can name. The catalog samples rows with m's Previewer, but
// only later, so newSQLCatalog may be called before the Previewer exists.
func (m *Manager) newSQLCatalog() *sqlcatalog.Catalog {
	c := &m.config
	sample := func(ctx context.Context, draft spec.Draft) ([][]byte, error) { return m.SampleOf(ctx, draft) }
	return sqlcatalog.New(sqlcatalog.Config{
		Topics: c.Topics, Docs: c.Docs, Queries: m.catalogue, Clock: c.Clock, Settings: c.Settings, Preview: sample,
		Allow: authz.CheckTable, AllowQuery: authz.CheckQuery, Caches: c.Memory.Pool(memory.Caches),
	})
}
