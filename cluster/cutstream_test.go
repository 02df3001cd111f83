package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"runtime/pprof"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"leat/internal/testenv"
	"leat/log/bus"
)

// cutter is a listener that holds an incoming snapshot after a number of bytes, as many times as left says.
type cutter struct {
	net.Listener
	after int
	left  atomic.Int32
	held  chan *cutConn // what stopped; it stays so until it is closed
}

// Accept takes a connection.
func (c *cutter) Accept() (net.Conn, error) {
	conn, err := c.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &cutConn{Conn: conn, cutter: c, closed: make(chan struct{})}, nil
}

// cutConn is a connection that a cutter watches. One goroutine reads.
type cutConn struct {
	net.Conn
	cutter *cutter
	hello  []byte
	seen   int
	once   sync.Once
	closed chan struct{}
}

// Read reads, or waits for its end.
func (c *cutConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.seen += n
	if len(c.hello) < 1<<10 {
		c.hello = append(c.hello, b[:n]...)
	}
	if c.seen < c.cutter.after || !bytes.Contains(c.hello, []byte(`"kind":"snapshot"`)) || c.cutter.left.Add(-1) < 0 {
		return n, err
	}
	select {
	case c.cutter.held <- c:
		<-c.closed
	case <-c.closed:
	}
	return 0, net.ErrClosed
}

// Close closes the connection before it wakes the reader, which would otherwise race to close it first.
func (c *cutConn) Close() error {
	defer c.once.Do(func() { close(c.closed) })
	return c.Conn.Close()
}

// cutTrial is a cluster whose third node needs a snapshot again and again, and the stream is cut each time.
type cutTrial struct {
	*group
	want []string
}

const (
	behind     = 2
	cutRecords = 250
	cutRecord  = 64 << 10
	// cutAfter is in the third chunk, so that the first two have been stored.
	cutAfter = 5 << 20
)

// TestSnapshotStreamCut: a snapshot stream ends in the middle, because the connection breaks, or the sender or
// receiver stops. The follower catches up all the same, and nothing is left of the attempt: no files, nothing that
// keeps files, no goroutine.
func TestSnapshotStreamCut(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	// Goroutines have the labels of who starts them.
	pprof.SetGoroutineLabels(pprof.WithLabels(t.Context(), pprof.Labels("trial", t.Name())))
	g := &cutTrial{group: startGroup(t, 3, func(c *Config) {
		c.DataShards, c.RaftLogBytes, c.CheckpointEvery = 1, 1<<20, 20*time.Millisecond
	})}
	g.createTopic("orders", 1)
	for _, cut := range []struct {
		name string
		do   func(t *testing.T, held *cutConn)
	}{
		{"the connection breaks", g.breakConnection},
		{"the sender is killed", g.killSender},
		{"the receiver starts again", g.restartReceiver},
	} {
		if !t.Run(cut.name, func(t *testing.T) { g.suffer(t, cut.do) }) {
			return
		}
	}
	for i := range g.nodes {
		g.stop(i)
	}
	for i := range g.configs {
		g.wantTidy(t, i)
	}
	testenv.Eventually(t, "no goroutine is left", func() bool { return goroutines(t, t.Name()) == "" })
}

// fallBehind stops the follower until it needs a snapshot: the others have dropped the entries that it lacks.
func (g *cutTrial) fallBehind(t *testing.T) {
	t.Helper()
	if g.leader(firstDataShard) == behind {
		g.do(firstDataShard, func(n *running) error { return n.Transfer(within(t, 10*time.Second), firstDataShard, g.nodes[0].ID()) })
	}
	g.stop(behind)
	had := g.configs[behind].has(t)
	padding := strings.Repeat("x", cutRecord)
	for range cutRecords {
		g.want = append(g.want, fmt.Sprint(len(g.want), padding))
		g.append("orders", 0, g.want[len(g.want)-1])
	}
	for _, i := range []int{0, 1} {
		g.wantValues(i, "orders", 0, g.want)
		g.awaitDropped(g.nodes[i], had, func() {
			g.want = append(g.want, fmt.Sprint(len(g.want), padding))
			g.append("orders", 0, g.want[len(g.want)-1])
		})
	}
}

// awaitDropped waits until a node has dropped the raft entries up to an index, which a stopped follower lacks. It writes
// meanwhile: nodes keep what others need until they miss them, and compact again only after more writes.
func (g *group) awaitDropped(n *running, had uint64, write func()) {
	g.t.Helper()
	testenv.Eventually(g.t, "a node drops what the follower lacks", func() bool {
		reader, err := n.host.GetLogReader(firstDataShard)
		must(g.t, err)
		if first, _ := reader.GetRange(); first > had+1 {
			return true
		}
		write()
		return false
	})
}

