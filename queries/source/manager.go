package source

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"leat/internal/fault"
	"leat/internal/howto"
	"leat/internal/memory"
	"leat/internal/suggest"
	"leat/log/bus"
	"leat/queries/engine/localstore"
	"leat/queries/engine/supervisor"
	"leat/queries/source/store"
)

// Topics is the replicated log. Errors are faults.
type Topics interface {
	store.Topics
	ListTopics() []bus.Topic
	// Locate says where a partition is, without asking another node.
	Locate(topic string, partition int32) (bus.Location, bool)
	// CreateOwned creates a topic unless the source has it: in the shard of its other topics, or else in this one.
	CreateOwned(ctx context.Context, name string, shard uint64) (bus.Topic, error)
	// DeleteOwned deletes a topic of a source, if it exists.
	DeleteOwned(ctx context.Context, name string) error
}

// Documents are the replicated documents. Errors are faults.
type Documents interface {
	store.Documents
	// Docs returns the documents with a key prefix, sorted by key.
	Docs(shard uint64, prefix string) ([]bus.Doc, error)
	// DocsChanged returns a channel that is closed when any document of the shard changes.
	DocsChanged(shard uint64) <-chan struct{}
	NewShard(name string) uint64
	DataShards() []uint64
}

// Config has what a Manager needs. Topics, Docs, Node.Clock and Stores are required.
type Config struct {
	Node     supervisor.Node
	NodeName string // "" if the node runs alone
	Topics   Topics
	Docs     Documents
	Stores   *localstore.Folder
	Memory   *memory.Pool // counts the buffers of the sources
	Kinds    []Kind
	// Readers returns the names of the queries that read one of the topics, sorted. It may be nil.
	Readers        func(topics []string) ([]string, error)
	MaxRecordBytes int
	// MeasureEvery is the interval between measurements, and between searches for new tables; 0 means 3 seconds.
	MeasureEvery time.Duration
}

// Manager creates, changes and describes sources. While Run runs, it also runs those whose shard this node leads. It is
// safe for concurrent use.
type Manager struct {
	config    Config
	node      supervisor.Node
	catalogue *catalogue
	tasks     *supervisor.Supervisor[bool] // the value is true

	mu  sync.Mutex
	ran map[string]*entry // the sources that have run on this node, by token; see dropAfterRuns
}

// NewManager returns a manager. Nothing runs before Run is called.
func NewManager(c Config) *Manager {
	if c.Node.Logger == nil {
		c.Node.Logger = slog.New(slog.DiscardHandler)
	}
	c.MeasureEvery = cmp.Or(c.MeasureEvery, 3*time.Second)
	return &Manager{
		config: c, node: c.Node, catalogue: &catalogue{topics: c.Topics, docs: c.Docs},
		tasks: supervisor.New[bool](c.Node), ran: map[string]*entry{},
	}
}

// locateEvery is the interval at which a node checks whether a source has moved to another shard. No document of the
// catalogue changes then.
const locateEvery = 250 * time.Millisecond

// Run runs sources and completes their deletion, until ctx ends. All runs have ended when it returns. It may be called
// once.
func (m *Manager) Run(ctx context.Context) error {
	background := supervisor.NewGroup(ctx)
	defer background.Close()
	background.Go(m.runStrays)
	defer m.tasks.Apply(ctx, nil)
	for failing := false; ctx.Err() == nil; {
		// Get the channels first, so that a change during the round is not missed.
		edited, led := m.config.Docs.DocsChanged(bus.MetaShard), m.node.LeadersChanged()
		tasks, err := m.listTasks()
		if err == nil || tasks != nil {
			m.tasks.Apply(ctx, tasks)
		}
		var again <-chan time.Time
		if err != nil || len(tasks) > 0 {
			again = m.node.Clock.After(locateEvery)
		}
		if err != nil {
			edited = nil // the channel of an unreadable catalogue may always be closed
			if !failing && ctx.Err() == nil {
				m.node.Logger.Error("sources: the catalogue could not be followed", "err", err)
			}
		}
		failing = err != nil
		select {
		case <-ctx.Done():
		case <-edited:
		case <-led:
		case <-again:
		}
	}
	return nil
}

