// Package kafka serves Kafka's protocol over the topics and groups of a node. The table in calls.go lists the calls,
// and each resource has a file with their handlers. Package recordbatch converts records, package coordinator keeps the
// members of groups, and package assignment divides partitions among them.
package kafka

import (
	"cmp"
	"context"
	"crypto/tls"
	"log/slog"
	"time"

	"leat/api/access"
	"leat/api/gate"
	"leat/codecs"
	"leat/log"
	"leat/log/bus"
)

// ServiceName is the name under which nodes announce the address of this server to each other, see bus.Member.
const ServiceName = "kafka"

// Log has the methods of a node for topics and records. Errors are faults.
type Log interface {
	bus.TopicReader
	// CreateHashedTopic fails if the topic exists with another number of partitions or hash function for keys.
	CreateHashedTopic(ctx context.Context, name string, partitions int32, hash bus.KeyHash) (bus.Topic, error)
	GrowTopic(ctx context.Context, name string, partitions int32) (bus.Topic, error)
	DeleteTopic(ctx context.Context, name string) error
	// DeleteTopicByID is like DeleteTopic, but never deletes a later topic of the same name.
	DeleteTopicByID(ctx context.Context, id uint64) error
	TopicByID(id uint64) (bus.Topic, bool)
	ListTopics() []bus.Topic
	Locate(topic string, p int32) (bus.Location, bool)
	AwaitPartition(ctx context.Context, topic string, p int32) (bus.Partition, error)
	// LatestPartition is like AwaitPartition, but includes everything that any node acknowledged before the call.
	LatestPartition(ctx context.Context, topic string, p int32) (bus.Partition, error)
	Append(ctx context.Context, a bus.Append) (bus.Appended, error)
	// Distant reports whether the other nodes are so far away that even small appends should overlap.
	Distant() bool
	// KeepsPacked reports whether a batch for a partition may be appended as bus.Append.Packed.
	KeepsPacked(topic string, p int32) bool
	// ReadReady is like Read or ReadUncommitted, but does not wait for the object store. With packed, such batches stay
	// as they were appended. The channel of Downloads is closed when it may have more records.
	ReadReady(topic string, p int32, from log.Offset, maxBytes int, buf []byte, committed, packed bool) (log.Frames, error)
	Downloads() <-chan struct{}
	OffsetAtTimestamp(ctx context.Context, topic string, p int32, ms int64) (log.Timestamped, error)
	// The reads above see committed records only. These three also see those of open and aborted transactions.
	ReadUncommitted(topic string, p int32, from log.Offset, maxBytes int, buf []byte, packed bool) (log.Frames, error)
	UncommittedAtTimestamp(ctx context.Context, topic string, p int32, ms int64) (log.Timestamped, error)
	WaitUncommitted(topic string, p int32, after log.Offset) (<-chan struct{}, error)
	Producers(ctx context.Context, topic string, p int32) ([]bus.ProducerState, error)
	DeleteBefore(ctx context.Context, topic string, partition int32, before log.Offset) (records, freed int64, err error)
}

// Settings has the methods of a node for the settings of topics.
type Settings interface {
	// CreateTopicWith creates a topic together with its settings. It fails if the topic exists.
	CreateTopicWith(
		ctx context.Context, name string, partitions int32, hash bus.KeyHash, settings bus.TopicSettings,
	) (bus.Topic, error)
	// Settings returns the settings that a topic has itself, or for "*" those that all topics inherit.
	Settings(topic string) (bus.TopicSettings, error)
	// NamedSettings returns a part of Settings, fast enough for every batch of a producer.
	NamedSettings(topic string) (bus.NamedSettings, error)
	// ChangeSettings calls change with the current settings, and again if they are changed concurrently.
	ChangeSettings(ctx context.Context, topic string, partition int32, change func(*bus.TopicSettings) error) error
	// CheckCompaction returns the error with which ChangeSettings would refuse to compact a topic, or nil.
	CheckCompaction(ctx context.Context, topic string) error
}

// Leaders has what a node knows about the leadership of shards.
type Leaders interface {
	// Leads reports whether this node is the leader of a shard.
	Leads(shard uint64) bool
	// TermBegan returns when this node learned of the present leader and term of a shard.
	TermBegan(shard uint64) time.Time
}

