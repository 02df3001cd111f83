package source

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"time"

	"leat/internal/fault"
	"leat/internal/howto"
	"leat/internal/memory"
	"leat/internal/taskgroup"
	"leat/log"
	"leat/log/bus"
	"leat/queries/node/localstore"
	"leat/queries/node/supervisor"
)

// TopicOwner adds to bus.Topics the calls that find, create and delete the topics of sources.
type TopicOwner interface {
	bus.Topics
	ListTopics() []bus.Topic
	// Locate says where a partition is, without asking another node.
	Locate(topic string, partition int32) (bus.Location, bool)
	// CreateOwned creates a topic unless the source has it: in the shard of its other topics, or else in this one.
	CreateOwned(ctx context.Context, name string, shard uint64) (bus.Topic, error)
	// DeleteOwned deletes a topic of a source, if it exists.
	DeleteOwned(ctx context.Context, name string) error
}

// ShardedStore adds to bus.Documents the calls that place a new source in a shard.
type ShardedStore interface {
	bus.Documents
	NewShard(name string) uint64
	DataShards() []uint64
}

// Config has what a Manager needs. Topics, Docs, Node.Clock and Stores are required.
type Config struct {
	Node     supervisor.Node
	NodeName string // "" if the node runs alone
	Topics   TopicOwner
	Docs     ShardedStore
	Stores   localstore.Folder
	Memory   *memory.Pool // counts the buffers of the sources
	Kinds    []Kind
	// Readers returns the names of the queries that read one of the topics, sorted. It may be nil.
	Readers func(topics []string) ([]string, error)
	// CheckDeletion returns the error of loss.Check if deleting the topics would break something. It may be nil.
	CheckDeletion func(ctx context.Context, topics ...string) error
	// Unread returns the running query that is furthest behind in each partition of the topics that has one. The map is
	// never nil. Only sources with mirrored topics need it.
	Unread         func(topics []string) map[bus.TopicPartition]Unread
	MaxRecordBytes int
	// MeasureEvery is the interval between measurements, and between searches for new tables; 0 means 3 seconds.
	MeasureEvery time.Duration
}

// Unread says that a query has yet to read a partition from an offset on.
type Unread struct {
	Query string
	From  log.Offset
}

// Manager creates, changes and describes sources. While Run runs, it also runs those whose shard this node leads. It is
// safe for concurrent use.
type Manager struct{ *Host }

// NewManager returns a manager. Nothing runs before Run is called.
func NewManager(c Config) *Manager {
	if c.Node.Logger == nil {
		c.Node.Logger = slog.New(slog.DiscardHandler)
	}
	c.MeasureEvery = cmp.Or(c.MeasureEvery, 3*time.Second)
	h := &Host{
		Config: c, Catalogue: &Catalogue{topics: c.Topics, docs: c.Docs, kinds: c.Kinds}, drivers: map[string]Driver{},
		tasks: supervisor.New[bool](c.Node), ran: map[string]*Entry{},
	}
	for _, kind := range c.Kinds {
		h.drivers[kind.Name] = kind.NewDriver(h)
	}
	return &Manager{h}
}

// locateEvery is the interval at which a node checks whether a source has moved to another shard. No document of the
// catalogue changes then.
const locateEvery = 250 * time.Millisecond

// Run runs sources and completes their deletion, until ctx ends. All runs have ended when it returns. It may be called
// once.
func (m *Manager) Run(ctx context.Context) error {
	defer m.closeDrivers()
	background := taskgroup.New(ctx)
	defer background.Close()
	background.Go(m.runStrays)
	defer m.tasks.Apply(ctx, nil)
	for failing := false; ctx.Err() == nil; {
		// Get the channels first, so that a change during the round is not missed.
		edited, led := m.Docs.DocsChanged(bus.MetaShard), m.Node.LeadersChanged()
		tasks, err := m.listTasks()
		if err == nil || tasks != nil {
			m.tasks.Apply(ctx, tasks)
		}
		var again <-chan time.Time
		if err != nil || len(tasks) > 0 {
			again = m.Node.Clock.After(locateEvery)
		}
		if err != nil {
			edited = nil // the channel of an unreadable catalogue may always be closed
			if !failing && ctx.Err() == nil {
				m.Node.Logger.Error("sources: the catalogue could not be followed", "err", err)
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

func (m *Manager) closeDrivers() {
	for _, driver := range m.drivers {
		if closer, ok := driver.(io.Closer); ok {
			_ = closer.Close() // the node is stopping
		}
	}
}

// listTasks returns what has to run in the cluster. If an entry cannot be read, it returns the rest and an error.
func (m *Manager) listTasks() (tasks []supervisor.Task[bool], err error) {
	add := func(id string, shard, revision uint64, work func(context.Context)) {
		tasks = append(tasks, supervisor.Task[bool]{
			ID: id, Shard: shard, Revision: revision, Start: func(g *supervisor.Group) bool { return g.Go(work) },
		})
	}
	entries, err := m.Catalogue.all()
	for _, e := range entries {
		if e.Live() {
			shard := m.Catalogue.ShardOf(e)
			if len(e.Tables) > 0 {
				add(e.Spec.Name, shard, e.Revision, func(ctx context.Context) { m.newRunner(e, shard).run(ctx) })
			}
			if driver := m.drivers[e.Spec.Kind]; driver != nil {
				for _, t := range driver.Tasks(e, shard) {
					add(t.ID, t.Shard, t.Revision, t.Run)
				}
			}
			continue
		}
		var revision uint64 // the task writes its errors to the entry, which must not restart it
		if e.Deletion.Abandon {
			revision = 1
		}
		add(entryPrefix+e.Token, bus.MetaShard, revision, func(ctx context.Context) { m.completeDeletion(ctx, e) })
	}
	deleted, failed := m.Docs.Docs(bus.MetaShard, deletedPrefix)
	for _, doc := range deleted {
		add(doc.Key, bus.MetaShard, doc.Version, func(ctx context.Context) { m.dropAgain(ctx, doc) })
	}
	return tasks, errors.Join(err, failed)
}

// Connection is a connection to another system in the settings of this node.
type Connection struct {
	Name string `json:"name"`
	Kind string `json:"kind"` // the member of a spec that names it
}

// Connections returns the connections of this node.
func (m *Manager) Connections() (list []Connection) {
	for _, kind := range m.Kinds {
		for _, name := range m.drivers[kind.Name].Connections() {
			list = append(list, Connection{Name: name, Kind: kind.Name})
		}
	}
	return list
}

// Browse lists the tables or topics of a connection. If kind is "", the first kind with that connection is used.
// The error is NotFound "unknown_connection", or Unavailable "database_error".
func (m *Manager) Browse(ctx context.Context, kind, connection string) ([]Offer, error) {
	for _, c := range m.Connections() {
		if c.Name == connection && (kind == "" || kind == c.Kind) {
			offers, err := m.drivers[c.Kind].Browse(ctx, connection)
			return offers, ConnectionError(connection, err)
		}
	}
	return nil, fault.New(fault.NotFound, "unknown_connection",
		"%s has no connection %q: %s lists them", m.nodeName(), fault.Clip(connection, 80), howto.ListConnections)
}

// ConnectionError classifies an error of another system, so that a client sees its text. It returns nil for nil.
func ConnectionError(connection string, err error) error {
	if err == nil || fault.As(err) != nil {
		return err
	}
	return fault.New(fault.Unavailable, "database_error", "connection %q: %s", connection, OneLine(err))
}