// listTasks returns what has to run in the cluster. If an entry cannot be read, it returns the rest and an error.
func (m *Manager) listTasks() (tasks []supervisor.Task[bool], err error) {
	add := func(id string, shard, revision uint64, work func(context.Context)) {
		tasks = append(tasks, supervisor.Task[bool]{
			ID: id, Shard: shard, Revision: revision, Start: func(g *supervisor.Group) bool { return g.Go(work) },
		})
	}
	entries, err := m.catalogue.all()
	for _, e := range entries {
		if e.live() {
			shard := m.catalogue.shardOf(e)
			run := func(ctx context.Context) { m.newRunner(e, shard).run(ctx) }
			if len(e.Tables) == 0 {
				run = func(ctx context.Context) { m.runWithoutTables(ctx, e) }
			}
			add(e.Spec.Name, shard, e.revision, run)
			if e.Spec.Schemas != nil && !e.Paused {
				add(discoveryPrefix+e.Token, shard, 0, (&discoverer{Manager: m, name: e.Spec.Name, token: e.Token}).run)
			}
			continue
		}
		var revision uint64 // the task writes its errors to the entry, which must not restart it
		if e.Deletion.KeepSlot {
			revision = 1
		}
		add(entryPrefix+e.Token, bus.MetaShard, revision, func(ctx context.Context) { m.completeDeletion(ctx, e) })
	}
	deleted, failed := m.config.Docs.Docs(bus.MetaShard, deletedPrefix)
	for _, doc := range deleted {
		add(doc.Key, bus.MetaShard, doc.Version, func(ctx context.Context) { m.dropAgain(ctx, doc) })
	}
	return tasks, errors.Join(err, failed)
}

// kind returns the kind with a name, or nil if this release has none.
func (m *Manager) kind(name string) Kind {
	if i := slices.IndexFunc(m.config.Kinds, func(k Kind) bool { return k.Name() == name }); i >= 0 {
		return m.config.Kinds[i]
	}
	return nil
}

// connected returns the kind of a spec, or an error if this node lacks its connection.
func (m *Manager) connected(s *Spec) (Kind, error) {
	kind := m.kind(s.Kind)
	if kind == nil {
		return nil, fault.New(fault.Unprocessable, "unsupported", "this release has no sources of the kind %q", s.Kind)
	}
	if names := kind.Connections(); !slices.Contains(names, s.Connection) {
		near, start := suggest.DidYouMean(s.Connection, names), "; start"
		if near != "" {
			start = " Otherwise start"
		}
		return nil, fault.New(fault.NotFound, "unknown_connection", "%s has no connection %q%s every node with --%s "+
			"%[2]s=%[4]s://USER@HOST/DATABASE", m.nodeName(), s.Connection, near+start, s.Kind)
	}
	return kind, nil
}

// nodeName returns the words for this node in messages, which other nodes show too.
func (m *Manager) nodeName() string {
	if m.config.NodeName == "" {
		return "the node"
	}
	return "node " + m.config.NodeName
}

// Connection is a connection to a database in the settings of this node.
type Connection struct {
	Name string `json:"name"`
	Kind string `json:"kind"` // the member of a spec that names it
}

// Connections returns the connections of this node.
func (m *Manager) Connections() (list []Connection) {
	for _, kind := range m.config.Kinds {
		for _, name := range kind.Connections() {
			list = append(list, Connection{Name: name, Kind: kind.Name()})
		}
	}
	return list
}

// Browse lists the tables of a database. The error is NotFound "unknown_connection", or Unavailable "database_error".
func (m *Manager) Browse(ctx context.Context, connection string) ([]Offer, error) {
	for _, c := range m.Connections() {
		if c.Name == connection {
			offers, err := m.kind(c.Kind).Browse(ctx, connection)
			return offers, databaseError(connection, err)
		}
	}
	return nil, fault.New(fault.NotFound, "unknown_connection",
		"%s has no connection %q: %s lists them", m.nodeName(), fault.Clip(connection, 80), howto.ListConnections)
}

// databaseError classifies an error of a Kind, so that a client sees its text. It returns nil for nil.
func databaseError(connection string, err error) error {
	if err == nil || fault.As(err) != nil {
		return err
	}
	return fault.New(fault.Unavailable, "database_error", "connection %q: %s", connection, oneLine(err))
}
