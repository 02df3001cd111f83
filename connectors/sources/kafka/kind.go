package kafka

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"leat/codecs/registry"
	"leat/connectors/kafkaconn"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/source"
)

// MirrorAdmin changes mirrored topics. Errors are faults.
type MirrorAdmin interface {
	// CreateMirror is idempotent.
	CreateMirror(ctx context.Context, name string, partitions int32, policy bus.Retention) error
	GrowMirror(ctx context.Context, name string, partitions int32) error
	SetMirrorRetention(ctx context.Context, name string, policy bus.Retention) error
	// SpareBytes returns how many bytes fit into a shard before a disk runs short of space. It fails if one is full.
	SpareBytes(shard uint64) (int64, error)
	// Capacity is like SpareBytes for records that are spread over all shards.
	Capacity() int64
}

// Storage evaluates retention policies.
type Storage interface {
	// Due returns the first offset that a policy keeps in a partition of a shard that this node leads.
	Due(topic string, partition int32, policy bus.Retention) (log.Offset, error)
}

// Cluster has what the sources need of their own cluster, besides source.Host.
type Cluster struct {
	Topics   MirrorAdmin
	Storage  Storage
	Registry *registry.Registry
	// Tiers reports whether the records of a new mirror move to an object store, unless it is compacted.
	Tiers func() bool
}

// NewKind returns the kind of source. connections may be nil.
func NewKind(connections *kafkaconn.Connections, cluster Cluster) source.Kind {
	return source.Kind{
		Name: "kafka", Address: "kafka://HOST:PORT", Members: []string{"topics"},
		NewSelection: func() source.Selection { return new(selection) },
		NewDriver: func(h *source.Host) source.Driver {
			return &driver{
				host: h, cluster: cluster, connections: connections,
				clients: map[string]*client{}, translators: map[mirrorID]*translator{},
			}
		},
	}
}

// driver implements source.Driver.
type driver struct {
	host        *source.Host
	cluster     Cluster
	connections *kafkaconn.Connections

	mu          sync.Mutex
	clients     map[string]*client // by connection; nil after Close
	translators map[mirrorID]*translator
}

var (
	_ source.Releaser = (*driver)(nil)
	_ source.Resumer  = (*driver)(nil)
	_ source.Sampler  = (*driver)(nil)
)

func (d *driver) Connections() []string { return d.connections.Names() }

// sharedClient returns the node's client for everything but copying. The caller must not close it.
func (d *driver) sharedClient(connection string) (_ *client, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.clients == nil {
		return nil, fault.New(fault.Unavailable, "not_ready", "the node is stopping")
	}
	c := d.clients[connection]
	if c == nil {
		if c, err = d.newClient(connection); err == nil {
			d.clients[connection] = c
		}
	}
	return c, err
}

func (d *driver) newClient(name string) (*client, error) {
	connection, err := d.connections.Get(name)
	if err != nil {
		return nil, err
	}
	kafka, err := connection.NewClient(kgo.RequestRetries(2))
	return &client{connection: connection, kafka: kafka, node: d.host.Node}, err
}

// Close closes the shared clients.
func (d *driver) Close() error {
	d.mu.Lock()
	clients := d.clients
	d.clients = nil
	d.mu.Unlock()
	for _, c := range clients {
		c.kafka.Close()
	}
	return nil
}

func (d *driver) Tasks(e *source.Entry, _ uint64) (tasks []source.Task) {
	if e.Paused {
		return nil
	}
	for _, shard := range d.host.Docs.DataShards() {
		tasks = append(tasks, source.Task{
			ID: fmt.Sprintf("%s/shard/%d", e.Spec.Name, shard), Shard: shard, Revision: e.Revision,
			Run: func(ctx context.Context) { d.newShardTask(e, shard).run(ctx) },
		})
	}
	return tasks
}

// Paused fences the writers of all shards, so that no record arrives after the call.
func (d *driver) Paused(ctx context.Context, e *source.Entry) string {
	var all sync.WaitGroup
	for _, shard := range d.host.Docs.DataShards() {
		all.Go(func() {
			// If this fails, the writer ends as soon as its node learns of the pause.
			_, _ = d.host.Docs.Transact(ctx, bus.Txn{Shard: shard, Deletes: []string{fenceKey(e)}, Frees: true})
		})
	}
	all.Wait()
	return pausedWarning(e)
}

func pausedWarning(e *source.Entry) string {
	return fmt.Sprintf("while source %q is paused, Kafka keeps deleting old records: resume it before unread ones expire",
		e.Spec.Name)
}

// Sweep forgets the schema IDs of removed topics, and deletes their positions.
func (d *driver) Sweep(ctx context.Context) (err error) {
	d.mu.Lock()
	ids := slices.Collect(maps.Keys(d.translators))
	d.mu.Unlock()
	for _, id := range ids {
		if e, err := d.host.Catalogue.Find(id.source); err == nil && id.indexIn(e) < 0 {
			d.mu.Lock()
			delete(d.translators, id)
			d.mu.Unlock()
		}
	}
	for _, shard := range d.host.Docs.DataShards() {
		if d.host.Node.Leads(shard) {
			err = errors.Join(err, deleteStrayPositions(ctx, d.host, shard))
		}
	}
	return err
}
