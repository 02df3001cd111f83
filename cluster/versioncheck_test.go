package cluster

import (
	"encoding/binary"
	"encoding/json"
	"io"
	"io/fs"
	"maps"
	"net"
	"net/rpc"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"leat/cluster/members"
	"leat/cluster/peer"
	"leat/internal/fault"
	"leat/internal/feature"
	"leat/internal/testenv"
	"leat/log/bus"
)

// olderNode simulates a member that runs an older release. It answers hellos and polls, and counts raft traffic.
type olderNode struct {
	hello     peer.Hello
	raftBytes atomic.Int64
	announced atomic.Uint32 // the version of the cluster in the last probe
	stop      func()
}

// Stand answers a status poll.
func (o *olderNode) Stand(_ int, status *members.Status) error {
	status.Commands = o.hello.Supports
	return nil
}

// downgrade replaces a running node by one of an older release. Releases up to 0.6 send 0 for supports.
func (g *group) downgrade(i int, supports feature.Version) *olderNode {
	id, c := g.nodes[i].identity, g.configs[i]
	o := &olderNode{hello: peer.Hello{
		Version: 1, Cluster: id.Cluster, Node: c.NodeID, Replica: id.ReplicaID, Incarnation: id.Incarnation,
		Supports: supports,
	}}
	g.stop(i)
	listener, calls := listening(g.t, c).RaftListener, rpc.NewServer()
	if err := calls.RegisterName("Node", o); err != nil {
		g.t.Fatal(err)
	}
	var serving sync.WaitGroup
	serving.Go(func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			defer conn.Close()
			serving.Go(func() { o.serve(conn, calls) })
		}
	})
	o.stop = func() {
		_ = listener.Close()
		serving.Wait()
	}
	g.t.Cleanup(o.stop)
	return o
}

func (o *olderNode) serve(conn net.Conn, calls *rpc.Server) {
	var from peer.Hello
	if receiveHello(conn, &from) != nil {
		return
	}
	if from.Kind == "probe" {
		o.announced.Store(uint32(from.ClusterVersion))
	}
	if sendHello(conn, o.hello) != nil {
		return
	}
	if from.Kind == "calls" {
		calls.ServeConn(conn)
		return
	}
	buffer := make([]byte, 1<<10)
	for n, err := conn.Read(buffer); err == nil; n, err = conn.Read(buffer) {
		o.raftBytes.Add(int64(n))
	}
}

// refusal connects to a node, and returns the reason for which the node refuses the connection, or "".
func (o *olderNode) refusal(t *testing.T, g *group, to int, kind string) string {
	conn := g.dial(to)
	defer conn.Close()
	hello := o.hello
	hello.Kind, hello.To = kind, g.configs[to].NodeID
	var answer struct{ Message string }
	must(t, conn.SetDeadline(time.Now().Add(testenv.Patience)))
	must(t, sendHello(conn, hello))
	must(t, receiveHello(conn, &answer))
	return answer.Message
}

func sendHello(w io.Writer, hello peer.Hello) error {
	body, err := json.Marshal(hello)
	if err == nil {
		_, err = w.Write(append(binary.LittleEndian.AppendUint32([]byte("LEATPEER"), uint32(len(body))), body...))
	}
	return err
}

func receiveHello(r io.Reader, into any) error {
	var head [12]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return err
	}
	body := make([]byte, binary.LittleEndian.Uint32(head[8:]))
	if _, err := io.ReadFull(r, body); err != nil {
		return err
	}
	return json.Unmarshal(body, into)
}

// refusedStart tries to start a stopped node, and returns the error message of the refusal.
func (g *group) refusedStart(t *testing.T, i int) string {
	t.Helper()
	n, err := Open(t.Context(), listening(t, g.configs[i]))
	if err == nil {
		run(t, n)
	}
	wantFault(t, err, fault.Conflict, peer.CodeOldRelease)
	return err.Error()
}

func filesIn(t *testing.T, dir string) map[string]string {
	files, root := map[string]string{}, os.DirFS(dir)
	must(t, fs.WalkDir(root, ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || name == "lock" {
			return err
		}
		data, err := fs.ReadFile(root, name)
		files[name] = string(data)
		return err
	}))
	return files
}

// TestNoStartBesideAnOldRelease: a node refuses to start beside release 0.7 or earlier, and says what to do. It leaves
// its own files unchanged. It announces no version that would make the members with release 0.8 disconnect the old one.
func TestNoStartBesideAnOldRelease(t *testing.T) {
	t.Parallel()
	for _, supports := range []feature.Version{0, feature.V07} {
		runVirtual(t, supports.String(), func(t *testing.T) { testNoStartBeside(t, supports) })
	}
}

func testNoStartBeside(t *testing.T, supports feature.Version) {
	g := startAt(t, feature.Latest, feature.Oldest, feature.Oldest)
	g.createTopic("t", 1)
	g.stop(0)
	g.stop(1)
	old := g.downgrade(2, supports)
	before := filesIn(t, g.configs[0].Dir)
	want := `node "c" runs release ` + supports.String() + ", which cannot work beside release 0.9: first upgrade all " +
		"nodes to 0.8, one at a time, or stop all nodes and then start them with 0.9"
	if text := g.refusedStart(t, 0); !strings.Contains(text, want) {
		t.Errorf("the node says: %s", text)
	}
	if !maps.Equal(filesIn(t, g.configs[0].Dir), before) {
		t.Error("the data directory has changed")
	}
	if v := old.announced.Load(); v != 0 {
		t.Errorf("the node has announced version %d", v)
	}
	old.stop()
	g.startAt(feature.Latest, feature.Oldest, 0)
}

// TestMemberReturnsWithAnOlderRelease: a member that returns with an older release is accepted only if it supports the
// version of the cluster.
func TestMemberReturnsWithAnOlderRelease(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, c := range []struct {
		cluster, member feature.Version
		refusal         string
	}{
		{feature.V08, 0, "runs release 0.6 or earlier, and the version of the cluster is 0.8: start it with release 0.8"},
		{feature.V08, feature.V07, "runs release 0.7, and the version of the cluster is 0.8"},
		{feature.V08, feature.V08, ""},
		{feature.V09, feature.V08, "runs release 0.8, and the version of the cluster is 0.9"},
	} {
		runVirtual(t, c.member.String()+" in "+c.cluster.String(), func(t *testing.T) {
			g := startAt(t, feature.Latest, c.cluster, feature.Latest)
			old := g.downgrade(2, c.member)
			g.restartAt(0, feature.Latest) // the stray member does not prevent that
			for _, connection := range []string{"raft", "snapshot", "calls", "probe"} {
				got := old.refusal(t, g, 0, connection)
				if (c.refusal == "") != (got == "") || !strings.Contains(got, c.refusal) {
					t.Errorf("the answer to a connection for %s is %q", connection, got)
				}
			}
			if c.refusal == "" {
				testenv.Eventually(t, "the node gets raft messages", func() bool { return old.raftBytes.Load() > 0 })
				return
			}
			a := g.nodes[0]
			testenv.Eventually(t, "the status has the reason", func() bool {
				return slices.ContainsFunc(a.obstacles.List(), func(o bus.Obstacle) bool {
					return strings.Contains(o.Reason, c.refusal)
				})
			})
			if n := old.raftBytes.Load(); n > 0 || a.peers.Status(old.hello.Replica) != nil {
				t.Errorf("the node counts as reachable, or has got %d bytes of raft messages", n)
			}
		})
	}
}
