package cluster

import (
	"bytes"
	"fmt"
	"net"
	"slices"
	"testing"

	"leat/internal/simnet"
	"leat/internal/testenv"
)

// realTimeTests are the tests that may run a node in real time, with the reason.
var realTimeTests = map[string]string{
	"TestTransactionsAreAtomicForReaders": "its reader never waits, which would stop virtual time",
}

// requireVirtualTime fails a test that runs in real time without a reason. Benchmarks need none.
func requireVirtualTime(t testing.TB) {
	t.Helper()
	if _, isTest := t.(*testing.T); isTest && !testenv.InVirtualTime() && realTimeTests[t.Name()] == "" {
		t.Error("a test that starts nodes has to run in virtual time: use virtual or runVirtual")
	}
}

// virtual runs a test in virtual time, in parallel with others. The test cannot have subtests, and fails if it leaves
// a goroutine behind.
//
// Time passes only while all goroutines wait. A write to a single node takes none, so a test has to sleep if it wants
// background work to happen between writes.
func virtual(t *testing.T, test func(*testing.T)) {
	t.Helper()
	t.Parallel()
	testenv.VirtualTime(t, test)
}

// runVirtual is virtual for a subtest.
func runVirtual(t *testing.T, name string, test func(*testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { virtual(t, test) })
}

// newHost adds a machine to the network of the group. A node runs on it if it is the node's Config.Dialer.
func (g *group) newHost() *simnet.Host {
	g.hosts++
	return g.net.Boot(fmt.Sprint("127.0.0.", g.hosts))
}

func hostOf(c Config) *simnet.Host { return c.Dialer.(*simnet.Host) }

func raftAddress(c Config) string { return net.JoinHostPort(hostOf(c).IP(), "7000") }

// listening returns c with a new listener on its raft address.
func listening(t testing.TB, c Config) Config {
	t.Helper()
	var err error
	c.RaftListener, err = hostOf(c).Listen(raftAddress(c))
	must(t, err)
	return c
}

// dial connects to the raft address of node i from another machine.
func (g *group) dial(i int) net.Conn {
	g.t.Helper()
	conn, err := g.newHost().DialContext(g.t.Context(), "tcp", raftAddress(g.configs[i]))
	must(g.t, err)
	g.t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// disconnect ends the host of node i with Kill or PowerOff, so that nothing that the node still sends arrives. The next
// start of the node is connected again.
func (g *group) disconnect(i int, end func(*simnet.Host)) {
	old := hostOf(g.configs[i])
	end(old)
	g.configs[i].Dialer = g.net.Boot(old.IP())
}

// captured returns the captured connections to a node whose hello has the given kind.
func captured(c Config, kind string) []simnet.Stream {
	return slices.DeleteFunc(hostOf(c).Captured(), func(s simnet.Stream) bool {
		return !bytes.Contains(s.Bytes[:min(len(s.Bytes), 1<<10)], fmt.Appendf(nil, `"kind":%q`, kind))
	})
}
