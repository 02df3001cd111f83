package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"syscall"
	"time"

	"leat/api/kafka"
	"leat/api/postgres"
	"leat/api/transport"
	"leat/cluster"
	"leat/cluster/backup"
	"leat/cluster/membership"
	"leat/cmd/config"
	"leat/codecs"
	"leat/codecs/formats"
	"leat/codecs/recordbatch"
	"leat/internal/memory"
	"leat/internal/tick"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine/statecopy"
	"leat/queries/manage"
	"leat/queries/node/localstore"
	"leat/queries/source"
)

const (
	// drainTime bounds requests in flight at shutdown, and after that the closing of connections. Twice this time has
	// to be less than five seconds, the time limit for a shutdown.
	drainTime = 2200 * time.Millisecond
	// handOverTime bounds the transfer of leadership to other nodes at shutdown.
	handOverTime = 1500 * time.Millisecond
	// batchIdle is how long an unpacked batch that nobody reads is kept, at least. It may be twice as long.
	batchIdle = 30 * time.Second
	readyPoll = 2 * time.Millisecond
)

// runningNode is a complete node: the replicated log, the queries and the HTTP server.
type runningNode struct {
	URL       string
	node      *cluster.Node
	clock     bus.Clock // the node's time
	unpacker  *log.Unpacker
	schemas   *formats.Cache
	enforcers codecs.Enforcers
	manager   *manage.Manager
	sources   *source.Manager
	crashes   *crashLog
	server    *transport.Server
	listener  net.Listener
	logger    *slog.Logger

	process Process
	memory  *memory.Budget
	ballast int64 // bytes of the heap that use no memory

	stores     localstore.Folder
	storeFiles int // open files that they may use
	copies     *statecopy.Copies
	backups    *backup.Schedule // nil if the node makes none

	kafka         *kafka.Server // nil unless Kafka's protocol is served
	kafkaListener net.Listener
	sql           *postgres.Server // nil unless Postgres's protocol is served
	sqlListener   net.Listener
}

// Listen listens on the address of the settings.
func Listen(c Settings) (net.Listener, error) {
	c.Machine = c.Machine.withDefaults()
	listener, err := c.Machine.Network.Listen(c.Address())
	if errors.Is(err, syscall.EADDRINUSE) {
		return nil, &config.Error{Code: "address_in_use", Text: fmt.Sprintf(
			"%s is in use, perhaps by another leat; choose another --port, 0 for any free one", c.Address())}
	}
	if err != nil {
		return nil, fmt.Errorf("listen on %s: %w", c.Address(), err)
	}
	if c.alsoOn == "" {
		return listener, nil
	}
	_, port, err := net.SplitHostPort(listener.Addr().String())
	if err != nil {
		return nil, errors.Join(fmt.Errorf("read the address of the listener: %w", err), listener.Close())
	}
	address := net.JoinHostPort(c.alsoOn, port)
	second, err := c.Machine.Network.Listen(address)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("listen on %s, the host of node %q in the list of nodes; --host names another one: %w", address, c.NodeID, err), listener.Close())
	}
	return joinListeners(listener, second), nil
}

// listenFor listens for the clients of another system, on the same hosts as for HTTP. It returns nil for the port 0.
func (c *Settings) listenFor(system, flag string, port int) (net.Listener, error) {
	if port == 0 {
		return nil, nil
	}
	var all []net.Listener
	for _, host := range []string{c.Host, c.alsoOn} {
		if host == "" {
			continue
		}
		address := net.JoinHostPort(host, strconv.Itoa(port))
		l, err := c.Machine.Network.Listen(address)
		if errors.Is(err, syscall.EADDRINUSE) {
			err = &config.Error{Code: "address_in_use", Text: fmt.Sprintf(
				"%s is in use, perhaps by %s itself; choose another %s", address, system, flag)}
		}
		if err != nil {
			for _, open := range all {
				err = errors.Join(err, open.Close())
			}
			return nil, err
		}
		all = append(all, l)
	}
	if len(all) == 1 {
		return all[0], nil
	}
	return joinListeners(all[0], all[1]), nil
}

