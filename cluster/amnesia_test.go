package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/fault"
	"leat/internal/simnet"
	"leat/internal/testenv"
	"leat/log/bus"
)

// amnesiaTrial is a cluster of three nodes with one partition, whose disks are put back from snapshots.
type amnesiaTrial struct {
	*group
	t            *testing.T
	acknowledged []string
}

// The nodes of an amnesiaTrial. The first one leads.
const nodeA, nodeB, nodeC = 0, 1, 2

// ledgerDelay is long enough for each node to poll the others, and to save what it has learned.
const ledgerDelay = 3 * time.Second

func startAmnesiaTrial(t *testing.T) *amnesiaTrial {
	g := &amnesiaTrial{group: startWithLeader(t), t: t}
	g.createTopic("orders", 1)
	g.write(3)
	time.Sleep(ledgerDelay)
	return g
}

func (g *amnesiaTrial) write(records int) {
	g.t.Helper()
	for range records {
		value := fmt.Sprint("record ", len(g.acknowledged))
		g.append("orders", 0, value)
		g.acknowledged = append(g.acknowledged, value)
	}
}

// snapshot copies the data directory of a node. It returns a function that puts the copy back.
func (g *amnesiaTrial) snapshot(i int) (putBack func()) {
	synctest.Wait()
	dir, saved := g.configs[i].Dir, g.t.TempDir()
	must(g.t, os.CopyFS(saved, os.DirFS(dir)))
	return func() { must(g.t, errors.Join(os.RemoveAll(dir), os.CopyFS(dir, os.DirFS(saved)))) }
}

// kill ends nodes at once. What they write while they shut down is undone.
func (g *amnesiaTrial) kill(nodes ...int) {
	var putBack []func()
	for _, i := range nodes {
		g.disconnect(i, (*simnet.Host).Kill)
	}
	for _, i := range nodes {
		putBack = append(putBack, g.snapshot(i))
	}
	for at, i := range nodes {
		g.stop(i)
		putBack[at]()
	}
}

// delay sets the one-way delay between a node and the others.
func (g *amnesiaTrial) delay(i int, d time.Duration) {
	for _, other := range g.configs {
		g.net.SetLinks(hostOf(g.configs[i]).IP(), hostOf(other).IP(), simnet.Link{Delay: d})
	}
}

// wantAll checks that the cluster accepts writes, and that each node has all acknowledged records.
func (g *amnesiaTrial) wantAll() {
	g.t.Helper()
	for _, n := range g.nodes {
		n.awaitReady(g.t)
	}
	g.write(1)
	for i := range g.nodes {
		g.wantValues(i, "orders", 0, g.acknowledged)
	}
}

// wantNoLeader checks that a shard stays without a leader, for longer than any rule with a time limit applies.
func (g *amnesiaTrial) wantNoLeader(shard uint64) {
	g.t.Helper()
	for range 30 {
		time.Sleep(time.Second)
		for i, n := range g.nodes {
			if n != nil && n.shards.Get(shard).Leads() {
				g.t.Fatalf("node %d leads", i)
			}
		}
	}
}

// wantEnd waits until a node has ended by itself, with an error that has the code.
func (g *amnesiaTrial) wantEnd(i int, code string) {
	g.t.Helper()
	n := g.nodes[i]
	testenv.Eventually(g.t, "the node has ended", func() bool { return len(n.result) > 0 })
	err := n.stop()
	g.nodes[i] = nil
	wantFault(g.t, err, fault.Corrupt, code)
}

// TestOldCopyLosesNoRecords: a and c acknowledge records while b is down, and then c's disk is put back. As long as a
// is reachable, b and c do not elect one of themselves, even though they are much closer to each other.
func TestOldCopyLosesNoRecords(t *testing.T) {
	t.Parallel()
	ends := map[string]func(*amnesiaTrial){
		"stopped": func(g *amnesiaTrial) {
			time.Sleep(ledgerDelay)
			g.stop(nodeC)
			g.stop(nodeA)
		},
		"killed at once": func(g *amnesiaTrial) { g.kill(nodeA, nodeC) },
		"without a ledger": func(g *amnesiaTrial) {
			g.kill(nodeA, nodeC)
			must(g.t, os.Remove(filepath.Join(g.configs[nodeA].Dir, "progress.json")))
		},
	}
	for end, stop := range ends {
		for _, order := range [][]int{{nodeA, nodeB, nodeC}, {nodeC, nodeA, nodeB}, {nodeB, nodeA, nodeC}} {
			runVirtual(t, fmt.Sprint(end, order), func(t *testing.T) {
				testenv.Slow(t)
				g := startAmnesiaTrial(t)
				g.stop(nodeB)
				putBack := g.snapshot(nodeC)
				g.write(10)
				stop(g)
				putBack()
				// The first answer of a takes longer than an election between b and c.
				g.delay(nodeA, 350*time.Millisecond)
				for _, i := range order {
					g.open(i)
				}
				time.Sleep(5 * time.Second)
				g.net.Heal()
				g.wantAll()
			})
		}
	}
}

