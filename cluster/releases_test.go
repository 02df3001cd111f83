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

	"leat/cluster/peer"
	"leat/cluster/proposal"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log/bus"
)

// olderNode stands for a member that runs release 0.5 or earlier. It answers hellos and polls, and counts raft traffic.
type olderNode struct {
	hello     peer.Hello
	highest   proposal.Kind
	raftBytes atomic.Int64
	stop      func()
}

// Stand implements the call of that name.
func (o *olderNode) Stand(_ int, status *Status) error {
	status.Commands = uint8(o.highest)
	return nil
}

// downgrade replaces a running node by one whose highest command is the given one.
func (g *group) downgrade(i int, highest proposal.Kind) *olderNode {
	id, c := g.nodes[i].identity, g.configs[i]
	o := &olderNode{highest: highest, hello: peer.Hello{
		Version: 1, Cluster: id.Cluster, Node: c.NodeID, Replica: id.ReplicaID, Incarnation: id.Incarnation,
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
	if receiveHello(conn, &from) != nil || sendHello(conn, o.hello) != nil {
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

// refusal connects to a node, and returns the reason for which that refuses, or "".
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

// refusedStart starts a stopped node, and returns the message with which it refuses to.
func (g *group) refusedStart(t *testing.T, i int) string {
	t.Helper()
	n, err := Open(t.Context(), listening(t, g.configs[i]))
	if err == nil {
		run(t, n)
	}
	kind(t, err, fault.Conflict, peer.CodeOldRelease)
	return err.Error()
}

// recordAs03 leaves the document of commands and the ID as a cluster of release 0.3 has them.
func (g *group) recordAs03(t *testing.T) {
	g.do(bus.MetaShard, func(n *running) error {
		old := []bus.Doc{
			{Key: commandsKey, Value: []byte{byte(proposal.KindSwitch)}},
			{Key: n.Admin.publicIDKey(), Value: []byte(sharedID)},
		}
		_, err := n.Transact(within(t, testenv.Patience), bus.Txn{Shard: bus.MetaShard, Puts: old})
		return err
	})
	for _, n := range g.nodes {
		testenv.Eventually(t, "the node has the document", func() bool {
			return n.Admin.commands.recorded(proposal.KindSwitch) && !n.Admin.commands.recorded(proposal.LastKindOf04)
		})
	}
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

// TestNoStartBesideRelease03: the node names the member and its release, and leaves its files as they are.
func TestNoStartBesideRelease03(t *testing.T) { virtual(t, testNoStartBesideRelease03) }
func testNoStartBesideRelease03(t *testing.T) {
	g := startGroup(t, 3)
	g.createTopic("t", 1)
	g.stop(0)
	old := g.downgrade(2, proposal.KindSwitch)
	before := filesIn(t, g.configs[0].Dir)
	if text := g.refusedStart(t, 0); !strings.Contains(text, `node "c" runs release 0.3`) {
		t.Errorf("the node says: %s", text)
	}
	if !maps.Equal(filesIn(t, g.configs[0].Dir), before) {
		t.Error("the data directory has changed")
	}
	old.stop()
	g.restart(0)
}

// TestMemberReturnsWithAnOlderRelease: a cluster of release 0.3 is stopped, and two of its nodes start with this one.
// They need not wait for the third. When that returns, it takes part only if it has release 0.4 or later.
func TestMemberReturnsWithAnOlderRelease(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for release, highest := range map[string]proposal.Kind{
		"0.1": 0, "0.2": proposal.KindCopy, "0.3": proposal.KindSwitch, "0.4": proposal.LastKindOf04,
	} {
		runVirtual(t, release, func(t *testing.T) {
			g := startGroup(t, 3)
			g.recordAs03(t)
			third := g.nodes[2]
			for i := range 3 {
				g.stop(i)
			}
			g.open(1)
			g.restart(0)
			g.nodes[1].awaitReady(t)
			a := g.nodes[0]
			testenv.Succeeds(t, "a command of release 0.4 works", func() error {
				_, err := a.Forwarding().CreateOwned(within(t, testenv.Patience), "s.t", firstDataShard)
				return err
			})
			if a.Admin.commands.recorded(proposal.LastKindOf04) {
				t.Error("the upgrade is recorded as complete")
			}

			g.nodes[2] = third // it is stopped, and only gives its identity
			old := g.downgrade(2, highest)
			for _, connection := range []string{"raft", "snapshot", "calls"} {
				got := old.refusal(t, g, 0, connection)
				if (release == "0.4") != (got == "") || got != "" && !strings.Contains(got, "runs release "+release) {
					t.Errorf("the answer to a connection for %s is %q", connection, got)
				}
			}
			if release == "0.4" {
				testenv.Eventually(t, "the node gets raft messages", func() bool { return old.raftBytes.Load() > 0 })
				return
			}
			testenv.Eventually(t, "the status has the reason", func() bool {
				return slices.ContainsFunc(a.peers.obstacles.List(), func(o bus.Obstacle) bool {
					return strings.Contains(o.Reason, "runs release "+release)
				})
			})
			if n := old.raftBytes.Load(); n > 0 || a.peers.status(old.hello.Replica) != nil {
				t.Errorf("the node counts as reachable, or has got %d bytes of raft messages", n)
			}
		})
	}
}

// warnsBesideRelease05 starts node a while b has release 0.5 and c is down. It reports whether a warns that c may have
// release 0.3.
func (g *group) warnsBesideRelease05() bool {
	g.stop(0)
	g.stop(2)
	g.downgrade(1, proposal.KindTxnProduce)
	var log pad
	log.of("a")(&g.configs[0])
	g.open(0)
	return log.has("do not start it with 0.3") && log.has("member=c older_member=b")
}

// TestStartBesideRelease05: a node starts beside release 0.5 while a member is down. It warns unless the cluster has
// recorded that all members had release 0.4 or later.
func TestStartBesideRelease05(t *testing.T) { virtual(t, testStartBesideRelease05) }
func testStartBesideRelease05(t *testing.T) {
	for _, recorded := range []bool{false, true} {
		g := startGroup(t, 3)
		g.recordAs03(t)
		if recorded {
			testenv.Eventually(t, "the upgrade is recorded", func() bool {
				known := g.nodes[0].Admin.commands
				return known.recordEarly(t.Context()) == nil && known.recorded(proposal.LastKindOf04)
			})
		}
		if warns := g.warnsBesideRelease05(); warns == recorded {
			t.Errorf("the upgrade is recorded: %v, and the node warns: %v", recorded, warns)
		}
	}
}

// TestStartInClusterOfRelease05: a cluster that began with release 0.5 has no member of 0.3. So a node does not warn
// of a member that is down, even if the cluster has never recorded the commands of its members.
func TestStartInClusterOfRelease05(t *testing.T) { virtual(t, testStartInClusterOfRelease05) }
func testStartInClusterOfRelease05(t *testing.T) {
	g := startGroup(t, 3)
	first := g.nodes[0].Admin
	testenv.Eventually(t, "the cluster has an ID", func() bool {
		_, ok := first.PublicID()
		return ok
	})
	if first.commands.recorded(proposal.LastKindOf04) {
		t.Fatal("the commands are recorded")
	}
	if g.warnsBesideRelease05() {
		t.Error("the node warns")
	}
}
