package manage

import (
	"cmp"
	"context"
	"encoding/json"

	"golang.org/x/sync/semaphore"

	"leat/internal/memory"
	"leat/queries/manage/change"
	"leat/queries/manage/internal/cleanup"
	"leat/queries/manage/internal/dependencies"
	"leat/queries/manage/internal/fetch"
	"leat/queries/manage/internal/runner"
	"leat/queries/manage/preview"
	"leat/queries/manage/status"
	"leat/queries/node/statebudget"
	"leat/queries/results/snapshot"
	"leat/queries/results/view"
	"leat/queries/results/writers"
	"leat/queries/spec"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/moments"
	"leat/queries/stored/sqlcatalog"
)

// wireRunning creates the shared objects, and the parts that run queries and clean up after them.
//
// Three calls go to a part that is created later and that imports the caller, so they are functions: the SQL catalog
// and the runner sample rows with the previewer, and views tell the runner that a subscriber is waiting.
func (m *Manager) wireRunning() {
	c := &m.config
	caches := c.Memory.Pool(memory.Caches)
	m.catalogue = catalogue.New(c.Topics, c.Docs, c.Spaces, c.Formats, c.SinkKinds)
	m.catalogue.CountIn(caches)
	m.Tables = sqlcatalog.New(sqlcatalog.Config{
		Topics: c.Topics, Docs: c.Docs, Queries: m.catalogue, Clock: c.Clock, Settings: c.Settings, Caches: caches,
		Preview: func(ctx context.Context, draft spec.Draft) ([][]byte, error) { return m.Previews.SampleOf(ctx, draft) },
	})
	m.writers = writers.New(c.Topics, c.Docs, c.Spaces, m.catalogue, m.mirrors)
	m.moments = &moments.Finder{Log: c.Moments, Topics: c.Topics, Docs: c.Docs}
	m.moments.CountIn(caches)
	if c.StateBytes > 0 {
		m.budget = statebudget.New(c.StateBytes, c.Memory)
	}
	m.Views = view.New(view.Config{
		Node: c.node(), Catalogue: m.catalogue, Topics: c.Topics, Docs: c.Docs, HasReplica: c.HasReplica,
		Folder: c.Stores, StateBytes: c.StateBytes, Memory: c.Memory.Pool(memory.Views), Caches: caches,
		Watch: func(ctx context.Context, q *catalogue.Query) { m.Runner.Watch(ctx, q) },
	})
	m.Runner = runner.New(runner.Config{
		Node: c.node(), Topics: c.Topics, Docs: c.Docs, Catalogue: m.catalogue, Spaces: c.Spaces, Values: c.Values,
		Sinks: c.Sinks, SinkKinds: c.SinkKinds, Formats: c.Formats, MirrorSources: c.MirrorSources,
		NodeName: c.NodeName, Nodes: c.Nodes, Owner: c.Owner, Results: c.Results, Options: c.Options,
		Crashes: c.Crashes, Memory: c.Memory, Version: c.Version,
		StateBytes: c.StateBytes, CommitRate: c.CommitRate, HoldCopy: c.HoldCopy, Budget: m.budget, Writers: m.writers,
		Moments: m.moments, Mirrors: m.mirrors, Views: m.Views,
		Sample: func(ctx context.Context, spec []byte) ([]json.RawMessage, error) {
			result, err := m.Previews.Preview(ctx, spec, preview.MaxRecords, preview.MaxRecords)
			return result.Rows, err
		},
	})
	m.moments.Wake = m.Runner.Wake
	m.cleaner = &cleanup.Cleaner{
		Node: c.node(), Topics: c.Topics, Docs: c.Docs, Spaces: c.Spaces, Catalogue: m.catalogue, Views: m.Views,
		Logs: semaphore.NewWeighted(1),
	}
	m.Replays = runner.NewReplayGuard(c.Clock, c.Topics, c.Docs, m.catalogue)
}

// wireCalls creates the parts that answer the calls of clients. It has to run after wireRunning.
func (m *Manager) wireCalls(dryRun bool) {
	c := &m.config
	m.Dependencies = dependencies.New(m.catalogue)
	m.Status = status.NewReader(status.Config{
		Node: c.node(), Topics: c.Topics, Docs: c.Docs, Spaces: c.Spaces, Catalogue: m.catalogue,
		Checkpoints: &m.moments.Checkpoints, Tables: m.Tables, Writers: m.writers, Runner: m.Runner, Mirrors: m.mirrors,
		Health: c.Health, Dependencies: m.Dependencies, Copies: c.Copies, SourceProgress: c.SourceProgress, Ready: c.Ready,
		TieredTime: c.TieredTime,
	})
	m.Logs = fetch.New(fetch.Config{
		Topics: c.Topics, Docs: c.Docs, Catalogue: m.catalogue, Runner: m.Runner, Statuses: m.Status,
	})
	m.Changes = change.New(change.Config{
		Topics: c.Topics, Docs: c.Docs, Spaces: c.Spaces, Sinks: c.Sinks, SinkKinds: c.SinkKinds, Formats: c.Formats,
		StateBytes: c.StateBytes, MirrorSources: c.MirrorSources, Node: c.node(), Catalogue: m.catalogue, Tables: m.Tables,
		Dependencies: m.Dependencies, Writers: m.writers, Statuses: m.Status, Runner: m.Runner, Require: c.Require,
		Storage: c.Storage,
	})
	m.Previews = preview.New(preview.Config{
		Node: c.node(), Topics: c.Topics, Docs: c.Docs, Catalogue: m.catalogue, Writers: m.writers, Options: c.Options,
		Budget: m.budget, StateBytes: cmp.Or(c.StateBytes, memory.Unlimited), Values: c.Values,
		Changes: m.Changes, Runner: m.Runner, Statuses: m.Status, DryRun: dryRun,
	})
	m.SQL = &SQL{
		changes: m.Changes, dependencies: m.Dependencies, topics: c.Topics, tables: m.Tables, catalogue: m.catalogue,
	}
	confirm := c.Confirm
	if confirm == nil {
		confirm = func(ctx context.Context, shard uint64) error { return c.Topics.Barrier(ctx, shard) }
	}
	m.Snapshots = snapshot.NewReader(snapshot.Config{
		Topics: c.Topics, Docs: c.Docs, Spaces: c.Spaces, Values: c.Values, Catalogue: m.catalogue, Tables: m.Tables,
		Views: m.Views, Writers: m.writers, Jobs: m.Status, Moments: m.moments, Mirrors: m.mirrors,
		Clock: c.Clock, Options: c.Options, Confirm: confirm, SourceProgress: c.SourceProgress,
		IndexBytes: cmp.Or(c.StateBytes, 1<<30) / 4, ZoneBytes: c.ZoneBytes, Memory: c.Memory.Pool(memory.Caches),
	})
}
