// Package definitions exports the definitions of a cluster as files, and makes a cluster match such files.
//
// Each object in the files is a step that creates or changes it. The steps first run in a trial, on overlays of the
// catalogue, the topics and the registry, with the same code that later changes the cluster. The trial finds an order
// in which all steps succeed, and what each of them changes. There is no other record of what has been applied, so a
// run that was interrupted is continued by the next one.
package definitions

import (
	"context"
	"strings"
	"time"

	"leat/codecs/registry"
	"leat/log/bus"
	"leat/queries/adhoc/statements"
	"leat/queries/manage"
	"leat/queries/plan"
	"leat/queries/source"
	"leat/queries/stored/overlay"
)

// File is a file of definitions.
type File struct {
	Path string `json:"path"` // within the folder, with slashes
	Text string `json:"text"`
}

// line returns the number of the line with an offset.
func (f *File) line(offset int) int {
	return 1 + strings.Count(f.Text[:min(offset, len(f.Text))], "\n")
}

// The folders of an export. SQL may be in any folder.
const (
	sqlFolder     = "sql"
	queryFolder   = "queries"
	sourceFolder  = "sources"
	topicFolder   = "topics"
	subjectFolder = "subjects"
)

// Kind is the kind of an object.
type Kind string

// The kinds.
const (
	Subject          Kind = "subject"
	Topic            Kind = "topic"
	Source           Kind = "source"
	Schema           Kind = "schema"
	Table            Kind = "table"
	View             Kind = "view"
	MaterializedView Kind = "materialized view"
	Query            Kind = "query" // one that is exported as a spec
)

// TopicAdmin creates and changes topics. Errors are faults.
type TopicAdmin interface {
	bus.TopicReader
	ListTopics() []bus.Topic
	// Settings returns those that a topic has itself, or for "*" those of all topics without their own.
	Settings(topic string) (bus.TopicSettings, error)
	CreateTopicWith(
		ctx context.Context, name string, partitions int32, hash bus.KeyHash, settings bus.TopicSettings,
	) (bus.Topic, error)
	GrowTopic(ctx context.Context, name string, partitions int32) (bus.Topic, error)
	ChangeSettings(ctx context.Context, topic string, partition int32, change func(*bus.TopicSettings) error) error
}

// Sources has the methods of source.Manager.
type Sources interface {
	Parse(body []byte, name string) (source.Spec, error)
	Validate(ctx context.Context, s source.Spec) (source.Accepted, error)
	Put(ctx context.Context, s source.Spec, force bool) (source.Accepted, error)
	Get(name string) (source.Status, error)
	List() ([]source.Status, error)
	Await(ctx context.Context, name string, topics []bus.Topic) error
	AwaitTable(ctx context.Context, topic string) error
	CopyType(ctx context.Context, topic, name string) error
}

// Config has the parts of a node that a Service uses. All are required.
type Config struct {
	Queries    *manage.Manager
	Statements *statements.Executor
	Topics     interface {
		TopicAdmin
		overlay.Base
		// CheckPartitions returns Exhausted if the cluster has no room for more partitions.
		CheckPartitions(ctx context.Context, more int) error
		// CheckCompaction returns Conflict if a topic has records in the object store.
		CheckCompaction(ctx context.Context, topic string) error
	}
	Docs     bus.Documents
	Subjects *registry.Registry
	// Formats returns the formats of records with the schemas of a registry.
	Formats       func(*registry.Registry) plan.Formats
	Sources       Sources
	MaxPartitions int32 // of a topic
	// CheckKafka checks the settings of a topic that have Kafka's names.
	CheckKafka func(bus.TopicSettings) (warnings []string, _ error)
	// CheckIntake checks the settings that a topic is to get. subjects has its schema.
	CheckIntake func(ctx context.Context, topic string, in bus.Intake, subjects *registry.Registry) error
}

// Service exports and applies definitions. It is safe for concurrent use.
type Service struct {
	config Config
	turn   chan struct{} // has an element at the start of a trial, because that may take much memory
}

// New returns a service.
func New(c Config) *Service { return &Service{config: c, turn: make(chan struct{}, 1)} }

// Scope says which objects a call is about.
type Scope struct {
	// Prefix begins the names of the objects. The caller has to have checked that the client may administer them.
	Prefix string
	Guard  statements.Guard // nil allows everything
}

// has reports whether an object is in the scope. A schema and a source are if all of their tables are.
func (s Scope) has(kind Kind, name string) bool {
	switch kind {
	case Schema, Source:
		name += "."
	case Subject:
		name = registry.Topic(name)
	}
	return strings.HasPrefix(name, s.Prefix)
}

// site is where steps read and change definitions: the cluster, or a trial.
type site struct {
	Scope
	queries    *manage.Manager
	statements *statements.Executor
	topics     TopicAdmin
	subjects   *registry.Registry
	sources    Sources
	trial      *manage.Trial     // nil for the cluster
	madeTopics map[string]uint64 // the IDs of the topics that steps have created
	// awaitedSources lets the trials of one request share their brief wait. It is nil before that.
	awaitedSources []*usedSource
	// awaitedLateSources is true once the request has had its only long wait.
	awaitedLateSources bool
}

// cluster returns the site of the cluster, and a context with the rights of the client.
func (s *Service) cluster(ctx context.Context, scope Scope) (*site, context.Context, error) {
	const patience = 10 * time.Second // as for other requests; the call itself may take much longer
	c := &s.config
	limited, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return &site{
		Scope: scope, queries: c.Queries, statements: c.Statements, topics: c.Topics, subjects: c.Subjects,
		sources: c.Sources, madeTopics: map[string]uint64{},
	}, statements.Limited(ctx, scope.Guard), c.Topics.Barrier(limited, bus.MetaShard)
}

// newTrial returns a site that begins with the definitions of the cluster.
func (s *Service) newTrial(scope Scope) *site {
	c := &s.config
	docs, topics := overlay.NewDocuments(c.Docs), overlay.NewTopics(c.Topics)
	subjects := c.Subjects.Over(docs)
	trial := c.Queries.Trial(docs, topics, c.Formats(subjects))
	return &site{
		Scope: scope, queries: trial.Manager, statements: c.Statements.Over(trial.Manager, topics), topics: topics,
		subjects: subjects, sources: c.Sources, trial: &trial, madeTopics: map[string]uint64{},
	}
}