// suffer has the follower receive a snapshot, and cuts the stream.
func (g *cutTrial) suffer(t *testing.T, cut func(*testing.T, *cutConn)) {
	g.fallBehind(t)
	c := &cutter{Listener: listenOn(t, g.configs[behind].Members[behind].RaftAddress), after: cutAfter, held: make(chan *cutConn)}
	c.left.Store(1)
	g.configs[behind].RaftListener = c
	g.open(behind)
	select {
	case held := <-c.held:
		if len(g.received()) == 0 {
			t.Fatal("nothing of the snapshot has been stored yet")
		}
		cut(t, held)
	case <-time.After(testenv.Patience):
		t.Fatal("no snapshot came")
	}
	for i := range g.nodes {
		g.nodes[i].awaitReady(t)
		g.wantValues(i, "orders", 0, g.want)
	}
	g.append("orders", 0, "after it")
	g.want = append(g.want, "after it")
	for i := range g.nodes {
		g.wantValues(i, "orders", 0, g.want)
	}
	g.wantFilesRemoved(t)
	testenv.Eventually(t, "what was stored of the cut snapshot is removed", func() bool { return len(g.received()) == 0 })
}

// wantFilesRemoved checks that no node keeps the files of a deleted topic, as it does while it streams a snapshot.
func (g *cutTrial) wantFilesRemoved(t *testing.T) {
	t.Helper()
	g.createTopic("deleted", 1)
	topic, _ := g.nodes[g.leader(bus.MetaShard)].Topic("deleted")
	g.do(bus.MetaShard, func(n *running) error { return n.Forwarding().DeleteTopic(within(t, 10*time.Second), "deleted") })
	for i, c := range g.configs {
		files := filepath.Join(c.Dir, "shards", fmt.Sprint(firstDataShard), "p", fmt.Sprint(topic.ID, "-0"))
		testenv.Eventually(t, fmt.Sprintf("node %d removes %s", i, files), func() bool {
			g.do(firstDataShard, func(n *running) error { // a checkpoint follows a write
				_, err := n.Transact(within(t, 10*time.Second), bus.Txn{Shard: firstDataShard, Puts: []bus.Doc{{Key: "k"}}})
				return err
			})
			_, err := os.Stat(files)
			return errors.Is(err, fs.ErrNotExist)
		})
	}
}

// received are the directories that the follower stores a snapshot in.
func (g *cutTrial) received() []string {
	var found []string
	_ = filepath.WalkDir(g.configs[behind].Dir, func(name string, _ fs.DirEntry, _ error) error {
		if strings.HasSuffix(name, ".receiving") {
			found = append(found, name)
		}
		return nil
	})
	return found
}

// another makes the next snapshot differ from the one that is held.
func (g *cutTrial) another() {
	g.want = append(g.want, "one more")
	g.append("orders", 0, "one more")
}

func (g *cutTrial) breakConnection(t *testing.T, held *cutConn) {
	g.another()
	must(t, held.Close())
}

// killSender stops the leader as if it was killed: nothing that it still sends arrives.
func (g *cutTrial) killSender(t *testing.T, held *cutConn) {
	sender := g.leader(firstDataShard)
	must(t, g.nodes[sender].peers.network.Close())
	g.stop(sender)
	must(t, held.Close())
	g.wantValues(behind, "orders", 0, g.want)
	g.restart(sender)
}

// restartReceiver stops the follower as if it was killed: the files of the snapshot are still there when it starts
// again.
func (g *cutTrial) restartReceiver(t *testing.T, _ *cutConn) {
	g.another()
	kept := make(map[string]string)
	for _, dir := range g.received() {
		kept[dir] = t.TempDir()
		must(t, os.CopyFS(kept[dir], os.DirFS(dir)))
	}
	g.stop(behind)
	for dir, copied := range kept {
		must(t, os.CopyFS(dir, os.DirFS(copied)))
	}
	g.restart(behind)
	if left := g.received(); slices.ContainsFunc(left, func(dir string) bool { return kept[dir] != "" }) {
		t.Errorf("%v are left of before", left)
	}
}

// snapshotBytes is the size of what raft keeps of snapshots in a node's directory.
func (g *cutTrial) snapshotBytes(t *testing.T, i int) (sum int64) {
	t.Helper()
	must(t, filepath.WalkDir(filepath.Join(g.configs[i].Dir, "nodehost"), func(_ string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() {
			var info fs.FileInfo
			if info, err = e.Info(); err == nil {
				sum += info.Size()
			}
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil // removed meanwhile
		}
		return err
	}))
	return sum
}

// wantTidy checks that a node that has ended has left nothing of a snapshot's stream.
func (g *cutTrial) wantTidy(t *testing.T, i int) {
	t.Helper()
	must(t, filepath.WalkDir(g.configs[i].Dir, func(name string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		base := filepath.Base(name)
		if base == "recovering" || slices.Contains([]string{".tmp", ".receiving", ".generating"}, filepath.Ext(base)) {
			t.Errorf("node %d has left %s", i, name)
		}
		return nil
	}))
	if left := g.snapshotBytes(t, i); left > 1<<20 {
		t.Errorf("node %d has left %d bytes of snapshots", i, left)
	}
}

// goroutines are the stacks of those that a test has begun and that are not tests.
func goroutines(t *testing.T, trial string) string {
	t.Helper()
	var all bytes.Buffer
	must(t, pprof.Lookup("goroutine").WriteTo(&all, 1))
	var found []string
	for stack := range strings.SplitSeq(all.String(), "\n\n") {
		if strings.Contains(stack, trial) && !strings.Contains(stack, "testing.tRunner") {
			found = append(found, stack)
		}
	}
	return strings.Join(found, "\n\n")
}
