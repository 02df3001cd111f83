package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lni/dragonboat/v4"
	"golang.org/x/sync/errgroup"

	"leat/cluster/control"
	"leat/cluster/disk"
	"leat/cluster/host"
	"leat/cluster/membership"
	"leat/cluster/transactions"
	"leat/internal/arrival"
	"leat/internal/fault"
	"leat/internal/tick"
	"leat/log"
)

// Node is a node of the cluster, with its replicas of the metadata shard and of the data shards. Clients use it through
// its Services, which are safe for concurrent use and only work while Run is running.
type Node struct {
	Services
	// Forwarding are the same services, but they forward writes to the leader of the shard.
	Forwarding Services
	Leaders    *Leaders
	Filler     *Filler
	Locks      *Locks
	Moments    *Moments
	// Freezes is only watched in a cluster. The clients of a single node cannot repeat a request elsewhere.
	Freezes *arrival.Freezes

	config   *Config
	identity *membership.Identity
	life     *lifecycle
	lock     io.Closer
	files    *log.FileCache // Config.FS, with the files of all partitions
	host     *dragonboat.NodeHost
	alone    host.NoTransport // unused in a cluster
	raftLog  *host.RaftLog
	shards   *shards
	peers    *peers
	disk     *disk.Space
	buffers  *buffers
	backups  backups

	control     *control.Controller
	comparison  *comparison
	maintenance *maintenance
}

// Services are the functions of a node for clients and queries. If another node is the leader of the shard, a write
// fails with NotLeader "not_leader", whose detail leader has the address of that node. The services in Node.Forwarding
// forward the write instead.
type Services struct {
	Topics    *Topics
	Consumers *Consumers
	Documents *Documents
	Storage   *Storage
	Admin     *Admin
	// Transactions always forwards its writes, because a transaction spans shards with different leaders.
	Transactions *transactions.Coordinator
}

// lifecycle is the state of a node between its start and its end.
type lifecycle struct {
	ready   atomic.Bool // the node has caught up and serves clients
	serving atomic.Bool // the node answers other nodes
	ending  atomic.Bool // the node transfers its leaderships to others and accepts none
	failure chan error  // the first reason why the node has to shut down
}

// isReady reports whether the node serves clients and is not shutting down.
func (l *lifecycle) isReady() bool { return l.ready.Load() && !l.ending.Load() }

// awaitFailure returns the reason for which the node has to shut down, or nil when ctx ends.
func (l *lifecycle) awaitFailure(ctx context.Context) error {
	select {
	case reason := <-l.failure:
		return reason
	case <-ctx.Done():
		return nil
	}
}

// fail makes the node shut down.
func (l *lifecycle) fail(reason error) {
	select {
	case l.failure <- reason:
	default:
	}
}

