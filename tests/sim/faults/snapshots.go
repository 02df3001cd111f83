package faults

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"leat/cmd/server"
	"leat/internal/simnet"
	"leat/log/crashfs"
	"leat/tests/sim"
)

const (
	smallRaftLog = 16 << 10 // bytes
	// missedEntries is more than the 100 entries that a compaction keeps.
	missedEntries = 120
	// compactionInterval is a little longer than the time between two compactions.
	compactionInterval = 2100 * time.Millisecond
	// Together, the ballast records are larger than a chunk of a snapshot, which has 2 MiB.
	ballastRecords = 40
	// At slowLink bytes per second, the ballast takes five seconds.
	slowLink = 512 << 10
	// catchUpLimit is the time within which a follower has to get its snapshot, even over a slow link.
	catchUpLimit = 45 * time.Second
	// maxHostBytes is the most that dragonboat's folder may hold when no snapshot is under way.
	maxHostBytes = 1 << 20
)

// Snapshots returns the faults in which a follower is down until the others have removed the entries that it lacks.
func Snapshots() []sim.Fault {
	return []sim.Fault{
		snapshotFault("snapshot", (*catchUp).start),
		snapshotFault("snapshot-slow", (*catchUp).startSlowly),
		snapshotFault("snapshot-cut", (*catchUp).cutStream),
		snapshotFault("snapshot-sender-crash", (*catchUp).crashSender),
		snapshotFault("snapshot-receiver-crash", (*catchUp).crashReceiver),
		snapshotFault("snapshot-for-majority", (*catchUp).startInBareMajority),
	}
}

// catchUp is a follower that needs a snapshot of the probe's shard.
type catchUp struct {
	*probe
	follower  *sim.Node
	receiving atomic.Bool // it has begun to store the snapshot
	received  atomic.Bool // it has stored the last chunk
	restoring atomic.Bool // it has begun to replace the shard
	restored  atomic.Bool // it has replaced the shard
}

// snapshotFault returns a fault in which restart brings the follower back.
func snapshotFault(name string, restart func(*catchUp)) sim.Fault {
	return sim.Fault{
		Name:      name,
		Configure: func(s *server.Settings) { s.RaftLogBytes, s.CatchUpBytes = smallRaftLog, 0 },
		Inject: func(c *sim.Cluster) func() {
			u := &catchUp{probe: newProbe(c)}
			u.fallBehind()
			restart(u)
			u.await(&u.restoring, "a complete snapshot")
			return u.heal
		},
	}
}

// fallBehind ends a follower, and makes the others compact their raft logs. Sometimes it then needs snapshots
// of its other shards too.
func (u *catchUp) fallBehind() {
	c := u.cluster
	_, followers := c.Replicas(u.shard)
	u.follower = followers[0]
	crashRandomly(c, u.follower)
	time.Sleep(compactionInterval)
	leader, _ := c.Replicas(u.shard)
	writer := c.NewClient("snapshot/writer")
	defer writer.HTTP.CloseIdleConnections()
	writer.Header.Set("Leat-Forward", "1")
	post := func(path, body string) {
		c.Within(sim.ProgressLimit, "a majority accepts a write", func() error {
			return writer.CallAt(leader, "POST", path, body).Failure()
		})
	}
	everywhere := c.Rand.IntN(3) == 0
	for i := range missedEntries {
		for partition := range u.partitions {
			if everywhere || partition == u.partition {
				post(u.producePath(partition), "x")
			}
		}
		if everywhere {
			post("/broker/retention", fmt.Sprintf(`{"topic":%q,"max_bytes":%d}`, u.topic, 1<<30+i))
		}
	}
	for range 2 { // a compaction also keeps a quarter of the entries
		post(u.batchPath(), ballast(ballastRecords/2))
		time.Sleep(compactionInterval)
	}
}

// start starts the follower, and watches its disk for the snapshot.
func (u *catchUp) start() {
	dataDir, snapshots := u.follower.Settings.DataDir+"/", fmt.Sprintf("/snapshot-%d-", u.shard)
	u.follower.Disk.Observe(func(op crashfs.Op) {
		switch name := strings.TrimPrefix(op.Name, dataDir); {
		case op.Kind == "remove" && filepath.Base(name) == "recovering" && shardOf(name) == u.shard:
			u.restored.Store(u.restoring.Load())
		case op.Kind != "create":
		case strings.Contains(name, snapshots) && strings.Contains(name, ".receiving/"):
			u.receiving.Store(true)
			if filepath.Base(name) == "dragonboat.snapshot.message" {
				u.received.Store(true)
			}
		case strings.HasPrefix(filepath.Base(name), "recovering") && shardOf(name) == u.shard:
			u.restoring.Store(true)
		}
	})
	u.follower.Start()
}

