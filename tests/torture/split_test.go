package torture

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"leat/internal/testenv"
)

// TestSplitUnderLoad: a cluster with one data shard gets two more, to which partitions, namespaces and queries move while
// clients write and nodes are killed. What was acknowledged is there once, groups and registers go on, and the queries
// copy each record once. LEAT_FAULT_ROUNDS says how often nodes are killed.
func TestSplitUnderLoad(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := testenv.Rand(t)
	f, w := newFleet(t, 3), newWorld()
	told, n := w.summarize(t), newCounting(t, f)
	equal := f.lists[0]
	for i := range f.lists {
		f.lists[i] = strings.Replace(equal, ":1:", ":2:", 1) // only one node leads, so there is one data shard
	}
	f.start(t)
	f.dial(t).must(t, "POST", "/broker/topics", nil, `{"name":"events","partitions":2}`)
	f.level(t, "events")
	n.begin(t)
	f.end(t)
	for i := range f.nodes {
		f.nodes[i], f.lists[i] = nil, equal
	}
	f.start(t)

	stopLoad, stop := w.loadCluster(t, f, r), make(chan struct{})
	var producing sync.WaitGroup
	producing.Go(func() { n.produce(t, stop) })
	stopClients := sync.OnceFunc(func() {
		stopLoad()
		close(stop)
		producing.Wait()
	})
	defer stopClients()
	w.going(t, 200)
	testenv.Succeeds(t, "shards are added", func() error {
		if a := f.dial(t).call(t.Context(), "POST", "/cluster/balance", nil, ""); a.status != 200 {
			return fmt.Errorf("%d %s", a.status, a.body)
		}
		return nil
	})
	for range max(1, variable(t, "LEAT_FAULT_ROUNDS", 1)) {
		<-time.After(time.Duration(r.Int64N(int64(2 * time.Second))))
		victim := r.IntN(3)
		f.kill(victim)
		w.probe(t, f, w.plain)
		f.start(t)
	}
	f.spread(t, "numbers", "copies0")
	stopClients()
	w.decide(t, f, true)
	n.check(t)
	told.round("R24 partitions, keys and queries move to new shards, nodes are killed", nil...)
	f.moved(t)
	f.level(t, "numbers", "copies0")
	f.end(t)
	f.sameFiles(t)
}

// spread waits until the partitions of topics are in several shards.
func (f *fleet) spread(t *testing.T, topics ...string) {
	t.Helper()
	c := f.dial(t)
	testenv.Succeeds(t, "partitions are distributed", func() error {
		for _, topic := range topics {
			var d struct {
				Detail []struct{ Leader string } `json:"detail"`
			}
			a := c.call(t.Context(), "GET", "/broker/topics/"+topic, nil, "")
			if a.status != 200 || a.read(&d) != nil {
				return fmt.Errorf("%d %.300s", a.status, a.body)
			}
			leaders := make(map[string]bool)
			for _, p := range d.Detail {
				leaders[p.Leader] = true
			}
			if len(leaders) < 2 {
				return errors.New(string(a.body))
			}
		}
		return nil
	})
}

// moved waits until all new shards have their share, and the old ones have removed the files of what has left them.
// Before that, nodes that end one after the other have different files.
func (f *fleet) moved(t *testing.T) {
	t.Helper()
	c := f.dial(t)
	testenv.Succeeds(t, "the moves are complete", func() error {
		a := c.call(t.Context(), "GET", "/cluster", nil, "")
		if a.status != 200 || strings.Contains(string(a.body), `"filling":true`) {
			return fmt.Errorf("%d %s", a.status, a.body)
		}
		shards := make(map[string]string) // by partition
		for i, n := range f.nodes {
			if n == nil {
				continue
			}
			dirs, err := filepath.Glob(filepath.Join(f.dir, fmt.Sprintf("n%d", i), "shards", "*", "p", "*"))
			if err != nil {
				return err
			}
			for _, dir := range dirs {
				partition := filepath.Base(dir)
				shard, _, _ := strings.Cut(filepath.Base(filepath.Dir(filepath.Dir(dir))), "-")
				if other, seen := shards[partition]; seen && other != shard {
					return fmt.Errorf("%s is also in shard %s", dir, other)
				}
				shards[partition] = shard
			}
		}
		return nil
	})
}