// Open opens the node in the data directory. It takes ownership of the listener, even if it fails. abort ends the
// process, see cluster.Config.
func Open(
	ctx context.Context, c Settings, listener net.Listener, logger *slog.Logger, abort func(error),
) (*runningNode, error) {
	c.Machine = c.Machine.withDefaults()
	_, port, err := net.SplitHostPort(listener.Addr().String())
	if err != nil {
		return nil, errors.Join(fmt.Errorf("read the address of the listener: %w", err), listener.Close())
	}
	e := &runningNode{URL: c.TLS.Scheme() + net.JoinHostPort(c.Host, port), listener: listener, logger: logger}
	e.process, e.memory = c.Machine.Process, newBudget(c.memory)
	config, err := c.cluster(port)
	if err != nil {
		return nil, errors.Join(err, listener.Close())
	}
	config.Restore, config.Getenv = c.Restore, c.getenv
	config.TierStore, config.TierKeep = c.Tiering.store, c.Tiering.keep
	config.Dir, config.Logger, config.Abort = c.DataDir, logger.With("component", "cluster"), abort
	config.FS, config.OnReplica = c.Machine.FS, c.Machine.OnReplica
	config.Dialer, config.Clock, config.After = c.Machine.Network, c.Machine.Clock.Now, c.Machine.Clock.After
	config.Uptime = c.Machine.Clock.Uptime
	config.Services, config.Memory = c.Kafka.services(), e.memory
	// A node without a port for Kafka's clients needs it too, because other nodes may have one.
	e.unpacker = recordbatch.NewUnpacker(c.Machine.FS, c.DataDir)
	e.unpacker.SetLimit(e.memory.Pool(memory.Caches).Limit)
	config.Unpacker = e.unpacker
	e.storeFiles = limitFiles(c.Machine.Process, &c.Limits, &config)
	if e.kafkaListener, err = c.listenFor("Kafka", "--kafka-port", c.Kafka.Port); err == nil {
		e.sqlListener, err = c.listenFor("Postgres", "--sql-port", c.SQLPort)
	}
	if err != nil {
		return nil, errors.Join(err, e.closeListeners())
	}
	if e.node, err = cluster.Open(ctx, config); err != nil {
		return nil, errors.Join(err, e.closeListeners())
	}
	e.clock = nodeClock{c.Machine.Clock, e.node.Clock}
	if c.Own() != nil {
		c.URL = config.URL
	}
	if err = e.wire(c, logger); err != nil {
		return nil, errors.Join(err, e.closeListeners(), closeNode(e.node))
	}
	return e, nil
}

func (e *runningNode) closeListeners() error {
	err := e.listener.Close()
	for _, other := range []net.Listener{e.kafkaListener, e.sqlListener} {
		if other != nil {
			err = errors.Join(err, other.Close())
		}
	}
	return err
}

// cluster returns the configuration of the cluster, with an open listener on the raft port. It is empty for a lone
// node. httpPort is the port that this node listens on.
func (c *Settings) cluster(httpPort string) (cluster.Config, error) {
	own := c.Own()
	if own == nil {
		return cluster.Config{}, nil
	}
	out := cluster.Config{NodeID: c.NodeID, URL: c.URL, Credentials: c.RaftTLS.credentials, Invitation: c.Invitation,
		ReplaceAfter: c.replaceAfter, CompareEvery: c.compareEvery, Replicas: c.Replicas, CatchUpBytes: c.CatchUpBytes,
		CopyRate: c.CopyRate, RaftLogBytes: c.RaftLogBytes}
	if out.URL == "" {
		host := c.Host
		if ip := net.ParseIP(host); ip != nil && ip.IsUnspecified() {
			host = own.Host
		}
		if c.alsoOn != "" {
			host = c.alsoOn
		}
		out.URL = c.TLS.Scheme() + net.JoinHostPort(host, httpPort)
	}
	for _, m := range c.Members {
		port := m.HTTPPort
		if port == 0 {
			port = m.RaftPort + 1 // the default in Ayder; used until the node announces its URL
		}
		out.Members = append(out.Members, membership.Node{
			ID: m.ID, RaftAddress: net.JoinHostPort(m.Host, strconv.Itoa(m.RaftPort)), Priority: m.priority,
			URL: c.TLS.Scheme() + net.JoinHostPort(m.Host, strconv.Itoa(port)),
		})
	}
	address := net.JoinHostPort(own.Host, strconv.Itoa(own.RaftPort))
	listener, err := c.Machine.Network.Listen(address)
	if errors.Is(err, syscall.EADDRINUSE) {
		return out, &config.Error{Code: "address_in_use", Text: fmt.Sprintf("the raft port %s of node %q is in use", address,
			c.NodeID)}
	}
	if err != nil {
		return out, fmt.Errorf("listen for the other nodes on %s: %w", address, err)
	}
	out.RaftListener = listener
	return out, nil
}

