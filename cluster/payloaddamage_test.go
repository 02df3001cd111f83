package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	sm "github.com/lni/dragonboat/v4/statemachine"

	"leat/cluster/proposal"
	"leat/internal/fault"
	"leat/internal/simnet"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
)

// payloadDamages are the ways to damage a payload file at a position. Each is applied to all hard links of the file.
func payloadDamages() map[string]func(name string, at int64) error {
	return map[string]func(string, int64) error{
		"wrong byte": func(name string, at int64) error {
			f, err := os.OpenFile(name, os.O_WRONLY, 0)
			if err != nil {
				return err
			}
			_, err = f.WriteAt([]byte{0xff}, at-1) // in the record's length, so that its block is malformed too
			return errors.Join(err, f.Close())
		},
		"truncated": os.Truncate,
		"missing":   func(name string, _ int64) error { return os.Remove(name) },
	}
}

// damagePayload damages the payload file with largeValue(i) in a data directory, and returns its name in the raft log.
func damagePayload(t *testing.T, dir string, i int, harm func(string, int64) error) string {
	t.Helper()
	for _, file := range payloadFiles(filepath.Join(dir, "raft")) {
		content, err := os.ReadFile(file)
		must(t, err)
		at := bytes.Index(content, fmt.Appendf(nil, "record %d ", i))
		if at < 0 {
			continue
		}
		for _, name := range payloadFiles(dir) {
			if filepath.Base(name) == filepath.Base(file) {
				must(t, harm(name, int64(at)))
			}
		}
		return file
	}
	t.Fatalf("record %d is in no payload file of %s", i, dir)
	return ""
}

// payloadTrial is a cluster whose first node leads, and whose nodes can be killed.
type payloadTrial struct {
	*group
	disks []*metered
	want  []string
}

func startPayloadTrial(t *testing.T, checkpointEvery time.Duration) *payloadTrial {
	g := &payloadTrial{}
	g.group = startWithLeader(t, func(c *Config) {
		g.disks = append(g.disks, &metered{FS: log.OS()})
		c.FS, c.CheckpointEvery = g.disks[len(g.disks)-1], checkpointEvery
	})
	g.createTopic("orders", 1)
	return g
}

// write appends three large records, and returns the number of the second one for largeValue.
func (g *payloadTrial) write() int {
	for range 3 {
		g.want = append(g.want, largeValue(len(g.want)))
		g.append("orders", 0, g.want[len(g.want)-1])
	}
	return len(g.want) - 2
}

func (g *payloadTrial) awaitEqual() {
	g.t.Helper()
	for i, n := range g.nodes {
		if n != nil {
			g.wantValues(i, "orders", 0, g.want)
		}
	}
}

// kill stops a node without a checkpoint.
func (g *payloadTrial) kill(i int) {
	g.disconnect(i, (*simnet.Host).Kill)
	g.disks[i].dead.Store(true)
	g.stop(i)
	g.disks[i].dead.Store(false)
}

// awaitRepair waits until the raft log of a node has no damage.
func (g *payloadTrial) awaitRepair(i int) {
	g.t.Helper()
	s := g.nodes[i].shards.FindLocal(firstDataShard)
	testenv.Eventually(g.t, "the payload file is repaired", func() bool {
		g.nodes[i].raftLog.DB().VerifyPayloads(s.ID, s.ReplicaID, s.Store.Applied())
		_, repaired := g.nodes[i].repairs()
		return repaired > 0 && len(g.nodes[i].raftLog.DB().Damaged(s.ID, s.ReplicaID, 0, math.MaxUint64)) == 0
	})
}

// TestRepairPayloads damages a payload file in each way and at each moment, in a shard that has no snapshot. All nodes
// keep running, and have all records.
func TestRepairPayloads(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const often, never = 20 * time.Millisecond, time.Hour
	type harm = func(node, record int)
	for moment, c := range map[string]struct {
		checkpointEvery time.Duration
		suffer          func(*payloadTrial, harm)
	}{
		"before the leader sends it": {often, func(g *payloadTrial, harm harm) {
			g.stop(2)
			harm(0, g.write())
			g.restart(2)
			g.awaitRepair(0)
		}},
		"while a follower is stopped": {often, func(g *payloadTrial, harm harm) {
			record := g.write()
			g.awaitEqual()
			g.stop(1)
			harm(1, record)
			g.restart(1)
			g.awaitRepair(1)
		}},
		"before a start applies it again": {never, func(g *payloadTrial, harm harm) {
			record := g.write()
			g.write()
			g.append("orders", 0, "small")
			g.want = append(g.want, "small")
			g.awaitEqual()
			g.kill(1)
			harm(1, record)
			g.restart(1)
			g.awaitRepair(1)
		}},
	} {
		for name, do := range payloadDamages() {
			runVirtual(t, name+" "+moment, func(t *testing.T) {
				g := startPayloadTrial(t, c.checkpointEvery)
				c.suffer(g, func(node, record int) { damagePayload(t, g.configs[node].Dir, record, do) })
				g.write()
				g.awaitEqual()
				for i, n := range g.nodes {
					if snapshot, err := n.raftLog.DB().GetSnapshot(firstDataShard, n.ID()); err != nil || snapshot.Index > 0 {
						t.Errorf("node %d has needed a snapshot: %v", i, err)
					}
				}
			})
		}
	}
}