// TestOldCopyAwaitsAllReplicas: a knows that c once had more, but only b has c's last records. So c does not vote while
// b is down, even after its own restart, and says why.
func TestOldCopyAwaitsAllReplicas(t *testing.T) { virtual(t, testOldCopyAwaitsAllReplicas) }
func testOldCopyAwaitsAllReplicas(t *testing.T) {
	g := startAmnesiaTrial(t)
	putBack := g.snapshot(nodeC)
	g.write(5)
	time.Sleep(ledgerDelay)
	g.kill(nodeA)
	g.write(5)
	g.kill(nodeB, nodeC)
	putBack()

	g.open(nodeC)
	g.open(nodeA)
	g.wantNoLeader(firstDataShard)
	explains := func(o bus.Obstacle) bool {
		return o.Shard == firstDataShard && strings.Contains(o.Reason, "old copy") && strings.Contains(o.Reason, "start b")
	}
	if list := g.nodes[nodeC].obstacles.List(); !slices.ContainsFunc(list, explains) {
		t.Errorf("the obstacles of the node are %+v", list)
	}

	g.kill(nodeA, nodeC)
	must(t, os.Remove(filepath.Join(g.configs[nodeA].Dir, "progress.json")))
	g.open(nodeC)
	g.open(nodeA)
	g.wantNoLeader(firstDataShard)

	g.open(nodeB)
	g.wantAll()
	time.Sleep(ledgerDelay)
	if list := g.nodes[nodeC].obstacles.List(); len(list) > 0 {
		t.Errorf("after catching up, the obstacles of the node are %+v", list)
	}
	g.kill(nodeA, nodeB, nodeC) // c has caught up, so it votes with a alone
	g.open(nodeC)
	g.restart(nodeA)
	g.write(1)
}

// TestAllDisksArePutBack: if the snapshots were taken at different times, the cluster continues from the newest one.
func TestAllDisksArePutBack(t *testing.T) { virtual(t, testAllDisksArePutBack) }
func testAllDisksArePutBack(t *testing.T) {
	g := startAmnesiaTrial(t)
	var putBack []func()
	for _, i := range []int{nodeA, nodeC, nodeB} {
		g.write(3)
		time.Sleep(ledgerDelay)
		putBack = append(putBack, g.snapshot(i))
	}
	g.append("orders", 0, "after the last snapshot")
	g.kill(nodeA, nodeB, nodeC)
	for _, put := range putBack {
		put()
	}
	for _, i := range []int{nodeB, nodeA, nodeC} {
		g.open(i)
	}
	g.wantAll()
}

// TestOldCopyUnderTheSameLeader: the leader does not send entries again that a replica has acknowledged. No poll has
// seen these entries, so the node starts, and then ends with an error instead of a panic.
func TestOldCopyUnderTheSameLeader(t *testing.T) { virtual(t, testOldCopyUnderTheSameLeader) }
func testOldCopyUnderTheSameLeader(t *testing.T) {
	g := startAmnesiaTrial(t)
	g.stop(nodeB)
	g.nodes[nodeC].life.stopping.Store(true) // it answers no polls
	putBack := g.snapshot(nodeC)
	g.write(10)
	g.restart(nodeB)
	g.kill(nodeC)
	putBack()
	g.open(nodeC)
	g.wantEnd(nodeC, "log_truncated")
	g.write(1)
	g.wantValues(nodeB, "orders", 0, g.acknowledged)
}

// TestOnlyCopyIsKept: b and c elect a leader without the records of a, which is down. When a starts, it ends, and its
// data directory still has these records.
func TestOnlyCopyIsKept(t *testing.T) { virtual(t, testOnlyCopyIsKept) }
func testOnlyCopyIsKept(t *testing.T) {
	g := startAmnesiaTrial(t)
	g.stop(nodeB)
	putBack := g.snapshot(nodeC)
	g.write(10)
	g.stop(nodeC)
	g.stop(nodeA)
	putBack()
	g.open(nodeB)
	g.restart(nodeC)
	g.append("orders", 0, "in another history")
	g.open(nodeA)
	g.wantEnd(nodeA, "diverged")
	g.append("orders", 0, "the others continue")

	g.stop(nodeB)
	g.stop(nodeC)
	g.open(nodeA)
	g.wantValues(nodeA, "orders", 0, g.acknowledged)
}

