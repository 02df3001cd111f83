package cluster

import (
	"log/slog"
	"net"
	"os"
	"time"

	sm "github.com/lni/dragonboat/v4/statemachine"

	"leat/cluster/fsm"
	"leat/cluster/membership"
	"leat/cluster/peer"
	"leat/internal/fault"
	"leat/internal/feature"
	"leat/internal/memory"
	"leat/internal/objectstore"
	"leat/log"
)

// Config has the settings of a node. A zero field means its default; only Dir is required.
type Config struct {
	// Dir is the data directory. It is locked while the node runs.
	Dir string
	// FS is the file system that contains Dir.
	FS log.FS
	// Memory is the budget of the node; nil = no limit.
	Memory *memory.Budget
	// Unpacker decodes packed batches, which are stored as their producer sent them, into records for readers. If any
	// node of a cluster has an Unpacker, all need one.
	Unpacker *log.Unpacker
	// NodeID is the name of this node among Members.
	NodeID string
	// Members are all nodes of the cluster, including this one. With fewer than two, the node runs alone, and NodeID,
	// URL and RaftListener are ignored.
	Members []membership.Node
	// Invitation makes a node with a new data directory join a running cluster. Once a data directory belongs to a
	// cluster, it stores the member list, and Members only provides the addresses of the nodes.
	Invitation *membership.Invitation
	// Restore is the backup file from which a new data directory is created, "" for none. All initial members of a
	// cluster need the same file.
	Restore string
	// Getenv configures S3. It is needed if Restore begins with s3://.
	Getenv func(string) string
	// TierStore is the object store to which old records move; nil = they stay on the disks. TierKeep is how long an
	// object stays there after its records have been deleted, eight days by default.
	TierStore *objectstore.Store
	TierKeep  time.Duration
	// URL is the address at which clients reach this node.
	URL string
	// Services maps the names of this node's other services to their addresses, as HOST:PORT. The node reports them to
	// the other nodes.
	Services map[string]string
	// RaftListener accepts the connections of the other nodes. Open takes ownership of it.
	RaftListener net.Listener
	// Dialer connects to the other nodes.
	Dialer peer.Dialer
	// Credentials secure the connections between the nodes; nil = the connections are not secured.
	Credentials *peer.Credentials
	// DataShards is the number of raft groups over which topics are distributed. The default is 1 for a single node; in
	// a cluster, it is the number of members with the highest priority, so that each of them is the leader of one. More
	// shards do not make a single node faster, because they split its group commit. The value is only used at the first
	// start of a data directory, and has to be the same on all nodes.
	DataShards int
	// Depth is the maximum number of large proposals of a shard in flight. The default is 4 for a single node and 2 in
	// a cluster. If the nodes are far apart, further proposals of up to 1 MiB in total may be in flight as well.
	Depth int
	// RaftLogBytes is the number of bytes after which the raft log is compacted. The default is 16 MiB for a single
	// node and 192 MiB in a cluster. Entries that other nodes are still fetching are kept while there is disk space. A
	// start has to read the entries after the last compaction again.
	RaftLogBytes int64
	// CatchUpBytes limits the size of the raft entries that each shard retains for an absent member, so that the member
	// can catch up without a snapshot. With 0, no entries are retained for it.
	CatchUpBytes int64
	// RaftLogFiles limits the open segment files of the raft log, 64 by default. Above the limit, no entries are
	// retained for an absent member.
	RaftLogFiles int
	// CopyRate is the rate in bytes per second at which snapshots and images are written, and at which data moves to a new
	// shard. The default is DefaultCopyRate.
	CopyRate int64
	// MaxPartitions is the maximum number of partitions of all topics together, 20,000 by default. A partition uses
	// about 4 KiB of memory.
	MaxPartitions int
	// OpenFiles is the maximum number of file descriptors for all partitions together, 4096 by default. A partition
	// with records uses two. Beyond the limit, files are closed and reopened when they are needed.
	OpenFiles int
	// MaxGroups is the maximum number of committed group offsets in a shard, a million by default. Each uses about 150
	// bytes of memory plus the group's name.
	MaxGroups int
	// CheckpointEvery is how often the node makes its state durable in the background, 2 s by default. It limits how
	// many entries have to be applied again at a start; it does not affect durability. A shard that has applied 64 MiB
	// gets a checkpoint earlier. While many partitions change, the interval is up to five times as long instead.
	CheckpointEvery time.Duration
	// CompareEvery is the interval at which the leader of a shard proposes a comparison of the replicas, and at which the
	// leader of the metadata shard compares the topics with the stored partitions. It is 30 s by default.
	CompareEvery time.Duration
	// Replicas is the number of replicas of each data shard. The cluster uses the highest value of any member, and at
	// least 3.
	Replicas int
	// ReplaceAfter is how long a member can be unreachable before others take over its shards; 0 = never.
	ReplaceAfter time.Duration
	// Clock is the wall clock, and Uptime a clock that cannot be set and includes sleep. Package logtime derives log time
	// from them. They default to time.Now and to the monotonic reading of Clock.
	Clock  func() time.Time
	Uptime func() time.Duration
	// After replaces time.After, the default, for the timer that detects when the process was suspended. The node
	// concludes that it was suspended if this timer fires late.
	After func(time.Duration) <-chan time.Time
	// Logger receives the node's messages and dragonboat's errors. dragonboat's other messages are logged at the debug
	// level.
	Logger *slog.Logger
	// Abort ends the process if raft cannot write to the disk: it can then neither continue nor shut down cleanly.
	// Abort must not return. If a process runs several nodes, the Abort of the first one is used. If nil, the process
	// panics.
	Abort func(error)
	// OnReplica is called with the directory and the state machine of each replica that the node opens. It may be nil.
	OnReplica func(shard, replica uint64, dir string, m *fsm.Machine)

	// supported overrides feature.Latest in tests, as the highest cluster version that the node supports.
	supported feature.Version
	// intercept is for tests: it wraps the state machine of a shard.
	intercept func(shard uint64, m sm.IOnDiskStateMachine) sm.IOnDiskStateMachine
}

