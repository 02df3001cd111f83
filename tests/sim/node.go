package sim

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"leat/api/node"
	"leat/cluster/membership"
	"leat/cmd/server"
	"leat/internal/simnet"
	"leat/log/crashfs"
)

// The ports of each node.
const (
	HTTPPort  = 1109
	KafkaPort = 9092
	SQLPort   = 5432
	RaftPort  = 7000
)

const (
	// exitLimit is how long the goroutines of a node may take to end.
	exitLimit = time.Minute
)

// Node is a machine that runs "leat serve".
type Node struct {
	ID, IP string
	// Settings and Env apply from the next Start.
	Settings server.Settings
	Env      map[string]string
	Clock    *Clock
	// Objects is Cluster.Objects, unless a test gives the node another store. It applies from the next Start.
	// With nil, --tier-to names a real folder.
	Objects *ObjectStore
	// Disk is replaced by Kill, CutPower and Remount.
	Disk *Disk
	// Sidecar runs on the machine beside each process of the node, and has to return when ctx ends. It may be nil.
	Sidecar func(ctx context.Context, host *simnet.Host)

	cluster *Cluster
	process *process // nil if the node is down

	invitation *membership.Invitation // with which it joins; nil for a founder
	mayExit    atomic.Bool
	damaged    atomic.Bool // see AllowDamage
	crashAt    Moment      // see AimCrash
	received   atomic.Int64
}

// process is one run of a node.
type process struct {
	host    *simnet.Host
	cancel  context.CancelFunc
	logger  *slog.Logger
	ended   chan struct{}
	err     error // valid once ended is closed
	mayEnd  atomic.Bool
	crashed atomic.Bool

	node     *Node
	disk     *Disk
	dataDir  string
	aims     aims
	promises promises
	replicas replicas
	helpers  sync.WaitGroup // goroutines of the simulation that end with the process
}

// isChecked reports whether the disk of the process has to be intact, and still counts.
func (p *process) isChecked() bool { return !p.crashed.Load() && !p.node.damaged.Load() }

func newNode(c *Cluster, number int) *Node {
	n := &Node{
		ID: fmt.Sprint("n", number), IP: fmt.Sprintf("127.0.%d.%d", c.subnet, number), cluster: c,
		Clock: new(Clock), Disk: c.newDisk(crashfs.New(c.Rand.Uint64())), Objects: c.Objects,
	}
	n.Settings = server.Settings{
		Host: n.IP, Port: HTTPPort, SQLPort: SQLPort, Kafka: server.Kafka{Port: KafkaPort}, DataDir: "/data",
		StateBytes: 256 << 20, CommitRate: 400, AutoCreate: true, Limits: node.Limits{}.WithDefaults(),
		Replication: server.Replication{NodeID: n.ID, CatchUpBytes: 32 << 30, CompareEvery: "5s"},
	}
	return n
}

// Address returns the address of one of the node's ports.
func (n *Node) Address(port int) string { return net.JoinHostPort(n.IP, strconv.Itoa(port)) }

// URL returns the URL of the node's HTTP interface.
func (n *Node) URL() string { return "http://" + n.Address(HTTPPort) }

func (n *Node) String() string { return n.ID }

// Logger returns the logger of the node's current process. The node has to be running.
func (n *Node) Logger() *slog.Logger { return n.process.logger }

// ReceivedBytes returns how many bytes the other nodes have sent to this one.
func (n *Node) ReceivedBytes() int64 { return n.received.Load() }

// Running reports whether the node has been started, and not been ended since.
func (n *Node) Running() bool { return n.process != nil }

// Start starts the node, and does not wait until it is ready. The simulation fails if the node ends by itself.
func (n *Node) Start() {
	n.cluster.Logf("%s starts", n)
	ctx, cancel := context.WithCancel(context.Background())
	p := &process{host: n.cluster.Net.Boot(n.IP), cancel: cancel, ended: make(chan struct{})}
	p.logger = newLogger(&p.crashed).With("at", n.ID)
	settings := n.Settings
	settings.Machine = server.Machine{Network: p.host, FS: n.Disk, Clock: n.Clock}
	settings.Machine.Process, settings.Machine.Databases = resources{}, n.Settings.Machine.Databases
	settings.Machine.OnReplica = p.onReplica
	if n.Objects != nil {
		settings.Machine.Objects = n.Objects.clientOf(p)
	}
	n.process = p
	n.watch(ctx, p, settings)
	if sidecar := n.Sidecar; sidecar != nil {
		p.helpers.Go(func() { sidecar(ctx, p.host) })
	}
	go func() {
		defer close(p.ended)
		defer p.helpers.Wait()
		defer cancel()
		p.err = n.serve(ctx, settings, p.logger)
		switch {
		case p.mayEnd.Load():
		case n.mayExit.Load():
			n.cluster.Logf("%s exits: %v", n, p.err)
			p.host.Kill()
		default:
			n.cluster.Fatalf("%s has ended by itself: %v", n, p.err)
		}
	}()
}

