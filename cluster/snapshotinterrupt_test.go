package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"leat/internal/simnet"
	"leat/internal/testenv"
	"leat/log/bus"
)

// interruptTrial is a cluster whose third node repeatedly needs a snapshot. The stream is interrupted each time.
type interruptTrial struct {
	*group
	want []string
}

const (
	behind     = 2
	cutRecords = 250
	cutRecord  = 64 << 10
	// cutAfter is the position at which a stream is interrupted. It is in the third chunk, so the first two have been
	// stored.
	cutAfter = 5 << 20
)

// TestInterruptedSnapshotStream: a snapshot stream is interrupted, because the connection breaks or the sender or
// receiver stops. The follower still catches up, and the attempt leaves behind no files, no references to files and no
// goroutines.
func TestInterruptedSnapshotStream(t *testing.T) { virtual(t, testInterruptedSnapshotStream) }
func testInterruptedSnapshotStream(t *testing.T) {
	testenv.Slow(t)
	g := &interruptTrial{group: startGroup(t, 3, func(c *Config) {
		c.DataShards, c.RaftLogBytes, c.CheckpointEvery = 1, 1<<20, 20*time.Millisecond
	})}
	g.createTopic("orders", 1)
	for _, cut := range []struct {
		name string
		do   func(t *testing.T, stream simnet.Stream)
	}{
		{"the connection breaks", g.breakConnection},
		{"the sender is killed", g.killSender},
		{"the receiver starts again", g.restartReceiver},
	} {
		t.Log(cut.name)
		g.interruptSnapshot(t, cut.do)
	}
	for i := range g.nodes {
		g.stop(i)
	}
	for i := range g.configs {
		g.wantNoLeftovers(t, i)
	}
}

// fallBehind stops the follower until it needs a snapshot: the others have dropped the entries that it lacks.
func (g *interruptTrial) fallBehind(t *testing.T) {
	t.Helper()
	if g.leader(firstDataShard) == behind {
		g.do(firstDataShard, func(n *running) error { return n.Transfer(within(t, 10*time.Second), firstDataShard, g.nodes[0].ID()) })
	}
	g.stop(behind)
	had := g.configs[behind].stoppedIndex(t)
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

// awaitDropped waits until a node has removed the raft entries up to an index, which a stopped follower lacks. It keeps
// writing, because nodes retain entries until they notice that the follower is down, and only compact again after
// further writes.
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

// interruptSnapshot makes the follower receive a snapshot, and interrupts the stream.
func (g *interruptTrial) interruptSnapshot(t *testing.T, cut func(*testing.T, simnet.Stream)) {
	g.fallBehind(t)
	hostOf(g.configs[behind]).Capture()
	g.open(behind)
	var stream simnet.Stream
	testenv.Eventually(t, "a part of a snapshot has come", func() bool { // the whole snapshot takes a second at Config.CopyRate
		if all := captured(g.configs[behind], "snapshot"); len(all) > 0 {
			stream = all[len(all)-1]
		}
		return len(stream.Bytes) >= cutAfter
	})
	if len(g.received()) == 0 || len(stream.Bytes) > 2*cutAfter {
		t.Fatalf("after %d bytes, nothing of the snapshot has been stored, or too much", len(stream.Bytes))
	}
	cut(t, stream)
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
func (g *interruptTrial) wantFilesRemoved(t *testing.T) {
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

// received returns the directories in which the follower is storing a snapshot.
func (g *interruptTrial) received() []string {
	var found []string
	_ = filepath.WalkDir(g.configs[behind].Dir, func(name string, _ fs.DirEntry, _ error) error {
		if strings.HasSuffix(name, ".receiving") {
			found = append(found, name)
		}
		return nil
	})
	return found
}

// changeData makes the next snapshot differ from the interrupted one.
func (g *interruptTrial) changeData() {
	g.want = append(g.want, "one more")
	g.append("orders", 0, "one more")
}

func (g *interruptTrial) breakConnection(_ *testing.T, stream simnet.Stream) {
	g.changeData()
	stream.Reset()
}

// killSender stops the leader as if it was killed: nothing that it still sends arrives.
func (g *interruptTrial) killSender(_ *testing.T, _ simnet.Stream) {
	sender := g.leader(firstDataShard)
	g.disconnect(sender, (*simnet.Host).Kill)
	g.stop(sender)
	g.wantValues(behind, "orders", 0, g.want)
	g.restart(sender)
}

// restartReceiver stops the follower as if it was killed: the files of the snapshot are still there when it starts
// again.
func (g *interruptTrial) restartReceiver(t *testing.T, _ simnet.Stream) {
	g.changeData()
	kept := make(map[string]string)
	for _, dir := range g.received() {
		kept[dir] = t.TempDir()
		must(t, os.CopyFS(kept[dir], os.DirFS(dir)))
	}
	g.disconnect(behind, (*simnet.Host).Kill)
	g.stop(behind)
	for dir, copied := range kept {
		must(t, os.CopyFS(dir, os.DirFS(copied)))
	}
	g.restart(behind)
	if left := g.received(); slices.ContainsFunc(left, func(dir string) bool { return kept[dir] != "" }) {
		t.Errorf("%v are left of before", left)
	}
}

// snapshotBytes returns the size of raft's snapshot files in a node's directory.
func (g *interruptTrial) snapshotBytes(t *testing.T, i int) (sum int64) {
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

// wantNoLeftovers checks that a stopped node has left no files of a snapshot stream.
func (g *interruptTrial) wantNoLeftovers(t *testing.T, i int) {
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
