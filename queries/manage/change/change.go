package change

import (
	"context"

	"leat/log/bus"
	"leat/queries/manage/internal/dependencies"
	"leat/queries/manage/internal/runner"
	"leat/queries/manage/status"
	"leat/queries/node/supervisor"
	"leat/queries/plan"
	"leat/queries/results/sweep"
	"leat/queries/sink"
	"leat/queries/sink/topic"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/sqlcatalog"
)

// Statuses reports the runtime status of a version of a query. status.Reader implements it.
type Statuses interface {
	StatusOf(v *catalogue.Query, withAges bool) (status.Status, error)
	HasFailed(v *catalogue.Query) bool
}

// Config configures a Service. The fields from Topics to SourceOrigin are documented in manage.ManagerConfig.
type Config struct {
	Topics       bus.Topics
	Docs         bus.ShardedDocs
	Sinks        topic.Producer
	SinkKinds    sink.Kinds
	Formats      plan.Formats
	StateBytes   int64
	SourceOrigin func(topic string) (kind, connection, name string, ok bool)

	Node         supervisor.Node
	Catalogue    *catalogue.Catalogue
	Tables       *sqlcatalog.Catalog
	Dependencies *dependencies.Graph
	Writers      plan.WriterCheck
	Statuses     Statuses
	Runs         runner.Runs
	// TablesChanged signals that a job on this node is blocked by a change of a source table. It comes from
	// runner.Runner.TablesChanged.
	TablesChanged <-chan struct{}
	// Driver returns the sink driver that writes to the given target.
	Driver func(to *sink.Target) sink.Driver
	// NodeOf returns the name of the node that runs the queries of a shard, or "" if there is none.
	NodeOf func(shard uint64) string
	// UsualNodeOf returns what NodeOf returns while all nodes are healthy.
	UsualNodeOf func(shard uint64) string
}

// Service provides the operations that change queries. It is safe for concurrent use, because the catalogue serializes
// all changes.
type Service struct {
	*editor    // creates, edits, rebuilds, renames and deletes queries
	*redefiner // changes tables, views and queries together with their dependents
	*lifecycle // pauses, resumes and restarts queries

	rebuilder *rebuilder // completes rebuilds, and adapts queries to changed source tables
	compiler  *compiler
	catalogue *catalogue.Catalogue
}

// New returns a Service. Its rebuilds advance only while RunRebuilds runs.
func New(c Config) *Service {
	s := &Service{catalogue: c.Catalogue}
	s.compiler = &compiler{
		topics: c.Topics, docs: c.Docs, catalogue: c.Catalogue, formats: c.Formats,
		kinds: c.SinkKinds, driver: c.Driver, tables: c.Tables, writers: c.Writers,
		brokers: brokers{catalogue: c.Catalogue, kinds: c.SinkKinds, origin: c.SourceOrigin},
	}
	readers := &readerGuard{catalogue: c.Catalogue, compiler: s.compiler, readers: c.Dependencies.Readers}
	losses := sweep.Losses{Catalogue: c.Catalogue, Topics: c.Topics, Docs: c.Docs}
	placer := &placer{
		docs: c.Docs, catalogue: c.Catalogue, clock: c.Node.Clock, stateBytes: c.StateBytes,
		nodeOf: c.NodeOf, usualNodeOf: c.UsualNodeOf,
	}
	s.editor = &editor{
		clock: c.Node.Clock, topics: c.Topics, docs: c.Docs, sinks: c.Sinks, kinds: c.SinkKinds, catalogue: c.Catalogue,
		compiler: s.compiler, readerGuard: readers, losses: losses, statuses: c.Statuses, placer: placer,
	}
	s.redefiner = &redefiner{
		editor: s.editor, compiler: s.compiler, catalogue: c.Catalogue, dependencies: c.Dependencies, statuses: c.Statuses,
	}
	s.lifecycle = &lifecycle{
		topics: c.Topics, docs: c.Docs, catalogue: c.Catalogue, compiler: s.compiler, runs: c.Runs, statuses: c.Statuses,
		losses: losses, placer: placer,
	}
	s.rebuilder = &rebuilder{
		node: c.Node, topics: c.Topics, docs: c.Docs, catalogue: c.Catalogue, compiler: s.compiler, statuses: c.Statuses,
		tablesChanged: c.TablesChanged,
	}
	s.rebuilder.follower = &tableFollower{
		logger: c.Node.Logger, docs: c.Docs, catalogue: c.Catalogue, compiler: s.compiler, runs: c.Runs,
		readerGuard: readers, startRebuild: s.rebuilder.startRebuild,
	}
	return s
}

// RunRebuilds drives this node's rebuilds to completion. It runs until ctx is done.
func (s *Service) RunRebuilds(ctx context.Context) { s.rebuilder.runRebuilds(ctx) }

// PlanNames returns the name resolution environment for planning a spec or an SQL statement against the current topics,
// tables and queries.
func (s *Service) PlanNames(ctx context.Context) plan.Names { return s.compiler.currentNames(ctx) }