func (u *catchUp) await(event *atomic.Bool, what string) {
	u.cluster.Within(catchUpLimit, fmt.Sprintf("%s gets %s of shard %d", u.follower, what, u.shard), func() error {
		if !event.Load() {
			return errors.New("it is still waiting")
		}
		return nil
	})
	u.cluster.Logf("%s has %s of shard %d", u.follower, what, u.shard)
}

// startSlowly starts the follower behind slow links, and returns in the middle of the snapshot.
func (u *catchUp) startSlowly() {
	for _, n := range u.cluster.Nodes() {
		u.cluster.Net.SetLink(n.IP, u.follower.IP, simnet.Link{BytesPerSecond: slowLink})
	}
	u.start()
	u.await(&u.receiving, "the first chunk")
}

// cutStream isolates the follower for some seconds. Half of the time, its connections are lost too.
func (u *catchUp) cutStream() {
	c := u.cluster
	u.startSlowly()
	reset := c.Rand.IntN(2) == 0
	for _, n := range c.Nodes() {
		c.Net.SetLinks(n.IP, u.follower.IP, simnet.Link{Cut: true})
		if reset {
			c.Net.Reset(n.IP, u.follower.IP)
		}
	}
	c.Sleep(time.Second, 5*time.Second)
	c.Net.Heal()
}

// crashSender ends the leader, so that the shard has no majority until another node has sent a snapshot.
func (u *catchUp) crashSender() {
	u.startSlowly()
	leader, _ := u.cluster.Replicas(u.shard)
	crashRandomly(u.cluster, leader)
	u.cluster.Net.Heal()
}

// crashReceiver ends the follower while it receives or saves the snapshot, or during or after replacing the shard.
func (u *catchUp) crashReceiver() {
	c := u.cluster
	u.startSlowly()
	switch c.Rand.IntN(4) {
	case 0:
		u.follower.Disk.DeferCrash(u.received.Load)
	case 1:
		u.follower.Disk.DeferCrash(u.restoring.Load)
	case 2:
		u.follower.Disk.DeferCrash(u.restored.Load)
	}
	crashRandomly(c, u.follower)
	c.Net.Heal()
	u.start()
}

// startInBareMajority cuts the power of all other nodes. So few replicas return that they can commit nothing until the
// follower has its snapshot.
func (u *catchUp) startInBareMajority() {
	c := u.cluster
	isFollower := func(n *sim.Node) bool { return n == u.follower }
	leader, followers := c.Replicas(u.shard)
	complete := append(slices.DeleteFunc(followers, isFollower), leader)
	c.Rand.Shuffle(len(complete), func(i, j int) { complete[i], complete[j] = complete[j], complete[i] })
	// The commit index of the last write is not synced. A checkpoint may have the write, or only its partition.
	c.Admin.Retry("POST", u.producePath(u.partition), "x")
	c.Sleep(0, compactionInterval)
	others := slices.DeleteFunc(c.Shuffled(), isFollower)
	sim.CutPower(others...)
	for _, n := range others {
		if !slices.Contains(complete[:len(complete)/2], n) {
			n.Start()
		}
	}
	u.start()
	leaveOneSilent(c)
}

// heal checks that the follower catches up, keeps no files of snapshots, and knows an idempotency key from before.
func (u *catchUp) heal() {
	c := u.cluster
	c.Net.Heal()
	startStopped(c)
	c.AwaitSettled()
	c.Within(sim.ProgressLimit, "the files of snapshots are removed", func() error { return checkTidy(u.follower) })
	c.Transfer(u.shard, u.follower)
	if !u.writeFirstRecord() {
		c.Fatalf("%s has forgotten an idempotency key with its snapshot", u.follower)
	}
	u.delete()
}

func checkTidy(n *sim.Node) error {
	size := 0
	for _, name := range n.Files() {
		if !strings.HasPrefix(name, "nodehost/") {
			continue
		}
		size += len(n.ReadFile(name))
		if size > maxHostBytes || strings.Contains(name, ".receiving/") || strings.Contains(name, ".generating/") {
			return fmt.Errorf("%s has %s", n, name)
		}
	}
	return nil
}
