package sim_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"leat/cmd/server"
	"leat/internal/testenv"
	"leat/tests/sim"
	"leat/tests/sim/workloads/sinks"
)

// TestGrowth: three nodes have a large topic, namespaces with watchers, and queries. A fourth joins, and takes its
// share without a command. No write fails, and no watcher misses a change. Then a node dies, the others replace it, and
// it returns. With LEAT_SIM_RUNS, the cluster grows to ten nodes.
func TestGrowth(t *testing.T) {
	testenv.Slow(t)
	size, partitions := 4, 24
	if os.Getenv("LEAT_SIM_RUNS") != "" {
		size, partitions = 10, 180 // which can be divided among 3, 4, 9 and 10 shards
	}
	large := sim.Workload{Name: "large", Start: func(c *sim.Cluster) func() {
		c.CreateTopic("large", partitions)
		for p := range partitions {
			c.Admin.Retry("POST", fmt.Sprint("/broker/topics/large/produce-ndjson?partition=", p),
				strings.Repeat(strings.Repeat("x", 9999)+"\n", largePartitionBytes/10_000))
		}
		return func() { awaitEqualShares(c, partitions) }
	}}
	s := sim.Scenario{Workloads: storageWorkloads(sinks.Workload(3), large)}
	grow := func(c *sim.Cluster) func() { return growWhileWatching(c, partitions) }
	for range size - 3 {
		s.Faults = append(s.Faults, sim.Fault{Name: "growth", Inject: grow})
	}
	s.Faults = append(s.Faults, sim.Fault{
		Name: "automatic-replacement", Configure: func(s *server.Settings) { s.ReplaceAfter = "5s" },
		Inject: func(c *sim.Cluster) func() {
			n := c.Shuffled()[0]
			sim.Kill(n)
			c.AwaitSettled() // all replicas of data are on running nodes
			return n.Start
		},
	})
	sim.Test(t, s.Run)
}

func growWhileWatching(c *sim.Cluster, partitions int) (heal func()) {
	const namespaces = 8
	var watchers sync.WaitGroup
	var stopped atomic.Bool
	for i := range namespaces {
		client := c.NewClient("growth/watcher")
		at := client.Node()
		watchers.Go(func() { writeAndWatch(c, client, at, fmt.Sprint("/kv/watched", i), &stopped) })
	}
	c.AddMember().Start()
	awaitEqualShares(c, partitions)
	return func() {
		stopped.Store(true)
		watchers.Wait()
	}
}

// largePartitionBytes is the size of the records in each partition of the large topic.
const largePartitionBytes = 200_000

// largeTopicBytes returns the size of a node's files of the topic with so many partitions. The other topics have fewer.
// Their files are left out, because they also have records that the workloads have deleted.
func largeTopicBytes(c *sim.Cluster, n *sim.Node, partitions int) (bytes int64) {
	var topic string
	for _, other := range c.Nodes() {
		for _, last := range other.Glob(fmt.Sprintf("shards/*/p/*-%d/*.seg", partitions-1)) {
			topic, _, _ = strings.Cut(filepath.Base(filepath.Dir(last)), "-")
		}
	}
	for _, name := range n.Glob("shards/*/p/" + topic + "-*/*.seg") {
		if info, err := n.Disk.Lstat(n.Path(name)); err == nil { // the node may just have removed it
			bytes += info.Size()
		}
	}
	return bytes
}

// awaitEqualShares waits until each of N nodes leads one data shard, and stores 3/N of the large topic, within 20 %.
func awaitEqualShares(c *sim.Cluster, partitions int) {
	nodes, total := c.Nodes(), partitions*largePartitionBytes
	c.Within(sim.SettleLimit, fmt.Sprintf("%d nodes have equal shares", len(nodes)), func() error {
		leaders := make(map[string]bool)
		for _, s := range c.AwaitSettled().Shards[1:] {
			leaders[*s.LeaderID] = true
			if len(s.Replicas) != 3 || s.RecordBytes == 0 {
				return fmt.Errorf("a shard is %+v", s)
			}
		}
		if len(leaders) != len(nodes) {
			return fmt.Errorf("the leaders are %v", leaders)
		}
		for _, n := range nodes {
			stored := largeTopicBytes(c, n, partitions)
			if share := float64(stored) / float64(total) * float64(len(nodes)) / 3; share < 0.8 || share > 1.2 {
				return fmt.Errorf("%s has %.2f of its share", n, share)
			}
		}
		return nil
	})
}

type keyVersion struct {
	Key string
	CAS int64
}

// writeAndWatch writes the keys of a namespace at one node. Each write has to succeed, and to be the next change in one
// uninterrupted watch.
func writeAndWatch(c *sim.Cluster, client *sim.Client, n *sim.Node, path string, stopped *atomic.Bool) {
	list := func() (versions map[string]int64, latest int64) {
		var page struct {
			Keys    []keyVersion
			Version int64
		}
		c.Must(client.CallAt(n, "GET", path, "").Decode(&page))
		versions = make(map[string]int64)
		for _, k := range page.Keys {
			versions[k.Key] = k.CAS
		}
		return versions, page.Version
	}
	versions, latest := list()
	streaming := http.Client{Transport: client.HTTP.Transport, Timeout: 3 * sim.SettleLimit}
	watch, err := streaming.Get(fmt.Sprintf("%s%s?watch=1&after=%d", n.URL(), path, latest))
	c.Must(err)
	defer watch.Body.Close()
	for i, changes := 0, json.NewDecoder(watch.Body); !stopped.Load(); i++ {
		var seen keyVersion
		written := keyVersion{Key: fmt.Sprint("k", i%10)}
		r := client.CallAt(n, "POST", fmt.Sprintf("%s/%s?cas=%d", path, written.Key, versions[written.Key]), "v")
		err := r.Decode(&written)
		for err == nil && seen.Key == "" {
			err = changes.Decode(&seen)
		}
		if err != nil || seen != written {
			c.Fatalf("the watcher of %s%s sees %v after the write of %v: %v", n, path, seen, written, err)
		}
		versions[written.Key] = written.CAS
		time.Sleep(100 * time.Millisecond)
	}
	if got, _ := list(); !maps.Equal(got, versions) {
		c.Fatalf("%s has %v, want %v", path, got, versions)
	}
}
