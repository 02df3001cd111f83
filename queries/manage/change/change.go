package change

import (
	"context"

	"leat/internal/feature"
	"leat/log/bus"
	"leat/queries/manage/internal/dependencies"
	"leat/queries/manage/internal/runner"
	"leat/queries/manage/status"
	"leat/queries/node/supervisor"
	"leat/queries/plan"
	"leat/queries/results/retention"
	"leat/queries/results/sweep"
	"leat/queries/results/writers"
	"leat/queries/sink"
	"leat/queries/sink/topic"
	"leat/queries/source/mirrors"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/sqlcatalog"
)

// Config configures a Service. The fields from Topics to MirrorSources are documented in manage.ManagerConfig.
type Config struct {
	Topics        sqlcatalog.TopicAdmin
	Spaces        sink.Namespaces
	Docs          bus.ShardedDocs
	Sinks         topic.Producer
	SinkKinds     sink.Kinds
	Formats       plan.Formats
	StateBytes    int64
	Require       func(ctx context.Context, f feature.Feature) error
	MirrorSources mirrors.Sources

	Node         supervisor.Node
	Catalogue    *catalogue.Catalogue
	Tables       *sqlcatalog.Catalog
	Dependencies *dependencies.Graph
	Writers      *writers.Index
	Statuses     *status.Reader
	Runner       *runner.Runner
	Storage      retention.Storage // may be nil
}

// Service provides the operations that change queries. They write the catalogue and create the topics of sinks. The
// runner of each node then starts and stops jobs to match the catalogue, and an operation may wait for that. A Service
// is safe for concurrent use, because the catalogue serializes all changes.
type Service struct {
	clock        bus.Clock
	topics       sqlcatalog.TopicAdmin
	spaces       sink.Namespaces
	docs         bus.ShardedDocs
	sinks        topic.Producer // creates the topics that sinks write to; if nil, none are created
	kinds        sink.Kinds
	catalogue    *catalogue.Catalogue
	dependencies *dependencies.Graph
	statuses     *status.Reader
	runner       *runner.Runner

	compiler    *compiler
	readerGuard *readerGuard
	placer      *placer
	losses      sweep.Losses
	rebuilder   *rebuilder // completes rebuilds, and adapts queries to changed source tables
	runsNoJobs  bool       // true in dry-run mode; see NewDryRun
}

// New returns a Service. Its rebuilds advance only while RunRebuilds runs.
func New(c Config) *Service {
	s := &Service{
		clock: c.Node.Clock, topics: c.Topics, docs: c.Docs, sinks: c.Sinks, kinds: c.SinkKinds, catalogue: c.Catalogue,
		dependencies: c.Dependencies, statuses: c.Statuses, runner: c.Runner, spaces: c.Spaces,
		losses: sweep.Losses{Catalogue: c.Catalogue, Topics: c.Topics, Docs: c.Docs},
	}
	s.compiler = &compiler{
		topics: c.Topics, docs: c.Docs, catalogue: c.Catalogue, formats: c.Formats,
		kinds: c.SinkKinds, runner: c.Runner, tables: c.Tables, writers: c.Writers, require: c.Require,
		brokers: brokers{catalogue: c.Catalogue, kinds: c.SinkKinds, sources: c.MirrorSources},
	}
	s.readerGuard = &readerGuard{catalogue: c.Catalogue, compiler: s.compiler, dependencies: c.Dependencies}
	s.placer = &placer{
		docs: c.Docs, catalogue: c.Catalogue, clock: c.Node.Clock, stateBytes: c.StateBytes, runner: c.Runner,
	}
	s.rebuilder = &rebuilder{
		node: c.Node, topics: c.Topics, docs: c.Docs, catalogue: c.Catalogue, compiler: s.compiler, statuses: c.Statuses,
		runner: c.Runner, readerGuard: s.readerGuard, losses: s.losses, lossChecks: map[string]*lossCheck{},
		storage: c.Storage, upgrader: &upgrader{Service: s, lasting: map[string]bool{}},
	}
	return s
}

// RunRebuilds drives this node's rebuilds to completion. It runs until ctx is done.
func (s *Service) RunRebuilds(ctx context.Context) { s.rebuilder.runRebuilds(ctx) }

// PlanNames returns the name resolution environment for planning a spec or an SQL statement against the current topics,
// tables and queries.
func (s *Service) PlanNames(ctx context.Context) plan.Names { return s.compiler.currentNames(ctx) }