// corrupting is a state machine that receives entries with large records as if raft had read them from a damaged file.
type corrupting struct {
	sm.IOnDiskStateMachine
	read func(*sm.Entry)
}

func (c corrupting) Update(entries []sm.Entry) ([]sm.Entry, error) {
	for i := range entries {
		c.read(&entries[i])
	}
	return c.IOnDiskStateMachine.Update(entries)
}

// TestPayloadDamagedBeforeItIsApplied: damage that appears after the start has verified the file is repaired too.
func TestPayloadDamagedBeforeItIsApplied(t *testing.T) {
	virtual(t, testPayloadDamagedBeforeItIsApplied)
}
func testPayloadDamagedBeforeItIsApplied(t *testing.T) {
	g := startPayloadTrial(t, time.Hour)
	g.stop(1)
	var node *running
	var started sync.WaitGroup
	started.Add(1)
	g.configs[1].intercept = func(shard uint64, m sm.IOnDiskStateMachine) sm.IOnDiskStateMachine {
		return corrupting{m, func(e *sm.Entry) {
			if !bytes.Contains(e.Cmd, []byte("record 1 ")) {
				return
			}
			started.Wait()
			testenv.Eventually(t, "the entry is saved", func() bool {
				return node.raftLog.DB().DurableIndex(shard, node.ID()) >= e.Index
			})
			damagePayload(t, g.configs[1].Dir, 1, payloadDamages()["wrong byte"])
			e.Cmd, _, _ = node.raftLog.Proposal(shard, node.ID(), e.Index)
		}}
	}
	g.restart(1)
	node = g.nodes[1]
	started.Done()
	g.write()
	g.awaitEqual()
	g.awaitRepair(1)
}

// TestPayloadWithoutACopy: the leader removes entries that no node can repair, also in an idle shard. A node that lacks
// them gets a snapshot.
func TestPayloadWithoutACopy(t *testing.T) { virtual(t, testPayloadWithoutACopy) }
func testPayloadWithoutACopy(t *testing.T) {
	g := startPayloadTrial(t, 20*time.Millisecond)
	g.createTopic("deleted", 1)
	g.stop(2)
	g.append("deleted", 0, largeValue(99))
	g.write()
	g.awaitEqual()
	g.do(bus.MetaShard, func(n *running) error { return n.DeleteTopic(within(t, testenv.Patience), "deleted") })
	for i, n := range g.nodes[:2] {
		testenv.Eventually(t, "only the raft log has the deleted record", func() bool {
			return len(payloadFiles(filepath.Join(g.configs[i].Dir, "shards"))) == 1
		})
		n.maintenance.CompactRaftLog(within(t, testenv.Patience)) // raft takes no further snapshot without a new entry
		damagePayload(t, g.configs[i].Dir, 99, payloadDamages()["truncated"])
	}
	g.restart(2)
	g.write()
	g.awaitEqual()
	if snapshot, err := g.nodes[2].raftLog.DB().GetSnapshot(firstDataShard, g.nodes[2].ID()); err != nil || snapshot.Index == 0 {
		t.Errorf("the node has caught up without a snapshot: %v", err)
	}
}

// TestStartWaitsForACopy: a node that has to apply a damaged entry does not start until another node has sent it. That
// node answers from its partition if its raft log no longer has the entry.
func TestStartWaitsForACopy(t *testing.T) { virtual(t, testStartWaitsForACopy) }
func testStartWaitsForACopy(t *testing.T) {
	g := startPayloadTrial(t, time.Hour)
	record := g.write()
	g.write()
	g.awaitEqual()
	g.kill(1)
	damagePayload(t, g.configs[1].Dir, record, payloadDamages()["wrong byte"])
	leader := g.nodes[0]
	s := leader.shards.FindLocal(firstDataShard)
	_, err := s.Call(within(t, testenv.Patience), proposal.CommandHeaderBytes, proposal.EncodeTick)
	must(t, err)
	testenv.Eventually(t, "the leader has removed the entries", func() bool {
		leader.maintenance.RemoveEntries(t.Context(), s, s.Store.Applied())
		return len(payloadFiles(filepath.Join(g.configs[0].Dir, "raft"))) == 0
	})
	g.stop(0)
	g.stop(2)

	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if _, err := Open(ctx, listening(t, g.configs[1])); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("without the others, the start ends with %v", err)
	}
	var opening sync.WaitGroup
	for i := range 2 {
		opening.Go(func() { g.open(i) })
	}
	opening.Wait()
	if t.Failed() {
		t.FailNow()
	}
	g.nodes[1].awaitReady(t)
	g.write()
	g.awaitEqual()
}

