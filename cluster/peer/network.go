// Package peer connects the nodes of a cluster over TCP. It carries raft's messages, snapshots and
// calls between nodes, and refuses nodes that are not members or have lost their data directory.
package peer

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	dbconfig "github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"
	"golang.org/x/sync/singleflight"

	"leat/internal/fault"
	"leat/internal/feature"
	"leat/internal/tick"
)

// Members knows the nodes of the cluster. It is safe for concurrent use.
type Members interface {
	// Address is host:port of the raft port of a member; ok is false if there is no such member.
	Address(node string) (address string, ok bool)
	// Greet decides whether a node may connect, and records the address and the data directory of a
	// member. With probe it records nothing. Errors are faults: Forbidden "not_a_member", Conflict
	// "identity_lost".
	Greet(h Hello, probe bool) error
	// Refused is called when another node has refused this one.
	Refused(by string, refusal *fault.Error)
}

// Dialer opens TCP connections, like a net.Dialer.
type Dialer interface {
	DialContext(ctx context.Context, network, address string) (net.Conn, error)
}

// Network has the connections of a node. It is dragonboat's transport factory and transport: dragonboat
// starts and closes it. Before that, other nodes can only send probes, and are not recorded: this node
// may not have its final identity yet.
type Network struct {
	// Ended gets the name of each node whose process is seen to have ended, which needs an answer of its machine. The
	// owner of the Network has to receive from it.
	Ended chan string

	self       Hello
	shards     uint64 // their numbers are 1 to this
	members    Members
	listener   net.Listener
	dialer     Dialer
	guard      guard
	logger     *slog.Logger
	complaints complaints
	intake     Intake                     // nil = everything is accepted
	screen     Screen                     // nil = all messages pass
	dropped    func(shard, client uint64) // see OnDroppedProposal
	versions   atomic.Pointer[Versions]   // see UseVersions
	abstains   atomic.Bool                // see Abstain

	messages raftio.MessageHandler
	chunks   raftio.ChunkHandler
	started  chan struct{} // closed once dragonboat accepts messages and chunks

	life     context.Context
	end      context.CancelFunc
	tasks    sync.WaitGroup
	mu       sync.Mutex
	open     map[net.Conn]*Hello // of the other side, nil until it has arrived
	closed   bool
	calls    map[callsTo]*caller
	dialling singleflight.Group // new connections for calls
	places   map[uint64]*place  // by shard
	flows    sync.Map           // raftio.NodeInfo → *flow

	campaigns  campaigns
	heard      lastMessages
	deployment uint64 // number that dragonboat expects in messages
}

var (
	_ dbconfig.TransportFactory = (*Network)(nil)
	_ raftio.ITransport         = (*Network)(nil)
)

// New makes a network, which owns the listener and accepts connections at once. The shards of the cluster have
// the numbers 1 to shards. Other nodes can call the exported methods of service, as net/rpc defines them.
// With credentials, connections use TLS 1.3, and both sides verify that the other one is the member that it
// claims to be. Close ends it.
func New(self Hello, shards uint64, members Members, listener net.Listener, dialer Dialer, service any,
	credentials *Credentials, logger *slog.Logger) (*Network, error) {
	self.Version = helloVersion
	self.Supports = cmp.Or(self.Supports, feature.Latest)
	n := &Network{
		self: self, shards: shards, members: members, listener: listener, dialer: dialer, logger: logger,
		guard: guard{members, credentials}, complaints: complaints{logger: logger},
		started: make(chan struct{}), heard: lastMessages{since: time.Now()},
		open: make(map[net.Conn]*Hello), calls: make(map[callsTo]*caller),
		places: make(map[uint64]*place), Ended: make(chan string), dropped: func(uint64, uint64) {},
	}
	server, err := newServer(service)
	if err != nil {
		return nil, err
	}
	n.life, n.end = context.WithCancel(context.Background())
	n.tasks.Go(func() { n.accept(server) })
	return n, nil
}

// Create sets the handlers of messages and chunks.
func (n *Network) Create(config dbconfig.NodeHostConfig, messages raftio.MessageHandler,
	chunks raftio.ChunkHandler) raftio.ITransport {
	n.messages, n.chunks, n.deployment = messages, chunks, config.GetDeploymentID()
	return n
}

// Validate accepts the names of nodes. Dragonboat gets names instead of addresses, so that a node's address
// can change.
func (n *Network) Validate(node string) bool { return node != "" }

// Name is the name of the transport in dragonboat's log.
func (n *Network) Name() string { return "leat" }

// Start begins to accept messages and chunks.
func (n *Network) Start() error {
	close(n.started)
	return nil
}

// accept accepts connections until the network is closed.
func (n *Network) accept(server callServer) {
	for {
		conn, err := n.listener.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			n.logger.Warn("a connection between nodes was not taken", "error", err)
			if tick.Sleep(n.life, acceptPause) != nil {
				return
			}
			continue
		}
		if !n.track(conn, nil) {
			continue
		}
		n.tasks.Go(func() {
			defer n.untrack(conn)
			if err := n.take(conn, server); err != nil && n.life.Err() == nil {
				n.complaints.log("a connection between nodes ended", err, "from", conn.RemoteAddr().String())
			}
		})
	}
}