// newNode creates the parts of a node and connects them.
func newNode(config *Config, lock io.Closer) *Node {
	all := newShards()
	health := newHealth(all)
	n := &Node{
		config: config, identity: new(membership.Identity), lock: lock,
		files: log.NewFileCache(health.watchdog.Watch(config.FS), config.OpenFiles),
		life:  &lifecycle{failure: make(chan error, 1)}, shards: all,
		disk: new(disk.Space), Freezes: &arrival.Freezes{After: config.After},
	}
	n.raftLog = host.NewRaftLog(config.Dir, n.files, disk.SegmentBytes(config.FS, config.Dir), config.clustered())
	n.peers = &peers{config: config, identity: n.identity, shards: n.shards, disk: n.disk, health: health}
	n.peers.obstacles, n.shards.peers = &control.Obstacles{Logger: config.Logger}, n.peers
	n.peers.version = newClusterVersion(n.peers)
	unwritten := &backlog{shards: n.shards, raftLog: n.raftLog, disk: n.disk, now: time.Now}
	n.buffers = newBuffers(config.Memory, n.shards, n.raftLog)
	n.peers.intake = &intake{peers: n.peers, backlog: unwritten, buffers: n.buffers}
	n.control = &control.Controller{
		View: view{n}, Raft: raftGroups{n}, Obstacles: n.peers.obstacles, Logger: config.Logger,
	}
	n.Leaders = &Leaders{config: config, shards: n.shards, peers: n.peers, life: n.life, control: n.control}
	moved := make(chan struct{})
	n.Leaders.moved.Store(&moved)
	direct := &router{shards: n.shards, peers: n.peers, disk: n.disk, freezes: n.Freezes}
	forwarding := &router{shards: n.shards, peers: n.peers, disk: n.disk, freezes: n.Freezes, forwards: true}
	shared := &topicState{changes: newChangeLock()}
	n.Filler = &Filler{direct: direct}
	n.Moments = &Moments{shards: n.shards, peers: n.peers, follow: forwarding, pins: new(pinTable)}
	services := func(r *router) Services {
		documents := &Documents{router: r, shards: n.shards}
		storage := &Storage{
			config: config, shards: n.shards, documents: documents, peers: n.peers, disk: n.disk, follow: forwarding,
			pins: n.Moments.pins,
		}
		topics := &Topics{
			router: r, follow: forwarding, shards: n.shards, storage: storage, config: config, shared: shared,
		}
		return Services{
			Topics:    topics,
			Consumers: &Consumers{topics: topics, router: r, shards: n.shards, config: config},
			Documents: documents,
			Storage:   storage,
			Admin: &Admin{
				router: r, shards: n.shards, peers: n.peers, leaders: n.Leaders, documents: documents,
				raftLog: n.raftLog, filler: n.Filler, control: n.control, backups: &n.backups,
			},
		}
	}
	n.Services, n.Forwarding = services(direct), services(forwarding)
	n.Transactions = newCoordinator(n.Forwarding)
	n.Forwarding.Transactions = n.Transactions
	n.Locks = newLocks(n.Forwarding)
	n.Filler.admin = n.Forwarding.Admin
	n.comparison = &comparison{config: config, shards: n.shards, peers: n.peers, life: n.life}
	n.maintenance = &maintenance{
		config: config, shards: n.shards, disk: n.disk, peers: n.peers, topics: n.Topics, raftLog: n.raftLog,
		backlog: unwritten,
	}
	return n
}

// Run serves until ctx ends, then closes the node and returns. All goroutines of the node have ended by then.
func (n *Node) Run(ctx context.Context) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	group, ctx := errgroup.WithContext(ctx)
	tasks := []func(context.Context) error{n.start, n.maintenance.saveImages}
	for _, task := range n.tasks() {
		tasks = append(tasks, func(ctx context.Context) error { task(ctx); return nil })
	}
	if n.config.clustered() {
		n.life.serving.Store(true)
		tasks = append(tasks, n.life.awaitFailure)
	}
	for _, task := range tasks {
		group.Go(func() error { return task(ctx) })
	}
	err := n.maintenance.run(ctx)
	if !n.life.ending.Load() {
		leaving, left := context.WithTimeout(context.Background(), handOverTimeout)
		n.HandOver(leaving)
		left()
	}
	stop() // also stop the tasks after an error
	err = errors.Join(err, group.Wait())
	n.shards.scope.Close()
	n.host.Close()
	n.backups.cuts.ReleaseAll()
	return disk.Explain(n.config.FS, n.config.Dir, errors.Join(err, n.lock.Close()))
}

// tasks returns the tasks that run until ctx ends and do not fail. They do not wait until the node is ready: a node
// that is far behind can take hours to catch up.
func (n *Node) tasks() []func(context.Context) {
	c, watchdog := n.config, n.Watchdog()
	monitor := &healthMonitor{health: n.peers.health, peers: n.peers, leaders: n.Leaders, logger: c.Logger}
	tasks := []func(context.Context){
		func(ctx context.Context) { watchdog.Run(ctx, c.Logger) },
		func(ctx context.Context) { watchdog.Probe(ctx, c.FS, membership.LockFile(c.Dir), c.Logger) },
		monitor.run,
		n.maintenance.expire, n.maintenance.watchDisk, n.maintenance.tendPayloads, n.Storage.enforce, n.Storage.compact,
		n.reconcileTopics, n.Topics.dropStrays, n.checkRecords, n.endTransactions, n.watchOrphans,
	}
	for _, s := range n.shards.here() {
		tasks = append(tasks, func(ctx context.Context) { n.runShard(ctx, s.shard) })
	}
	if !n.config.clustered() {
		return tasks
	}
	return append(tasks,
		func(ctx context.Context) { n.control.Reconfigure(ctx, memberStore{n.Admin}) },
		func(ctx context.Context) { n.control.Fill(ctx, memberStore{n.Forwarding.Admin}, n.Filler) },
		func(ctx context.Context) { n.peers.version.run(ctx, n.Admin) },
		n.control.Rebalance, n.followMembers, n.Leaders.watch, n.Leaders.succeed,
		n.comparison.run, n.maintenance.removeLateSnapshots, n.Freezes.Run,
	)
}

