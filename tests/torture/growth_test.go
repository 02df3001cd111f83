package torture

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"leat/internal/testenv"
)

const (
	// largePartitions can be divided among 3, 4, 9 and 10 shards.
	largePartitions = 180
	watchedSpaces   = 8
)

// TestGrowth: three nodes have a large topic, namespaces with watchers, and queries. A fourth joins while clients write,
// and takes its share without a command. No call fails, no watcher misses a change, and each row is copied once. With
// LEAT_FAULT_ROUNDS, nodes join until there are ten; then one dies, the others replace it, and it returns.
func TestGrowth(t *testing.T) {
	testenv.Slow(t)
	size, r := 4, testenv.Rand(t)
	if variable(t, "LEAT_FAULT_ROUNDS", 0) > 0 {
		size = 10 // so many nodes leave no processor time for other tests
	} else {
		t.Parallel()
	}
	f, w := newFleet(t, 3, "--replace-after", "5s"), newWorld()
	told, n := w.summarize(t), newCounting(t, f)
	f.joined = make(map[int]string)
	f.start(t)
	c := f.dial(t)
	c.must(t, "POST", "/broker/topics", nil, `{"name":"events","partitions":2}`)
	f.level(t, "events")
	n.begin(t)
	fillLarge(t, c, size)
	for len(f.nodes) < size {
		i, raft := f.newcomer(t)
		stopLoad, stop := w.loadCluster(t, f, r), make(chan struct{})
		var clients sync.WaitGroup
		stopClients := sync.OnceFunc(func() {
			stopLoad()
			close(stop)
			clients.Wait()
		})
		defer stopClients() // a client that outlives a failed test would end all tests with a panic
		clients.Go(func() { n.produce(t, stop) })
		for space := range watchedSpaces {
			clients.Go(func() { f.watchWhileWriting(t, fmt.Sprint("watched", space), space%i, stop) })
		}
		f.seat(t, i, raft)
		f.joined[i] = f.urls[0]
		f.launch(t, i)
		f.await(t, i)
		f.states(t, i, true)
		f.shared(t)
		stopClients()
		w.decide(t, f, false)
		w.round++
		told.round("R15 a node takes its share", nil...)
	}
	if size == 10 {
		stopLoad := w.loadCluster(t, f, r)
		dead := r.IntN(size)
		f.kill(dead)
		f.rest(t, time.Second)
		f.start(t)
		f.shared(t)
		stopLoad()
		w.decide(t, f, false)
		told.round("R15 a dead node is replaced, and returns", nil...)
	}
	n.check(t)
}

// fillLarge creates a topic that is much larger than everything else, in a cluster that grows to a size.
func fillLarge(t *testing.T, c *client, size int) {
	t.Helper()
	partitions, lines := largePartitions, strings.Repeat(strings.Repeat("x", 999)+"\n", 500)
	if size == 4 {
		partitions = 24
	}
	c.must(t, "POST", "/broker/topics", nil, fmt.Sprintf(`{"name":"large","partitions":%d}`, partitions))
	for p := range partitions {
		for range size / 3 {
			c.must(t, "POST", fmt.Sprint("/broker/topics/large/produce-ndjson?partition=", p), nil, lines)
		}
	}
}

// shared waits until each node leads one data shard, and has 3/N of the bytes of all records on its disk, within 20 %.
func (f *fleet) shared(t *testing.T) {
	t.Helper()
	c := f.dial(t)
	var shares []string
	testenv.Succeeds(t, fmt.Sprintf("%d nodes have equal shares", len(f.nodes)), func() error {
		shards, err := shardsOf(t, c)
		if err != nil {
			return err
		}
		total, leaders := int64(0), make(map[string]bool)
		for _, s := range shards[1:] {
			total, leaders[s.Leader] = total+s.Bytes, true
			if len(s.Replicas) != 3 || s.Arriving != nil || s.Bytes == 0 {
				return fmt.Errorf("a shard is %+v", s)
			}
		}
		if len(leaders) != len(f.nodes) || leaders[""] {
			return fmt.Errorf("the leaders are %v", leaders)
		}
		shares = nil
		for i := range f.nodes {
			share := float64(f.recordBytes(i)) / float64(total) * float64(len(f.nodes)) / 3
			shares = append(shares, fmt.Sprintf("%.2f", share))
			if share < 0.8 || share > 1.2 {
				return fmt.Errorf("node %d has %.2f of 3/%d", i, share, len(f.nodes))
			}
		}
		return nil
	})
	t.Logf("summary: R15 %2d nodes lead a shard each, and have %s of 3/N of the records", len(f.nodes), shares)
}

// recordBytes returns the size of the segments of a node's partitions, with the logs of queries.
func (f *fleet) recordBytes(i int) (bytes int64) {
	dirs, _ := filepath.Glob(filepath.Join(f.dir, fmt.Sprintf("n%d", i), "shards", "*", "p"))
	for _, dir := range dirs {
		_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
			if file, err := os.Stat(path); err == nil && filepath.Ext(path) == ".seg" { // the node may just have removed it
				bytes += file.Size()
			}
			return nil
		})
	}
	return bytes
}

// watchWhileWriting writes keys of a namespace until stop is closed, and watches it at a node. Every write has to
// succeed and to reach the watcher, in order.
func (f *fleet) watchWhileWriting(t *testing.T, namespace string, at int, stop <-chan struct{}) {
	c := f.dial(t)
	c.url = f.urls[at]
	ctx, cancel := context.WithTimeout(t.Context(), 3*testenv.Patience)
	defer cancel()
	keys, version, err := keysOf(t, c, namespace)
	var changes *bufio.Scanner
	if err == nil {
		changes, err = watchKeys(ctx, fmt.Sprintf("%s/kv/%s?watch=1&after=%d", f.urls[at], namespace, version))
	}
	for i := 0; err == nil; i++ {
		select {
		case <-stop:
			if got, _, err := keysOf(t, c, namespace); err != nil || !maps.Equal(got, keys) {
				t.Errorf("%s has %v, want %v: %v", namespace, got, keys, err)
			}
			return
		case <-time.After(20 * time.Millisecond):
		}
		var written, seen struct {
			Key string `json:"key"`
			CAS int64  `json:"cas"`
		}
		key := fmt.Sprint("k", i%10)
		a := c.call(ctx, "POST", fmt.Sprintf("/kv/%s/%s?cas=%d", namespace, key, keys[key]), nil, "v")
		if a.status != 200 || a.read(&written) != nil {
			err = fmt.Errorf("%d %s, %w", a.status, a.body, a.err)
		}
		for keys[key] = written.CAS; err == nil && seen.Key == ""; {
			if !changes.Scan() || json.Unmarshal(changes.Bytes(), &seen) != nil || strings.Contains(changes.Text(), `"error"`) {
				err = fmt.Errorf("the watcher gets %q, %w", changes.Text(), changes.Err())
			}
		}
		if err == nil && (seen.Key != key || seen.CAS != written.CAS) {
			err = fmt.Errorf("the watcher sees %v after the write of %s with cas %d", seen, key, written.CAS)
		}
	}
	t.Errorf("%s: %v", namespace, err)
}

// watchKeys returns the lines of a stream, until ctx ends.
func watchKeys(ctx context.Context, url string) (*bufio.Scanner, error) {
	request, err := http.NewRequestWithContext(ctx, "GET", url, nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+testToken)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = response.Body.Close() })
	return bufio.NewScanner(response.Body), nil
}