// TestOldCopyInAllShards: b knows only of the data shard that c once had more. That keeps c from voting in the metadata
// shard too, whose last topic only a has.
func TestOldCopyInAllShards(t *testing.T) { virtual(t, testOldCopyInAllShards) }
func testOldCopyInAllShards(t *testing.T) {
	g := startAmnesiaTrial(t)
	putBack := g.snapshot(nodeC)
	g.write(10)
	time.Sleep(ledgerDelay)
	g.stop(nodeB)
	g.createTopic("other", 1)
	g.kill(nodeA, nodeC)
	putBack()
	for range 2 { // c still knows it after a restart, without b's help
		g.open(nodeB)
		g.open(nodeC)
		g.wantNoLeader(bus.MetaShard)
		g.kill(nodeB, nodeC)
		must(t, os.RemoveAll(filepath.Join(g.configs[nodeB].Dir, "progress.json")))
	}
	for _, i := range []int{nodeA, nodeB, nodeC} {
		g.open(i)
	}
	g.wantAll()
	g.append("other", 0, "the topic exists")
}

// TestRefusedOldCopyStaysOne: a running node has refused c. A supervisor starts c again when that node is down, and c
// does not vote for b, which lacks the same records.
func TestRefusedOldCopyStaysOne(t *testing.T) {
	t.Parallel()
	refusals := map[string]func(*amnesiaTrial, func()){
		"at the start": func(g *amnesiaTrial, putBack func()) {
			g.write(10)
			time.Sleep(ledgerDelay)
			g.kill(nodeC)
			putBack()
			_, err := Open(g.t.Context(), listening(g.t, g.configs[nodeC]))
			wantFault(g.t, err, fault.Conflict, "log_truncated")
		},
		"by a heartbeat": func(g *amnesiaTrial, putBack func()) {
			g.nodes[nodeC].life.stopping.Store(true) // it answers no polls
			g.write(10)
			g.kill(nodeC)
			putBack()
			g.open(nodeC)
			g.wantEnd(nodeC, "log_truncated")
		},
	}
	for name, refuse := range refusals {
		runVirtual(t, name, func(t *testing.T) {
			g := startAmnesiaTrial(t)
			g.stop(nodeB)
			refuse(g, g.snapshot(nodeC))
			g.kill(nodeA)
			g.open(nodeB)
			g.open(nodeC)
			g.wantNoLeader(firstDataShard)
			g.open(nodeA)
			g.wantAll()
		})
	}
}

// TestCutOffCopyIsKept is like TestOnlyCopyIsKept, but a keeps running and is cut off.
func TestCutOffCopyIsKept(t *testing.T) { virtual(t, testCutOffCopyIsKept) }
func testCutOffCopyIsKept(t *testing.T) {
	g := startAmnesiaTrial(t)
	g.stop(nodeB)
	putBack := g.snapshot(nodeC)
	g.write(10)
	g.stop(nodeC)
	putBack()
	for _, other := range g.configs[nodeB:] {
		g.net.SetLinks(hostOf(g.configs[nodeA]).IP(), hostOf(other).IP(), simnet.Link{Cut: true})
	}
	g.open(nodeB)
	g.restart(nodeC)
	g.net.Heal()
	g.wantEnd(nodeA, "diverged")
	g.append("orders", 0, "the others continue")

	g.stop(nodeB)
	g.stop(nodeC)
	g.open(nodeA)
	g.wantValues(nodeA, "orders", 0, g.acknowledged)
}

// TestOnlyCopyWithLaterTermIsKept is like TestOnlyCopyIsKept, but a has a later term than the leader of b and c. So a
// could win an election, and no leader would send it entries.
func TestOnlyCopyWithLaterTermIsKept(t *testing.T) {
	t.Parallel()
	for _, records := range []int{8, 40} { // the log of b and c is shorter or longer than that of a
		runVirtual(t, fmt.Sprint(records), func(t *testing.T) {
			testenv.Slow(t)
			g := startAmnesiaTrial(t)
			g.stop(nodeB)
			putBack := g.snapshot(nodeC)
			for range 4 {
				g.kill(nodeA, nodeC)
				g.open(nodeC)
				g.restart(nodeA)
			}
			g.write(20)
			g.stop(nodeC)
			g.stop(nodeA)
			putBack()
			g.acknowledged = g.acknowledged[:3]
			g.open(nodeB)
			g.restart(nodeC)
			g.write(records)
			g.open(nodeA)
			g.wantEnd(nodeA, "diverged")
			g.write(1)
			g.wantValues(nodeB, "orders", 0, g.acknowledged)
			g.wantValues(nodeC, "orders", 0, g.acknowledged)
		})
	}
}