// Close closes all connections and waits for their goroutines. Later calls do nothing.
func (n *Network) Close() error {
	n.mu.Lock()
	n.closed = true
	for conn := range n.open {
		_ = conn.Close()
	}
	n.mu.Unlock()
	n.end()
	err := n.listener.Close()
	n.tasks.Wait()
	if errors.Is(err, net.ErrClosed) {
		err = nil
	}
	return err
}

// setUserTimeout closes a connection when sent data has not been acknowledged within limit. Otherwise the kernel
// retransmits at ever longer intervals: after a network failure of a minute it may take another minute until it tries
// again, while a new connection would work at once.
func setUserTimeout(conn net.Conn, limit time.Duration) {
	if simulated, ok := conn.(interface{ SetUserTimeout(time.Duration) }); ok {
		simulated.SetUserTimeout(limit)
		return
	}
	setSocketTimeout(conn, limit)
}

// track registers a connection for Close. It returns false if Close has been called. It has to be called again with the
// hello of the other side before Greet, so that a removed member is either refused or found by Drop.
func (n *Network) track(conn net.Conn, with *Hello) bool {
	setUserTimeout(conn, userTimeout)
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed {
		_ = conn.Close()
		return false
	}
	n.open[conn] = with
	return true
}

// Drop closes all connections with a member, but not those with a member that has replaced it under the same name.
// Greet decides again about later ones.
func (n *Network) Drop(node string, member uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for conn, with := range n.open {
		if with != nil && with.Node == node && speaksFor(with, member) {
			_ = conn.Close()
		}
	}
}

func (n *Network) untrack(conn net.Conn) {
	_ = conn.Close()
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.open, conn)
}

// tracked is a connection that is unregistered when it is closed.
type tracked struct {
	net.Conn
	network *Network
	tcp     net.Conn // under Conn
	other   Hello    // of the other side
}

// Close closes the connection.
func (t *tracked) Close() error {
	t.network.untrack(t.tcp)
	return nil
}

// GetConnection returns a connection to a node for messages.
// Dragonboat cancels ctx when it shuts down, which interrupts the connection's handshakes and writes.
func (n *Network) GetConnection(ctx context.Context, node string) (raftio.IConnection, error) {
	return newRaftConn(ctx, n, node), nil
}

// GetSnapshotConnection connects to a node for a snapshot. Dragonboat cancels ctx when it shuts down, which closes the
// connection, so that the shutdown does not wait for a receiver that has stalled.
func (n *Network) GetSnapshotConnection(ctx context.Context, node string) (raftio.ISnapshotConnection, error) {
	conn, err := n.dial(ctx, node, kindSnapshot)
	if err != nil {
		return nil, err
	}
	setUserTimeout(conn.tcp, stallTimeout)
	release := context.AfterFunc(ctx, func() { _ = conn.tcp.Close() })
	return &snapshotConn{sender: sender{conn: conn, timeout: stallTimeout}, release: release}, nil
}

// Probe asks a node whether it would accept this one. ends has the last index of the raft log by shard, or is
// nil.
func (n *Network) Probe(ctx context.Context, node string, ends map[uint64]uint64) error {
	hello := n.hello()
	hello.Kind, hello.To, hello.Ends = kindProbe, node, ends
	conn, err := n.dialAs(ctx, &hello)
	if err != nil {
		return err
	}
	return conn.Close()
}

// Identify returns the hello with which a node answers a probe.
func (n *Network) Identify(ctx context.Context, node string) (*Hello, error) {
	conn, err := n.dial(ctx, node, kindProbe)
	if err != nil {
		return nil, err
	}
	return &conn.other, conn.Close()
}

// dial connects to a member and exchanges hellos.
func (n *Network) dial(ctx context.Context, node, kind string) (*tracked, error) {
	hello := n.hello()
	hello.Kind, hello.To = kind, node
	return n.dialAs(ctx, &hello)
}

func (n *Network) dialAs(ctx context.Context, hello *Hello) (*tracked, error) {
	node := hello.To
	address, ok := n.members.Address(node)
	if !ok {
		return nil, fault.New(fault.NotFound, "not_a_member", "there is no member %q", node)
	}
	connecting, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	defer context.AfterFunc(n.life, cancel)()
	tcp, err := n.dialer.DialContext(connecting, "tcp", address)
	if err != nil {
		return nil, fmt.Errorf("connect to node %q: %w", node, err)
	}
	if !n.track(tcp, nil) {
		return nil, fault.New(fault.Unavailable, "shutting_down", "the node is shutting down")
	}
	if hello.Kind != kindCalls { // the shutdown of raft waits for the others, also for the probe of reportEnd
		defer context.AfterFunc(ctx, func() {
			if hello.Kind != kindProbe || errors.Is(ctx.Err(), context.Canceled) { // a late refusal still counts
				_ = tcp.Close()
			}
		})()
	}
	conn, err := n.guard.secureDial(connecting, tcp, node)
	var answer welcome
	if err == nil {
		err = n.introduce(conn, tcp, hello, &answer)
	}
	if err == nil {
		err = n.checkVersion(&answer.Hello, hello.Kind, true)
	}
	if err != nil {
		n.untrack(tcp)
		n.complaints.log("another node was not connected to", err, "node", node, "address", address)
		return nil, fmt.Errorf("connect to node %q at %s: %w", node, address, err)
	}
	return &tracked{Conn: conn, network: n, tcp: tcp, other: answer.Hello}, nil
}

