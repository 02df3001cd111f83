// Package manage is the entry point to continuous queries. Its Manager connects the packages that create, run, inspect
// and delete queries.
package manage

import (
	"context"
	"errors"
	"log/slog"

	"leat/internal/fault"
	"leat/internal/feature"
	"leat/internal/memory"
	"leat/internal/taskgroup"
	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/engine/statecopy"
	"leat/queries/manage/change"
	"leat/queries/manage/internal/cleanup"
	"leat/queries/manage/internal/dependencies"
	"leat/queries/manage/internal/fetch"
	"leat/queries/manage/internal/runner"
	"leat/queries/manage/internal/shardmove"
	"leat/queries/manage/preview"
	"leat/queries/manage/status"
	"leat/queries/node/localstore"
	"leat/queries/node/statebudget"
	"leat/queries/node/supervisor"
	"leat/queries/output"
	"leat/queries/plan"
	"leat/queries/results/retention"
	"leat/queries/results/snapshot"
	"leat/queries/results/view"
	"leat/queries/results/writers"
	"leat/queries/sink"
	"leat/queries/sink/topic"
	"leat/queries/source"
	"leat/queries/source/mirrors"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/moments"
	"leat/queries/stored/sqlcatalog"
)

// TopicAdmin adds to bus.Topics the calls that list, create and delete topics.
type TopicAdmin interface {
	sqlcatalog.TopicAdmin
	cleanup.TopicDeleter
}

// ManagerConfig configures a Manager. Topics, Docs, Clock and Owner are required.
type ManagerConfig struct {
	Topics TopicAdmin
	Docs   bus.ShardedDocs
	Sinks  topic.Producer    // topics for sinks; nil if no query has one
	Spaces sink.Namespaces   // namespaces for sinks; nil if no query has one
	Values engine.Namespaces // namespaces for lookups; nil if no query has one
	// SinkKinds are the kinds of sinks that specs may name, with their drivers. SinkKinds must be set if any spec has a
	// "sink" field; otherwise parsing the spec panics.
	SinkKinds sink.Kinds
	// Formats are the available record formats; nil if there is only JSON.
	Formats plan.Formats
	// Moments finds consistent offsets across topics. If it is nil, views and statements do not align their inputs,
	// and no statement may have a snapshot.Kept.
	Moments moments.Log
	// Leaders decides which queries run on this node. If it is nil, all queries run here.
	Leaders supervisor.Leaders
	// NodeName is the name of this node. Nodes is nil if there are no other nodes.
	NodeName string
	Nodes    runner.Nodes
	// CommitRate limits the number of small epoch commits per second, summed over all queries; see package turns. 0
	// means no limit.
	CommitRate int
	// Ready reads the records of Topics without waiting for the object store. It is nil if there is none.
	Ready output.Reader
	// TieredTime bounds the times of records in the object store. It is nil if there is none.
	TieredTime status.TieredTime
	// HasReplica reports whether this node has a replica of a partition. It is nil if the node has all partitions.
	HasReplica func(topic string, partition int32) bool
	Clock      bus.Clock
	Logger     *slog.Logger // nil discards the log
	// Owner identifies this Manager in the checkpoints of its jobs. It must be unique among all managers ever created,
	// even across restarts.
	Owner string
	// Storage enforces the retention of the logs of queries; nil keeps everything.
	Storage retention.Storage
	// Settings returns the settings of a topic, see sqlcatalog.Config. It may be nil.
	Settings func(topic string) (bus.TopicSettings, error)
	// Results is the default retention of a query's logs, which a spec may override.
	Results bus.Retention
	// Crashes records which queries were catching up when this node crashed, so that a query that keeps crashing the
	// node can be paused. It may be nil.
	Crashes runner.CrashLog
	// HoldCopy returns this node's on-disk copy of a query's keyed state, to which the job can spill; see
	// engine.Config. If it is nil, all state has to fit in memory.
	HoldCopy func(id string) engine.Copy
	// Copies has the statistics of the copies that HoldCopy returns. It may be nil.
	Copies *statecopy.Copies
	// Stores holds large views on the local disk. If it is nil, all views have to fit in memory.
	Stores localstore.Folder
	// Confirm waits until this node has applied all acknowledged writes of one shard. It is a narrower form of
	// Topics.Barrier, and may be nil.
	Confirm func(ctx context.Context, shard uint64) error
	// Require returns an error if the version of the cluster lacks f. If it is nil, all features may be used.
	Require func(ctx context.Context, f feature.Feature) error
	// Version returns the version of the cluster as far as this node knows it, see engine.Config. It may be nil.
	Version func() feature.Version
	// Health reports the shards that this node cannot serve. It is nil if the node always serves all shards.
	Health status.Health
	// SourceProgress returns the state and latest cut of the named source. If it is nil, no result is reported as
	// stale.
	SourceProgress func(name string) (source.Progress, error)
	// MirrorSources gives access to the Kafka sources, and is nil if there are none. If it is set, SourceProgress must
	// be set too.
	MirrorSources mirrors.Sources
	// ZoneBytes is the size of the blocks of records that a table scan can skip, or 0 for the default. Tests set a
	// small value.
	ZoneBytes int32
	// Options apply to all jobs. They may be zero.
	Options engine.Options
	// StateBytes limits the memory for the state of all queries on this node together. A query
	// that would exceed it fails. 0 means no common limit.
	StateBytes int64
	// Memory is the node's memory budget, or nil for no limit.
	Memory *memory.Budget
}

