package server

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"time"

	"leat/api"
	"leat/api/intake"
	"leat/api/node"
	apiqueries "leat/api/queries"
	"leat/api/schemas"
	"leat/cluster"
	"leat/cluster/kv"
	topicretention "leat/cluster/retention"
	"leat/cluster/sqltxn"
	"leat/codecs/formats"
	"leat/codecs/inline"
	"leat/codecs/registry"
	"leat/internal/memory"
	"leat/log/bus"
	"leat/queries/adhoc/browse"
	"leat/queries/adhoc/oneshot"
	"leat/queries/adhoc/statements"
	"leat/queries/definitions"
	"leat/queries/engine"
	"leat/queries/manage"
	"leat/queries/node/supervisor"
	"leat/queries/node/workload"
	"leat/queries/plan"
	"leat/queries/results/retention"
	"leat/queries/sink"
	"leat/queries/sink/topic"
	"leat/queries/source"
)

// Checks that the types implement the interfaces, which are declared by the packages that use them.
var (
	_ node.TopicService    = (*cluster.Topics)(nil)
	_ node.Consumers       = (*cluster.Consumers)(nil)
	_ node.DocumentService = (*cluster.Documents)(nil)
	_ node.Trimming        = (*topicretention.Storage)(nil)
	_ node.Cluster         = (*cluster.Admin)(nil)
	_ api.Readiness        = (*cluster.Node)(nil)
	_ schemas.Registry     = (*registry.Registry)(nil)
	_ registry.SchemaStore = (*cluster.Documents)(nil)
	_ manage.TopicAdmin    = (*cluster.Topics)(nil)
	_ bus.ShardedDocs      = (*cluster.Documents)(nil)
	_ topic.Producer       = (*cluster.Topics)(nil)
	_ sink.Namespaces      = (*kv.Namespaces)(nil)
	_ engine.Namespaces    = (*kv.Namespaces)(nil)
	_ plan.Formats         = (*schemaFormats)(nil)
	_ supervisor.Leaders   = (*cluster.Leaders)(nil)
	_ retention.Storage    = (*topicretention.Storage)(nil)

	_ oneshot.Decoders = inline.Formats{}
)

// wire creates the query manager and the HTTP server on top of the cluster node.
func (e *runningNode) wire(c Settings, logger *slog.Logger) (err error) {
	// Writes of queries are forwarded to the leader; clients are redirected to it.
	own, front := e.node.Forwarding, e.node.Services
	if c.ProxyWrites {
		front = own
	}
	name := cmp.Or(c.NodeID, "1") // a lone node needs no --node-id
	subjects := registry.New(own.Documents, registry.Limits{Memory: e.memory.Pool(memory.Caches)})
	e.schemas = formats.NewCache(e.memory.Pool(memory.Caches))
	c.outside.Schemas, e.enforcers = subjects, e.newSchemaFormats(subjects)
	spaces := kv.New(e.node.Documents, e.node.Admin, c.Limits.WithDefaults().KV())
	e.crashes = openCrashLog(c.DataDir, c.Machine, logger)
	e.wireLocalStores(c, logger.With("component", "queries"))
	e.manager = manage.NewManager(manage.ManagerConfig{
		Topics: own.Topics, Docs: own.Documents, Sinks: own.Topics, Spaces: spaces, Values: spaces,
		Formats: e.newSchemaFormats(subjects), Clock: e.clock, Leaders: e.node.Leaders, Owner: rand.Text(),
		NodeName: name, Nodes: e.node.Leaders, CommitRate: c.CommitRate, Logger: logger.With("component", "queries"),
		Options: engine.Options{
			GrowthCheck: 2 * time.Second, QuietInterval: 5 * time.Second, SaveInterval: 4 * time.Second, SharedBacklog: 64,
		},
		StateBytes: c.StateBytes, Storage: own.Storage, Results: c.Results, SinkKinds: c.outside.SinkKinds(),
		Crashes: e.crashes, HoldCopy: e.copies.Hold, Copies: e.copies, Memory: e.memory,
		Stores: e.stores, HasReplica: own.Topics.HasReplica, Ready: cluster.ReadyRecords{Topics: own.Topics},
		TieredTime: own.Topics.TieredTime, Moments: e.node.Moments,
		Settings:       own.Storage.Settings,
		Confirm:        own.Documents.ConfirmOthers,
		Require:        own.Admin.Require,
		Version:        own.Admin.Version,
		Health:         queryHealth{own.Admin, own.Topics},
		MirrorSources:  mirrorSources{own.Topics, e},
		SourceProgress: func(name string) (source.Progress, error) { return e.sources.Progress(name) },
	})
	e.node.Filler.MoveQueries(e.manager.Mover())
	e.node.Leaders.OnWake(e.manager.Runner.WakeJob)
	e.node.KeepForReplays(e.manager.Replays.Replayed)
	e.wireSources(c, subjects, logger.With("component", "sources"))
	limits := c.Limits
	limits.Drain = drainTime
	executor, scheduler := e.newExecutor(&c, logger.With("component", "queries"))
	settings := intake.Checker{Cluster: own.Admin, Secrets: c.secrets}
	definer := e.newDefiner(&c, executor, subjects, settings)
	e.server, err = api.New(api.Config{
		Node: asNode(front), Forwarding: asNode(own), Readiness: e.node, Transactions: own.Transactions,
		Queries: apiqueries.ServiceOf(e.manager), Sources: e.sources, Schemas: subjects, Formats: inline.Formats{},
		Browser: &browse.Browser{Topics: own.Topics, Formats: e.newSchemaFormats(subjects)}, URL: cmp.Or(c.URL, e.URL),
		NodeID: name, Version: c.Version, Rocket: c.rocket, Everywhere: c.everywhere,
		TLS: c.TLS.server(), Tokens: c.tokens, Origins: c.origins, Limits: limits, Dev: c.Dev, AutoCreate: c.AutoCreate,
		Statements: executor, Scheduler: scheduler, Definitions: definer, Memory: e.memory, SchemaCache: e.schemas,
		Intake:     settings,
		Freezes:    e.node.Freezes,
		Clock:      e.clock.Now,
		CreateTemp: newTempFiles(c.Machine.FS, c.DataDir, own.Storage).create,
		Backups:    e.wireBackups(c.Backups, logger.With("component", "backups")),
		Tier:       e.tierStatus, Certificates: c.certificateExpiry, RefusedReloads: c.refusedReloads,
		OpenMetrics: c.OpenMetrics, Pprof: c.Pprof, Logger: logger.With("component", "api"),
	})
	if err != nil {
		return fmt.Errorf("make the server: %w", err)
	}
	if e.sqlListener != nil {
		e.sql = e.newPostgres(&c, executor, logger)
	}
	if e.kafkaListener != nil {
		e.kafka = e.newKafka(&c, logger)
	}
	return nil
}

