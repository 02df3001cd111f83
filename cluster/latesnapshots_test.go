package cluster

import (
	"bytes"
	"io"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	sm "github.com/lni/dragonboat/v4/statemachine"

	"leat/internal/simnet"
	"leat/internal/testenv"
	"leat/log/bus"
)

// emptyFrame ends a snapshot stream. The receiver answers with the same frame once it has processed the stream.
var emptyFrame = make([]byte, 8)

// recordSnapshot starts a cluster, and returns the bytes of a connection over which a follower has received a snapshot.
func recordSnapshot(t *testing.T) (*interruptTrial, []byte) {
	t.Helper()
	g := &interruptTrial{group: startGroup(t, 3, func(c *Config) {
		c.DataShards, c.RaftLogBytes, c.CheckpointEvery = 1, 1<<20, 20*time.Millisecond
	})}
	g.createTopic("orders", 1)
	g.fallBehind(t)
	hostOf(g.configs[behind]).Capture()
	g.restart(behind)
	g.wantValues(behind, "orders", 0, g.want)
	var whole []byte
	testenv.Eventually(t, "the end of the snapshot has come", func() bool {
		return slices.ContainsFunc(captured(g.configs[behind], "snapshot"), func(s simnet.Stream) bool {
			whole = s.Bytes
			return bytes.HasSuffix(whole, emptyFrame)
		})
	})
	return g, whole
}

// TestSnapshotBeforeTheReplicaStarts: a leader may begin a snapshot while the follower restarts. Dragonboat deletes
// incomplete snapshots when it starts a replica, and would panic at the next chunk.
func TestSnapshotBeforeTheReplicaStarts(t *testing.T) { virtual(t, testSnapshotBeforeTheReplicaStarts) }
func testSnapshotBeforeTheReplicaStarts(t *testing.T) {
	testenv.Slow(t)
	g, stream := recordSnapshot(t)
	g.fallBehind(t)
	var conn net.Conn
	var closed atomic.Bool
	g.configs[behind].intercept = func(shard uint64, m sm.IOnDiskStateMachine) sm.IOnDiskStateMachine {
		if shard == bus.MetaShard { // it starts before the data shard
			conn = g.dial(behind)
			go func() {
				_, _ = io.Copy(io.Discard, conn)
				closed.Store(true)
			}()
			_, _ = conn.Write(stream[:cutAfter])
			testenv.Eventually(t, "a chunk is stored or refused", func() bool { return closed.Load() || len(g.received()) > 0 })
		}
		return m
	}
	g.open(behind)
	if !closed.Load() {
		t.Error("the snapshot was not refused")
	}
	_, _ = conn.Write(stream[cutAfter:])
	g.nodes[behind].awaitReady(t)
	g.wantValues(behind, "orders", 0, g.want)
}

// TestLateSnapshot: raft ignores a snapshot that is older than what the follower has applied. Its files are still
// removed.
func TestLateSnapshot(t *testing.T) { virtual(t, testLateSnapshot) }
func testLateSnapshot(t *testing.T) {
	testenv.Slow(t)
	g, late := recordSnapshot(t)
	g.fallBehind(t) // the next snapshot replaces the first
	g.restart(behind)
	g.wantValues(behind, "orders", 0, g.want)
	tidy := func() bool { return g.snapshotBytes(t, behind) < 1<<20 }
	testenv.Eventually(t, "nothing is left of the two snapshots", tidy)
	conn := g.dial(behind)
	_, err := conn.Write(late)
	must(t, err)
	must(t, conn.SetReadDeadline(time.Now().Add(testenv.Patience)))
	if answer, err := io.ReadAll(conn); !bytes.HasSuffix(answer, emptyFrame) {
		t.Fatalf("the first snapshot was not received again: %q, %v", answer, err)
	}
	testenv.Eventually(t, "nothing is left of it", tidy)
	g.wantValues(behind, "orders", 0, g.want)
}