// watch lets a new process report its moments, and starts the checks of its disk.
func (n *Node) watch(ctx context.Context, p *process, settings server.Settings) {
	p.node, p.disk, p.dataDir = n, n.Disk, settings.DataDir
	p.promises.process = p
	p.host.Tap(p.tap)
	p.disk.user.Store(p)
	if settings.Tiering.To != "" && n.Objects != nil {
		p.helpers.Go(func() { p.watchListed(ctx) })
	}
	if pause := n.cluster.auditPause; pause > 0 {
		a := &auditor{process: p, rand: rand.New(rand.NewPCG(n.cluster.Rand.Uint64(), 0))}
		p.helpers.Go(func() { a.run(ctx, pause) })
	}
}

// AllowDamage ends the checks of the node's disk, until it gets an empty one. Call it before damaging a file.
func (n *Node) AllowDamage() { n.damaged.Store(true) }

// AllowExit sets whether the node may end by itself, see Exited.
func (n *Node) AllowExit(allowed bool) { n.mayExit.Store(allowed) }

// Exited reports whether a started node has ended by itself, and why. It counts as Running until the next Start.
func (n *Node) Exited() (exited bool, reason error) {
	p := n.process
	select {
	case <-p.ended:
		return true, p.err
	default:
		return false, nil
	}
}

func (n *Node) serve(ctx context.Context, settings server.Settings, logger *slog.Logger) error {
	getenv := func(name string) string { return n.Env[name] }
	ask := func(context.Context, string) (*membership.Invitation, error) { return n.invitation, nil }
	if err := settings.FindMembership(ctx, getenv, ask); err != nil {
		return err
	}
	if _, err := settings.Check(getenv); err != nil {
		return err
	}
	listener, err := server.Listen(settings)
	if err != nil {
		return err
	}
	running, err := server.Open(ctx, settings, listener, logger, nil)
	if err != nil {
		return err
	}
	return running.Run(ctx, func() error { return nil })
}

// Stop shuts the node down, as SIGTERM does.
func (n *Node) Stop() {
	n.cluster.Logf("%s shuts down", n)
	p := n.process
	n.cluster.Must(n.end(p))
	p.host.Kill()
	n.process = nil
}

// Freeze stops the node as SIGSTOP does, until thaw is called. It reads and sends nothing, its raft log stands still,
// and it notices the pause afterwards. Unlike in a stopped process, timers that do not use its Clock keep firing.
func (n *Node) Freeze() (thaw func()) {
	n.cluster.Logf("%s freezes", n)
	host, disk := n.process.host, n.Disk
	host.Freeze(true)
	disk.hanging.shut()
	n.Clock.frozen.shut()
	return func() {
		n.Clock.frozen.open()
		disk.hanging.open()
		host.Freeze(false)
	}
}

// end ends the goroutines of a process.
func (n *Node) end(p *process) error {
	p.mayEnd.Store(true)
	p.cancel()
	n.Disk.hanging.open()
	n.Clock.frozen.open()
	select {
	case <-p.ended:
	case <-time.After(exitLimit):
		n.cluster.Fatalf("%s has not ended after %s", n, exitLimit)
	}
	return p.err
}

// Kill ends nodes as SIGKILL does. Their unsynced writes remain in the page cache.
func Kill(nodes ...*Node) {
	crash(nodes, "killed", (*simnet.Host).Kill, (*crashfs.Disk).Clone)
}

// CutPower turns the machines of nodes off. They lose some or all of their unsynced writes.
func CutPower(nodes ...*Node) {
	crash(nodes, "powered off", (*simnet.Host).PowerOff, (*crashfs.Disk).Crash)
}

// Remount ends nodes whose volumes fail and are mounted again. Their machines keep running, so this looks like Kill,
// but each file loses a different part of its unsynced writes.
func Remount(nodes ...*Node) {
	crash(nodes, "remounted", (*simnet.Host).Kill, (*crashfs.Disk).Remount)
}

// AimCrash makes the next Kill, CutPower or Remount that names this node first wait for a moment, as At does.
func (n *Node) AimCrash(m Moment) { n.crashAt = m }

// interrupt calls f at the moment of the node's next crash.
func (n *Node) interrupt(f func()) {
	m := n.crashAt
	n.crashAt = ""
	if m != "" {
		n.At(m, f)
		return
	}
	n.Disk.interrupt(1+n.cluster.Rand.Int64N(n.cluster.CrashWithin), f)
}

// crash ends nodes together, by default just before one of the next operations on the disk of the first one. Goroutines
// cannot be killed, so they shut down with a host and a disk that nobody else sees any longer.
func crash(nodes []*Node, how string, disconnect func(*simnet.Host), remains func(*crashfs.Disk) *crashfs.Disk) {
	c := nodes[0].cluster
	left := make([]*crashfs.Disk, len(nodes))
	nodes[0].interrupt(func() {
		for _, n := range nodes {
			n.process.mayEnd.Store(true)
			n.process.crashed.Store(true)
			disconnect(n.process.host)
		}
		for i, n := range nodes {
			left[i] = remains(n.Disk.Disk)
		}
	})
	c.Logf("%s %s", nodes, how)
	for i, n := range nodes {
		_ = n.end(n.process)
		n.Disk.Discard() // what remains of the process still refers to it
		n.process, n.Disk = nil, c.newDisk(left[i])
	}
}
