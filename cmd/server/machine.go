package server

import (
	"context"
	"net"
	"time"

	"golang.org/x/sys/unix"

	"leat/cluster/fsm"
	"leat/cluster/logtime"
	"leat/internal/objectstore"
	"leat/log"
	"leat/log/bus"
	"leat/queries/source"
)

// Machine is what a node runs on. The zero value is the real machine; package tests/sim has a simulated one.
type Machine struct {
	// Network carries the connections of clients, of other nodes, and to webhooks and Kafka.
	Network Network
	// FS has the data directory.
	FS log.FS
	// Clock has the wall clock and the uptime. The parts of a node use runningNode.clock instead.
	Clock Timekeeper
	// Process has the limits and the memory use of the node.
	Process Process
	// Databases, if not nil, replaces the kinds of sources that the settings configure.
	Databases []source.Kind
	// Objects, if not nil, replaces the object store that --tier-to names.
	Objects *objectstore.Store
	// OnReplica lets the simulation compare the node's replicas with its disk, see cluster.Config.
	OnReplica func(shard, replica uint64, dir string, m *fsm.Machine)
}

// Timekeeper is the wall clock of a machine, with a second clock that reveals its jumps.
type Timekeeper interface {
	bus.Clock
	// Uptime returns the time since a fixed point. It cannot be set, and includes the time in which the machine sleeps.
	Uptime() time.Duration
}

// Network opens TCP connections.
type Network interface {
	Listen(address string) (net.Listener, error)
	DialContext(ctx context.Context, network, address string) (net.Conn, error)
}

func (m Machine) withDefaults() Machine {
	if m.Network == nil {
		m.Network = new(kernelNetwork)
	}
	if m.FS == nil {
		m.FS = log.OS()
	}
	if m.Clock == nil {
		m.Clock = WallClock{}
	}
	if m.Process == nil {
		m.Process = realProcess{}
	}
	return m
}

type kernelNetwork struct{ net.Dialer }

func (*kernelNetwork) Listen(address string) (net.Listener, error) { return net.Listen("tcp", address) }

// WallClock is the clock of the real machine.
type WallClock struct{}

// Now returns the current time.
func (WallClock) Now() time.Time { return time.Now() }

// After sends the time once d has passed.
func (WallClock) After(d time.Duration) <-chan time.Time { return time.After(d) }

// Uptime implements Clock.
func (WallClock) Uptime() time.Duration {
	var now unix.Timespec
	if unix.ClockGettime(uptimeClock, &now) != nil { // a sandbox may lack that clock
		_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &now) // Go's runtime needs this one too
	}
	return time.Duration(now.Nano())
}

// nodeClock is the machine's clock with the node's time, which ignores jumps, in place of the wall clock.
type nodeClock struct {
	bus.Clock
	node *logtime.NodeClock
}

// Now implements bus.Clock.
func (c nodeClock) Now() time.Time { return c.node.Now() }