// runShard proposes the writes and confirms the reads of a replica, until ctx ends or the node gives up the replica.
func (n *Node) runShard(ctx context.Context, s *shard) {
	ctx, stop := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { s.coalescer.Run(ctx, n.config.Depth) })
	running.Go(func() { s.reads.Run(ctx) })
	select {
	case <-ctx.Done():
	case <-s.replaced:
	}
	stop()
	running.Wait()
}

// start makes the node ready once it has caught up with the leaders of all its shards. In a cluster it does not wait
// for a data shard that has lost its majority, and catches up with that shard when it returns.
func (n *Node) start(ctx context.Context) error {
	waiting, failed := errgroup.WithContext(ctx)
	own := n.shards.here()
	for _, s := range own {
		waiting.Go(func() error { return n.awaitLeader(failed, s.shard) })
	}
	if !n.config.clustered() {
		if err := waiting.Wait(); err != nil {
			return err
		}
		return n.startAlone(ctx)
	}
	for range tick.Every(failed, leaderPoll) {
		if n.shards.meta().caughtUp.Load() && n.Forwarding.Admin.agreeOnID(failed) {
			n.peers.version.settle(failed)
			break
		}
	}
	awaited := func(s *localShard) bool {
		return !s.caughtUp.Load() && !s.store.Closed() && !n.control.LacksMajority(n.peers.list(), s.id)
	}
	for range tick.Every(failed, leaderPoll) {
		if !slices.ContainsFunc(own, awaited) && failed.Err() == nil {
			n.life.ready.Store(true)
			break
		}
	}
	return waiting.Wait()
}

// startAlone makes a single node ready. It first completes changes of topics that a crash has interrupted. In a cluster
// the leader of the metadata shard does that, see reconcileTopics.
func (n *Node) startAlone(ctx context.Context) error {
	if err := n.Topics.reconcile(ctx); err != nil && ctx.Err() == nil {
		return fmt.Errorf("finish changes of topics: %w", err)
	}
	for _, s := range n.shards.here() {
		s.reads.Open.Store(ctx.Err() == nil)
	}
	n.life.ready.Store(ctx.Err() == nil)
	return nil
}

// leaderPoll is the interval at which a starting node checks whether a shard has a leader.
const leaderPoll = 10 * time.Millisecond

// awaitLeader waits until the shard has a leader and this node has caught up with it, or has given up its replica.
func (n *Node) awaitLeader(ctx context.Context, s *shard) error {
	ticker := time.NewTicker(leaderPoll)
	defer ticker.Stop()
	for ctx.Err() == nil && !s.store.Closed() {
		if s.leader.Load().id != 0 {
			err := s.reads.Wait(ctx)
			if err == nil {
				s.caughtUp.Store(true)
				s.contents.SetLacking(false)
			}
			if err == nil || fault.KindOf(err) != fault.Unavailable {
				return err
			}
		} else if !n.config.clustered() {
			n.alone.Campaign(s.id, s.replica)
		}
		select {
		case <-ctx.Done():
		case <-ticker.C:
		}
	}
	return nil
}

// reconcileTopics completes changes of topics that were interrupted, by a crash or because their caller stopped
// waiting. It does so while this node is the leader of the metadata shard.
func (n *Node) reconcileTopics(ctx context.Context) {
	meta := n.shards.meta()
	for ctx.Err() == nil {
		lead, pause := meta.leader.Load(), n.config.CompareEvery
		var err error
		if lead.id == meta.self {
			// reconcile blocks other changes of topics, so it must not wait long for a shard that has just gone down.
			attempt, cancel := context.WithTimeout(ctx, control.ChangeTimeout)
			if err = n.Forwarding.Topics.reconcile(attempt); err != nil {
				pause = time.Second
			}
			cancel()
		}
		n.peers.obstacles.Report("complete changes of topics", 0, err)
		select {
		case <-ctx.Done():
		case <-lead.changed:
		case <-time.After(pause):
		}
	}
}

// HandOver transfers the leadership of all shards from this node to others, before the node shuts down. It returns when
// this is done, when no other node can be the leader, or when ctx ends. From the call on, the node is not ready and
// receives no leadership back. It continues to replicate, and redirects clients to the new leaders.
func (n *Node) HandOver(ctx context.Context) {
	n.life.ending.Store(true)
	n.Leaders.handOver(ctx)
}