// mirrorSources implements mirrors.Sources.
type mirrorSources struct {
	*cluster.Topics
	node *runningNode // its manager of sources is created after that of queries
}

func (m mirrorSources) Origin(topic string) (kind, connection, name string, ok bool) {
	return m.node.sources.Origin(topic)
}

func (m mirrorSources) Await(ctx context.Context, name string, topics []bus.Topic) error {
	return m.node.sources.Await(ctx, name, topics)
}

// statementLog combines the services through which statements write.
type statementLog struct {
	*cluster.Topics
	*cluster.Documents
	*sqltxn.Manager
}

// topicsWithSettings combines the services through which definitions change topics.
type topicsWithSettings struct {
	*cluster.Topics
	*topicretention.Storage
}

// asNode combines the services of a cluster node to the interface that package api needs.
func asNode(s cluster.Services) node.Services {
	return struct {
		node.TopicService
		node.Consumers
		node.DocumentService
		node.Trimming
		node.Cluster
	}{s.Topics, s.Consumers, s.Documents, s.Storage, s.Admin}
}

// statementBufferBytes is what statements may take beyond --max-state-bytes, which does not cover their buffers.
const statementBufferBytes = 256 << 20

// newDefiner returns the service that exports and applies definitions.
func (e *runningNode) newDefiner(
	c *Settings, executor *statements.Executor, subjects *registry.Registry, settings intake.Checker,
) *definitions.Service {
	own, limits := e.node.Forwarding, c.Limits.WithDefaults()
	return definitions.New(definitions.Config{
		Queries: e.manager, Statements: executor, Topics: topicsWithSettings{own.Topics, own.Storage}, Docs: own.Documents,
		Subjects: subjects, Formats: func(r *registry.Registry) plan.Formats { return e.newSchemaFormats(r) },
		Sources: e.sources, MaxPartitions: int32(limits.Partitions),
		CheckKafka: kafkaSettingsCheck(limits.RecordBytes, c.Tiering.To != ""),
		CheckIntake: func(ctx context.Context, topic string, in bus.Intake, r *registry.Registry) error {
			return settings.Check(ctx, topic, in, e.schemas.Library(r))
		},
	})
}

// newExecutor returns the executor of statements, and the scheduler that they share with other one-time work.
func (e *runningNode) newExecutor(c *Settings, logger *slog.Logger) (*statements.Executor, *workload.Scheduler) {
	own := e.node.Forwarding
	scheduler := workload.New(workload.Config{
		Memory: e.memory.Pool(memory.Statements), MaxBytes: min(c.StateBytes, memory.Unlimited) + statementBufferBytes,
	})
	return statements.New(statements.Config{
		Queries: e.manager, Log: statementLog{own.Topics, own.Documents, e.node.Locks}, Sources: e.sources,
		Records: own.Storage, Enforcers: e.enforcers, Scheduler: scheduler, Clock: e.clock.Now, Logger: logger,
		Limits: statements.Limits{RecordBytes: c.Limits.RecordBytes, MemoryBytes: min(c.StateBytes/2, 4<<30)},
	}), scheduler
}

// queryHealth implements status.Health.
type queryHealth struct {
	*cluster.Admin
	*cluster.Topics
}

func (queryHealth) Age(since time.Time) time.Duration { return time.Since(since) }