// Cluster has the shards and members of a node.
type Cluster interface {
	Leaders
	ID() uint64
	// PublicID returns the ID of the cluster. ok is false while a starting node does not know it yet.
	PublicID() (id string, ok bool)
	Shards() []bus.Shard
	Members() []bus.Member // none for a lone node
	// Lone reports whether this node runs without a cluster.
	Lone() bool
	// ShardLeader returns the leader of a shard, 0 if there is none, and its raft term.
	ShardLeader(shard uint64) (leader, term uint64)
	// Serving returns whether this node can serve a shard. It never blocks.
	Serving(shard uint64) bus.Serving
	// ServingChanged returns a channel that is closed when Serving changes for any shard.
	ServingChanged() <-chan struct{}
	// Settle is like Confirm, but returns at once while the shard has no leader.
	Settle(ctx context.Context, shard uint64)
	// Confirm returns once everything acknowledged before it, by any node, can be read here.
	Confirm(ctx context.Context, shard uint64) error
}

// Node is a cluster node as the handlers see it. Its writes are forwarded to the leader, and it reads packed batches
// with the Unpacker of package recordbatch.
type Node interface {
	Log
	Settings
	Offsets
	Transactions
	Cluster
}

// Dependents returns the error of loss.Check if a change of a topic would break something. Kafka's protocol has no way
// to consent to that. The error names only what the grants cover.
type Dependents interface {
	CheckTopicDeletion(ctx context.Context, grants access.Grants, topic string) error
	CheckTopicGrowth(ctx context.Context, grants access.Grants, topic string) error
}

// DefaultConsumerSession is the default of Limits.ConsumerSession, as in Kafka.
const DefaultConsumerSession = 45 * time.Second

// Limits bound the resources that clients can use. A zero field means its default.
type Limits struct {
	RequestBytes      int           // of one request, 16 MiB and 64 KiB
	RecordBytes       int           // key, headers and value of one record, 1 MiB
	AnswerBytes       int           // of the records in one answer, 16 MiB
	Partitions        int           // of a topic, 256
	DefaultPartitions int           // of a topic that is created without a number, 8
	ReadTimeout       time.Duration // for a request to arrive, 30 s
	WriteTimeout      time.Duration // for the client to read an answer, 30 s
	IdleTimeout       time.Duration // between requests of a connection, 10 min, as in Kafka
	CallTimeout       time.Duration // of a call without a timeout of its own, 30 s
	Drain             time.Duration // for requests in progress at shutdown, 2 s
	ConsumerSession   time.Duration // how long a member of a group with the consumer protocol may be silent, 45 s
}

func (l Limits) withDefaults() Limits {
	l.RequestBytes = cmp.Or(l.RequestBytes, 16<<20+64<<10)
	l.RecordBytes = cmp.Or(l.RecordBytes, 1<<20)
	l.AnswerBytes = cmp.Or(l.AnswerBytes, 16<<20)
	l.Partitions = cmp.Or(l.Partitions, 256)
	l.DefaultPartitions = cmp.Or(l.DefaultPartitions, min(8, l.Partitions))
	l.ReadTimeout = cmp.Or(l.ReadTimeout, 30*time.Second)
	l.WriteTimeout = cmp.Or(l.WriteTimeout, 30*time.Second)
	l.IdleTimeout = cmp.Or(l.IdleTimeout, 10*time.Minute)
	l.CallTimeout = cmp.Or(l.CallTimeout, 30*time.Second)
	l.Drain = cmp.Or(l.Drain, 2*time.Second)
	l.ConsumerSession = cmp.Or(l.ConsumerSession, DefaultConsumerSession)
	return l
}

// Config has the parts of a Server.
type Config struct {
	Node       Node
	Gate       *gate.Gate  // has the tokens and the budgets; if there are no tokens, clients do not log in
	TLS        *tls.Config // nil = connections are not encrypted
	Address    string      // HOST:PORT that clients are told
	Limits     Limits
	Dependents Dependents       // nil = topics have none
	Enforcers  codecs.Enforcers // nil = no topic enforces a schema
	Seed       access.SeedSource
	AutoCreate bool             // asking for a topic that does not exist creates it, if the client allows it
	HasStore   bool             // the node has an object store for old records
	Clock      func() time.Time // the node's time; nil = time.Now
	Logger     *slog.Logger
}

func (c Config) withDefaults() Config {
	c.Limits = c.Limits.withDefaults()
	if c.Clock == nil {
		c.Clock = time.Now
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	return c
}