// node returns what background work needs to know about this node.
func (c *ManagerConfig) node() supervisor.Node {
	return supervisor.Node{Leaders: c.Leaders, Clock: c.Clock, Logger: c.Logger}
}

// Manager creates, runs, inspects and deletes continuous queries. Queries run only during a call of Run. It is safe for
// concurrent use.
//
// A Manager only connects its parts, see wiring.go. Callers use the parts directly. The parts share the catalogue,
// which serializes all changes to queries.
type Manager struct {
	Changes      *change.Service     // creates, changes and deletes queries
	Dependencies *dependencies.Graph // finds queries by what they read and write
	Status       *status.Reader      // reports their status, history and staleness
	Logs         *fetch.Fetcher      // reads results, late rows and dead letters
	Views        *view.Views         // serves the latest row of each key
	Previews     *preview.Previewer  // runs previews, and looks into open windows
	Snapshots    *snapshot.Reader    // reads the current rows of tables for one-off statements
	Tables       *sqlcatalog.Catalog // lists and declares SQL tables and schemas
	SQL          *SQL                // resolves the tables of statements, and compiles statements
	Replays      *runner.ReplayGuard // says which records must not be deleted yet
	Runner       *runner.Runner      // runs the jobs of this node

	cleaner   *cleanup.Cleaner
	config    ManagerConfig
	catalogue *catalogue.Catalogue
	writers   *writers.Index
	moments   *moments.Finder
	mirrors   *mirrors.Reader     // nil without MirrorSources
	budget    *statebudget.Budget // nil if there is no common limit

	applied []*catalogue.Query // the list that was last passed to the runner; owned by reconcile
}

// NewManager returns a Manager. Nothing runs before Run is called.
func NewManager(c ManagerConfig) *Manager { return newManager(c, false) }

func newManager(c ManagerConfig, dryRun bool) *Manager {
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Require == nil {
		c.Require = func(_ context.Context, f feature.Feature) error { return feature.Latest.Require(f) }
	}
	c.Options.Logger = c.Logger
	m := &Manager{config: c}
	m.wireMirrors()
	m.wireRunning()
	m.wireCalls(dryRun)
	return m
}

// Run keeps a job running for each query that belongs to this node, and cleans up after deleted
// ones, until ctx ends. All jobs have ended when it returns. It may be called once.
//
// Two nodes may briefly run the same query. The node that claimed it last continues, and the other one is fenced.
func (m *Manager) Run(ctx context.Context) error {
	c, background := &m.config, taskgroup.New(ctx)
	defer background.Close()
	if c.Storage != nil {
		background.Go(retention.New(retention.Config{
			Node: c.node(), Catalogue: m.catalogue, Topics: c.Topics, Docs: c.Docs, Spaces: c.Spaces, Storage: c.Storage,
			Default: c.Results, Logs: m.cleaner.Logs, Views: m.Views, Pins: c.Moments, Version: c.Version,
		}).Run)
	}
	background.Go(m.Views.RunViews)
	background.Go(m.Changes.RunRebuilds)
	background.Go(m.Status.RunHistory)
	background.Go(m.cleaner.RunOrphanScan)
	m.Runner.Run(ctx, m.reconcile)
	return nil
}

// SinkKinds returns the kinds of sinks that specs may name.
func (m *Manager) SinkKinds() sink.Kinds { return m.config.SinkKinds }

// Mover returns the mover that takes queries to other shards.
func (m *Manager) Mover() shardmove.Mover { return shardmove.New(m.config.Topics, m.catalogue) }

// reconcile starts and stops jobs to match the catalogue, and then cleans up after deleted queries. A catalogue entry
// that cannot be read does not affect other queries.
func (m *Manager) reconcile(ctx context.Context) error {
	sequence := m.catalogue.Sequence()
	list, failed := m.catalogue.All()
	if fault.Retryable(failed) {
		// Another node has not answered. The known queries keep running, and still follow the leaders of their shards.
		m.Runner.Apply(ctx, m.applied)
		return failed
	}
	m.applied = list
	m.Status.PruneAges(list)
	m.Runner.Apply(ctx, list)
	if err := m.cleaner.CleanUp(ctx, list, sequence); err != nil {
		failed = err
	}
	return errors.Join(failed, m.cleaner.DeleteUnusedLogs(ctx, list))
}