// introduce sends the hello and reads the answer. tcp is the connection under conn.
func (n *Network) introduce(conn, tcp net.Conn, hello *Hello, answer *welcome) error {
	node := hello.To
	if err := conn.SetDeadline(time.Now().Add(helloTimeout)); err != nil {
		return err
	}
	if err := writeHello(conn, hello); err != nil {
		return err
	}
	if err := readHello(conn, answer); err != nil {
		return err
	}
	if answer.Code != "" {
		refusal := fault.New(fault.Conflict, answer.Code, "node %q refuses: %s", node, answer.Message)
		n.members.Refused(node, refusal)
		return refusal
	}
	if answer.Node != node {
		return fault.New(fault.Conflict, "other_node", "there is node %q where %q is expected", answer.Node, node)
	}
	if !n.track(tcp, &answer.Hello) {
		return fault.New(fault.Unavailable, "shutting_down", "the node is shutting down")
	}
	if err := n.members.Greet(answer.Hello, hello.Kind == kindProbe); err != nil {
		return err
	}
	return conn.SetDeadline(time.Time{})
}

// take serves a connection from another node.
func (n *Network) take(tcp net.Conn, server callServer) error {
	if err := tcp.SetDeadline(time.Now().Add(helloTimeout)); err != nil {
		return err
	}
	conn, err := n.guard.secureTake(n.life, tcp)
	if err != nil {
		return err
	}
	in := bufio.NewReaderSize(conn, 256<<10)
	var hello Hello
	if err := readHello(in, &hello); err != nil {
		return err
	}
	if !n.track(tcp, &hello) || hello.Kind != kindProbe && !n.begun() {
		return nil
	}
	err = hello.check(&n.self)
	if err == nil {
		err = n.guard.checkPeer(conn, hello.Node)
	}
	// Greet can tell a removed member that it was removed; the check of its certificate cannot.
	if err == nil || fault.CodeOf(err) == "not_a_member" {
		err = errors.Join(n.members.Greet(hello, err != nil || hello.Kind == kindProbe), err)
	}
	if err == nil {
		err = n.checkVersion(&hello, hello.Kind, false)
	}
	answer := welcome{Hello: n.hello()}
	if f := fault.As(err); f != nil {
		answer.Code, answer.Message = f.Code, f.Message
	} else if err != nil {
		answer.Code, answer.Message = "internal", err.Error()
	}
	if err := errors.Join(writeHello(conn, answer), err, conn.SetDeadline(time.Time{})); err != nil {
		return err
	}
	return n.serve(&hello, in, conn, server)
}

// begun waits until the network has been started, but not longer than the other side waits for an answer.
func (n *Network) begun() bool {
	over := time.NewTimer(helloTimeout)
	defer over.Stop()
	select {
	case <-n.started:
		return true
	case <-n.life.Done():
	case <-over.C:
	}
	return false
}

// serve serves a connection according to its kind.
func (n *Network) serve(from *Hello, in *bufio.Reader, conn net.Conn, server callServer) error {
	switch from.Kind {
	case kindRaft:
		return n.receive(in, func(body []byte) error { return n.message(from, body) })
	case kindSnapshot:
		s := &arrival{network: n, from: from}
		err := n.receive(in, s.chunk)
		s.end()
		if err != nil {
			return err
		}
		var end [frameHeader]byte
		return (&sender{conn: conn}).write(end[:])
	case kindCalls:
		server.serve(in, conn)
	}
	return nil
}

// receive passes on the frames of a connection, until an empty one or an error.
func (n *Network) receive(in *bufio.Reader, handle func(body []byte) error) error {
	var buf []byte
	for {
		body, err := readFrame(in, buf)
		if err != nil || len(body) == 0 {
			return err
		}
		if err := handle(body); err != nil {
			return err
		}
		if cap(body) <= keptBytes {
			buf = body[:cap(body)]
		}
	}
}

// message passes a batch to dragonboat. Decoding copies the data, so body can be reused.
func (n *Network) message(from *Hello, body []byte) error {
	var batch pb.MessageBatch
	if err := decode(&batch, body); err != nil {
		return fault.New(fault.Invalid, codeMalformed, "decode messages: %w", err)
	}
	if err := n.checkBatch(from, &batch); err != nil {
		return err
	}
	n.heard.note(from.Node)
	batch.Requests = n.screenReceived(batch.Requests)
	n.dropExcess(&batch)
	n.noteAnswers(&batch)
	n.messages(batch)
	n.insist(&batch)
	return nil
}