// TestDamagedPayloadOnSingleNode: a single node with a damaged payload starts, reports the damaged records, and serves
// the others at their offsets. It does so whether or not it has to apply the damaged entry again.
func TestDamagedPayloadOnSingleNode(t *testing.T) {
	t.Parallel()
	for name, harm := range payloadDamages() {
		for _, killed := range []bool{false, true} {
			runVirtual(t, fmt.Sprintf("%s, killed %t", name, killed), func(t *testing.T) {
				disk := &metered{FS: log.OS()}
				c, ctx := Config{Dir: t.TempDir(), FS: disk, CheckpointEvery: time.Hour}, within(t, testenv.Patience)
				r := start(t, c)
				_, err := r.CreateTopic(ctx, "orders", 2)
				must(t, err)
				for _, a := range []bus.Append{
					{Block: block("before")}, {Block: block(largeValue(0), "second")},
					{Block: block(largeValue(1)), Partition: 1}, {Block: block("after")},
				} {
					a.Topic = "orders"
					_, err := r.Append(ctx, a)
					must(t, err)
				}
				disk.dead.Store(killed)
				must(t, r.stop())
				disk.dead.Store(false)
				damagePayload(t, c.Dir, 0, harm)
				c.CheckpointEvery = 20 * time.Millisecond
				for range 2 {
					r = start(t, c)
					wantLostRecords(t, r)
					must(t, r.stop())
				}
			})
		}
	}
}

// TestDamagedPayloadOfLastAppend: damage in the last append before a kill is not mistaken for a torn write. Otherwise
// its offsets would be reused for other records.
func TestDamagedPayloadOfLastAppend(t *testing.T) {
	t.Parallel()
	for name, harm := range payloadDamages() {
		runVirtual(t, name, func(t *testing.T) {
			disk := &metered{FS: log.OS()}
			c, ctx := Config{Dir: t.TempDir(), FS: disk, CheckpointEvery: time.Hour}, within(t, testenv.Patience)
			r := start(t, c)
			_, err := r.CreateTopic(ctx, "orders", 2)
			must(t, err)
			for _, a := range []bus.Append{
				{Block: block("before")}, {Block: block(largeValue(1)), Partition: 1}, {Block: block(largeValue(0), "second")},
			} {
				a.Topic = "orders"
				_, err := r.Append(ctx, a)
				must(t, err)
			}
			disk.dead.Store(true)
			must(t, r.stop())
			disk.dead.Store(false)
			damagePayload(t, c.Dir, 0, harm)
			c.CheckpointEvery = 20 * time.Millisecond
			r = start(t, c)
			if torn := r.raftLog.DB().Torn(); torn != "" {
				t.Fatalf("the acknowledged append was cut off, and is in %s", torn)
			}
			_, err = r.Append(ctx, bus.Append{Topic: "orders", Block: block("after")})
			must(t, err)
			wantLostRecords(t, r)
		})
	}
}

func wantLostRecords(t *testing.T, r *running) {
	t.Helper()
	testenv.Eventually(t, "the node reports the damage", func() bool {
		return slices.ContainsFunc(r.Shards()[1].Damaged, func(d bus.Damage) bool { return d.From == 1 && d.To == 3 })
	})
	_, err := r.Read("orders", 0, 1, 1, nil)
	wantFault(t, err, fault.Corrupt, "corrupt_record")
	for offset, want := range map[log.Offset]string{0: "before", 3: "after"} {
		frames, err := r.Read("orders", 0, offset, 1, nil)
		must(t, err)
		records := frames.Records(offset)
		if got, _ := records.Next(); string(got.Value) != want {
			t.Errorf("offset %d has %.20q", offset, got.Value)
		}
	}
	if !slices.Equal(r.values(t, "orders", 1), []string{largeValue(1)}) {
		t.Error("the other partition has other records")
	}
}

// TestLostPayloadOfACompactedTopic: a single node does not guess whether a compacted partition had accepted records
// that are lost.
func TestLostPayloadOfACompactedTopic(t *testing.T) { virtual(t, testLostPayloadOfACompactedTopic) }
func testLostPayloadOfACompactedTopic(t *testing.T) {
	disk := &metered{FS: log.OS()}
	c, ctx := Config{Dir: t.TempDir(), FS: disk, CheckpointEvery: time.Hour}, within(t, testenv.Patience)
	r := start(t, c)
	_, err := r.CreateTopic(ctx, "table", 1)
	must(t, err)
	must(t, r.SetRetention(ctx, "table", bus.AnyPartition, bus.Retention{Cleanup: bus.CleanupCompact}))
	must(t, r.maintenance.Checkpoint())
	_, err = r.Append(ctx, bus.Append{Topic: "table", Block: block(largeValue(0))})
	wantFault(t, err, fault.Invalid, "missing_key")
	disk.dead.Store(true)
	must(t, r.stop())
	disk.dead.Store(false)
	file := damagePayload(t, c.Dir, 0, payloadDamages()["wrong byte"])
	_, err = Open(ctx, c)
	wantFault(t, err, fault.Corrupt, "raft_log_corrupt")
	if fault.As(err).Detail["file"] != file {
		t.Errorf("the damaged file is %s: %v", file, err)
	}
}