// DefaultCopyRate is the default of Config.CopyRate. At a much higher rate, normal writes on a small machine would have
// to wait for the processors and the disk.
const DefaultCopyRate = 16 << 20

const (
	firstDataShard = membership.FirstDataShard
	// queueBytes is the maximum size of the messages that wait to be sent to a node, and of those received from it.
	queueBytes = 256 << 20
)

// settings returns the settings that determine the node's identity.
func (c *Config) settings() *membership.Settings {
	return &membership.Settings{
		Dir: c.Dir, FS: c.FS, NodeID: c.NodeID, Nodes: c.Members, Invitation: c.Invitation, DataShards: c.DataShards,
	}
}

// clustered reports whether there are other nodes.
func (c *Config) clustered() bool { return c.settings().Clustered() }

// files returns FS or its default.
func (c *Config) files() log.FS {
	if c.FS == nil {
		return log.OS()
	}
	return c.FS
}

func (c Config) withDefaults() Config {
	depth, raftLog := 4, int64(16<<20)
	if c.clustered() {
		depth, raftLog = 2, 192<<20
	}
	c.FS = c.files()
	if c.Dialer == nil {
		c.Dialer = new(net.Dialer)
	}
	if c.Clock == nil {
		c.Clock = time.Now
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	c.DataShards = min(orDefault(c.DataShards, max(1, membership.WithTopPriority(c.Members))), membership.MaxDataShards)
	c.Depth = orDefault(c.Depth, depth)
	c.RaftLogBytes = orDefault(c.RaftLogBytes, raftLog)
	c.RaftLogFiles = orDefault(c.RaftLogFiles, 64)
	c.CopyRate = orDefault(c.CopyRate, DefaultCopyRate)
	c.MaxPartitions = orDefault(c.MaxPartitions, 20_000)
	c.OpenFiles = orDefault(c.OpenFiles, 4096)
	c.MaxGroups = orDefault(c.MaxGroups, 1_000_000)
	c.CheckpointEvery = orDefault(c.CheckpointEvery, 2*time.Second)
	c.TierKeep = orDefault(c.TierKeep, 8*24*time.Hour)
	c.CompareEvery = orDefault(c.CompareEvery, 30*time.Second)
	return c
}

// orDefault returns v, or def if v is not positive.
func orDefault[T ~int | ~int64](v, def T) T {
	if v <= 0 {
		return def
	}
	return v
}

// checkForeignSettings returns an error if the working directory has configuration files of dragonboat. Dragonboat
// would read them at program start, and some settings change the on-disk format.
func checkForeignSettings() error {
	for _, name := range []string{"dragonboat-hard-settings.json", "dragonboat-soft-settings.json"} {
		if _, err := os.Stat(name); err == nil {
			return fault.New(fault.Invalid, "foreign_settings",
				"%s in the working directory would change the raft library's settings; start leat elsewhere", name)
		}
	}
	return nil
}