// closeNode closes a node that has not run. It calls Run with a cancelled context, which closes the node.
func closeNode(n *cluster.Node) error {
	over, cancel := context.WithCancel(context.Background())
	cancel()
	return n.Run(over)
}

// Run runs the node until ctx ends, and calls ready once it can serve. On shutdown it first transfers its leaderships
// while it still serves requests, so that clients find the next leaders. Then it completes the requests in flight,
// stops the queries and closes the log. The additional stages in further start before ready is called.
func (e *runningNode) Run(ctx context.Context, ready func() error, further ...stage) error {
	stages := append([]stage{
		{"log", e.node.Run},
		{"memory", e.balanceMemory},
		{"batches", e.trimBatches},
		{"crashes", e.crashes.run},
		{"copies", e.copies.Run},
		{"queries", e.manager.Run},
		{"sources", e.sources.Run},
		{"http", e.serveHTTP},
	}, further...)
	if e.backups != nil {
		stages = append(stages, stage{"backups", e.runBackups})
	}
	if e.kafka != nil {
		stages = append(stages, stage{"kafka", func(ctx context.Context) error { return e.kafka.Run(ctx, e.kafkaListener) }})
	}
	if e.sql != nil {
		stages = append(stages, stage{"sql", func(ctx context.Context) error { return e.sql.Run(ctx, e.sqlListener) }})
	}
	return runStages(ctx, append(stages, []stage{
		{"start", func(ctx context.Context) error {
			if err := e.awaitReady(ctx); err != nil {
				return err
			}
			if err := ready(); err != nil {
				return err
			}
			<-ctx.Done()
			leaving, left := context.WithTimeout(context.WithoutCancel(ctx), handOverTime)
			defer left()
			e.node.HandOver(leaving)
			return nil
		}},
	}...))
}

// trimBatches counts unpacked batches as caches, and frees them when they are no longer read or memory is short, until
// ctx ends.
func (e *runningNode) trimBatches(ctx context.Context) error {
	caches, pressed := e.memory.Pool(memory.Caches), make(chan struct{}, 1)
	caches.Track(e.unpacker.MemoryBytes)
	caches.OnPressure(func(int64) {
		tick.Signal(pressed)
	})
	idle := time.NewTicker(batchIdle)
	defer idle.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-pressed:
			e.unpacker.Shrink()
		case <-idle.C:
			e.unpacker.DropIdle()
		}
	}
}

// serveHTTP runs the HTTP server. At the end of a shutdown, connections of clients that do not read their answers are
// closed. This is not reported as an error.
func (e *runningNode) serveHTTP(ctx context.Context) error {
	err := e.server.Run(ctx, e.listener)
	if err != nil && ctx.Err() != nil {
		e.logger.Warn("open connections were closed at shutdown", "error", err)
		return nil
	}
	return err
}

func (e *runningNode) awaitReady(ctx context.Context) error {
	for e.node.Ready() != nil {
		if err := tick.Sleep(ctx, readyPoll); err != nil {
			return err
		}
	}
	return nil
}
