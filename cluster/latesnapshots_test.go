package cluster

import (
	"bytes"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	sm "github.com/lni/dragonboat/v4/statemachine"

	"leat/internal/testenv"
	"leat/log/bus"
)

// recorder is a listener that keeps what came over its connections.
type recorder struct {
	net.Listener
	mu    sync.Mutex
	conns []*recordedConn
}

// Accept takes a connection.
func (r *recorder) Accept() (net.Conn, error) {
	conn, err := r.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &recordedConn{Conn: conn, recorder: r}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.conns = append(r.conns, c)
	return c, nil
}

// emptyFrame ends a snapshot, and is the answer once everything before it has been processed.
var emptyFrame = make([]byte, 8)

// snapshot returns what was sent over the first connection for snapshots that was not interrupted, nil if there is none.
func (r *recorder) snapshot() []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.conns {
		forSnapshot := bytes.Contains(c.sent[:min(len(c.sent), 1<<10)], []byte(`"kind":"snapshot"`))
		if forSnapshot && bytes.HasSuffix(c.sent, emptyFrame) {
			return c.sent
		}
	}
	return nil
}

// recordedConn is a connection whose bytes a recorder keeps.
type recordedConn struct {
	net.Conn
	recorder *recorder
	sent     []byte // guarded by the recorder's mutex
}

// Read reads.
func (c *recordedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.recorder.mu.Lock()
	defer c.recorder.mu.Unlock()
	c.sent = append(c.sent, b[:n]...)
	return n, err
}

// recordSnapshot starts a cluster, and returns the bytes of a connection over which a follower has received a snapshot.
func recordSnapshot(t *testing.T) (*cutTrial, []byte) {
	t.Helper()
	g := &cutTrial{group: startGroup(t, 3, func(c *Config) {
		c.DataShards, c.RaftLogBytes, c.CheckpointEvery = 1, 1<<20, 20*time.Millisecond
	})}
	g.createTopic("orders", 1)
	g.fallBehind(t)
	r := &recorder{Listener: listenOn(t, g.configs[behind].Members[behind].RaftAddress)}
	g.configs[behind].RaftListener = r
	g.open(behind)
	g.nodes[behind].awaitReady(t)
	g.wantValues(behind, "orders", 0, g.want)
	testenv.Eventually(t, "the end of the snapshot has come", func() bool { return r.snapshot() != nil })
	return g, r.snapshot()
}

// TestSnapshotBeforeTheReplicaStarts: a leader may begin a snapshot while the follower restarts. Dragonboat deletes
// incomplete snapshots when it starts a replica, and would panic at the next chunk.
func TestSnapshotBeforeTheReplicaStarts(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	g, stream := recordSnapshot(t)
	g.fallBehind(t)
	var conn net.Conn
	var closed atomic.Bool
	g.configs[behind].intercept = func(shard uint64, m sm.IOnDiskStateMachine) sm.IOnDiskStateMachine {
		if shard == bus.MetaShard { // it starts before the data shard
			conn = testenv.Dial(t, g.configs[behind].Members[behind].RaftAddress)
			go func() {
				_, _ = io.Copy(io.Discard, conn)
				closed.Store(true)
			}()
			_, _ = conn.Write(stream[:cutAfter])
			testenv.Eventually(t, "a chunk is stored or refused", func() bool { return closed.Load() || len(g.received()) > 0 })
		}
		return m
	}
	g.configs[behind].RaftListener = listenOn(t, g.configs[behind].Members[behind].RaftAddress)
	g.open(behind)
	if !closed.Load() {
		t.Error("the snapshot was not refused")
	}
	_, _ = conn.Write(stream[cutAfter:])
	g.nodes[behind].awaitReady(t)
	g.wantValues(behind, "orders", 0, g.want)
}

// TestLateSnapshot: a snapshot that comes when the follower has applied more than it holds
// is ignored by raft. Its files are removed all the same.
func TestLateSnapshot(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	g, late := recordSnapshot(t)
	g.fallBehind(t) // the next snapshot takes the place of the first
	g.restart(behind)
	g.wantValues(behind, "orders", 0, g.want)
	tidy := func() bool { return g.snapshotBytes(t, behind) < 1<<20 }
	testenv.Eventually(t, "nothing is left of the two snapshots", tidy)
	conn, err := net.Dial("tcp", g.configs[behind].Members[behind].RaftAddress)
	must(t, err)
	defer func() { _ = conn.Close() }()
	_, err = conn.Write(late)
	must(t, err)
	must(t, conn.SetReadDeadline(time.Now().Add(testenv.Patience)))
	if answer, err := io.ReadAll(conn); !bytes.HasSuffix(answer, emptyFrame) {
		t.Fatalf("the first snapshot was not received again: %q, %v", answer, err)
	}
	testenv.Eventually(t, "nothing is left of it", tidy)
	g.wantValues(behind, "orders", 0, g.want)
}
