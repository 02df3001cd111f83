package torture

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"leat/internal/testenv"
)

// spillPeakBytes bounds the resident memory of a node whose queries have a limit of up to 32 MiB each.
const spillPeakBytes = 300 << 20

// spillLimit returns the memory for the state of each query.
func spillLimit(t *testing.T) int64 { return int64(max(1, variable(t, "LEAT_SPILL_MIB", 1))) << 20 }

// spillScene is what the runs with a limit have in common.
type spillScene struct {
	limit            int64
	input            *spillInput
	filling, closing []spillPortion
	want             map[string]spillOutput // by query
}

// TestSpill: queries whose state is 20 times their limit write the results and late rows of queries without a limit,
// in the same order, while their nodes are killed. LEAT_SPILL_MIB is the limit.
func TestSpill(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	s := spillScene{limit: spillLimit(t), input: newSpillInput(testenv.Seed(t))}
	for range 3 {
		s.filling = append(s.filling, s.input.add(int(spillFactor*s.limit/spillRecordBytes/3), 0))
	}
	s.closing = s.input.addClosing()
	s.want = s.input.unlimited(t, spillKinds())
	t.Run("one node", s.onOneNode)
	t.Run("three nodes", s.onThreeNodes)
}

// onOneNode runs all kinds together. The node is killed in each portion, and returns with another number of workers.
func (s spillScene) onOneNode(t *testing.T) {
	r, dir, kinds := testenv.Rand(t), t.TempDir(), spillKinds()
	workers := []int{1, 2, 7}
	if runtime.NumCPU() < 7 {
		t.Logf("summary: spilled state had at most %d workers instead of 7, one for each processor", runtime.NumCPU())
	}
	var n *node
	var c *client
	starts := 0
	begin := func() {
		n = spawn(t, nil, []string{fmt.Sprint("GOMAXPROCS=", workers[starts%len(workers)])}, dir)
		n.url = n.Ready(t)
		c = dial(t, n.url)
		starts++
	}
	interrupt := func(portions []spillPortion) {
		for _, p := range portions {
			s.sendAndAwaitMoment(t, c, r, p, kinds[r.IntN(len(kinds))].name)
			n.Kill()
			begin()
			awaitAllRead(t, c, kinds)
		}
	}
	begin()
	s.input.begin(t, c)
	for _, k := range kinds {
		k.create(t, c, "", fmt.Sprintf(`"max_state_bytes":%d,`, s.limit), "")
	}
	interrupt(s.filling)
	s.checkSpilled(t, c, kinds)
	full := measureSpillDisk(t, c, dir, kinds)
	interrupt(s.closing)
	for _, k := range kinds {
		s.want[k.name].compare(t, c, k.name)
	}
	t.Run("disk use falls", func(t *testing.T) { full.awaitFall(t, c, dir, kinds) })
}

// onThreeNodes runs a window, sessions and a join, one on each node. Each loses its node once: the first while its
// state grows, the others while they release it.
func (s spillScene) onThreeNodes(t *testing.T) {
	r, kinds := testenv.Rand(t), spillKinds()[:3]
	// Two thirds of the limit of a node are for state, and the rest is for its local copies. After a takeover, two queries
	// share that.
	f := startSpread(t, "--max-state-bytes", fmt.Sprint(s.limit*3/2))
	c := f.dial(t)
	s.input.begin(t, c)
	for i, k := range kinds {
		k.create(t, c, fmt.Sprint("n", i), fmt.Sprintf(`"max_state_bytes":%d,`, s.limit), "")
	}
	interrupt := func(p spillPortion, name string) {
		awaitSpill(t, c, name, "is on disk", func(s spillStatus) bool { return s.Spilled })
		s.sendAndAwaitMoment(t, c, r, p, name)
		victim := f.killNodeOf(t, c, name)
		awaitAllRead(t, c, kinds)
		f.launch(t, victim)
		f.await(t, victim)
	}
	s.input.send(t, c, s.filling[0])
	s.input.send(t, c, s.filling[1])
	awaitAllRead(t, c, kinds)
	interrupt(s.filling[2], kinds[0].name)
	s.checkSpilled(t, c, kinds)
	interrupt(s.closing[0], kinds[1].name)
	interrupt(s.closing[1], kinds[2].name)
	s.input.send(t, c, s.closing[2])
	awaitAllRead(t, c, kinds)
	for _, k := range kinds {
		s.want[k.name].compare(t, c, k.name)
	}
	f.checkPeaks(t)
}

// TestSpillAfterFailover: each of three nodes has windows that take 60 % of its --max-state-bytes, and one node is
// killed. The node that takes its query over continues on disk, and no query fails.
func TestSpillAfterFailover(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	budget := max(2*spillLimit(t), 8<<20)
	in, window := newSpillInput(testenv.Seed(t)), spillKinds()[0]
	f := startSpread(t, "--max-state-bytes", fmt.Sprint(budget))
	c := f.dial(t)
	in.begin(t, c)
	var kinds []spillKind
	for i := range f.nodes {
		kinds = append(kinds, spillKind{fmt.Sprint("windows_", i), window.spec})
		kinds[i].create(t, c, fmt.Sprint("n", i), "", "")
	}
	var all []spillStatus
	for len(all) == 0 || slices.ContainsFunc(all, func(s spillStatus) bool { return s.Bytes < budget*60/100 }) {
		in.send(t, c, in.add(int(budget/100/spillRecordBytes), 0))
		all = awaitAllRead(t, c, kinds)
	}
	taken := map[string]bool{}
	for i, s := range all {
		if taken[s.Node] || s.Spilled || s.Bytes > budget*2/3 {
			t.Fatalf("%s should have 60 %% of %d bytes in memory, on a node of its own: %+v", kinds[i].name, budget, s)
		}
		taken[s.Node] = true
	}
	lost := kinds[testenv.Rand(t).IntN(len(kinds))].name
	f.killNodeOf(t, c, lost)
	awaitSpill(t, c, lost, "is on disk", func(s spillStatus) bool { return s.Spilled })
	for _, p := range in.addClosing() {
		in.send(t, c, p)
	}
	awaitAllRead(t, c, kinds)
	want := in.unlimited(t, []spillKind{window})[window.name]
	for _, k := range kinds {
		want.compare(t, c, k.name)
	}
	f.checkPeaks(t)
}

// sendAndAwaitMoment sends a portion, and returns when a query has done a random part of the work that it causes.
func (s spillScene) sendAndAwaitMoment(t *testing.T, c *client, r *rand.Rand, p spillPortion, name string) {
	t.Helper()
	before := awaitSpill(t, c, name, "has a status", func(spillStatus) bool { return true })
	s.input.send(t, c, p)
	in, out := before.Rows.In+r.IntN(p.to-p.from), 0
	if p.closes() {
		all := len(s.want[name]["results"])
		out = min(before.Rows.Out, int(int64(all)*p.before/spillSpan)) + 1 + r.IntN(all/10)
	}
	now := awaitSpill(t, c, name, fmt.Sprintf("reads %d rows and writes %d", in, out), func(s spillStatus) bool {
		return s.Rows.In >= in && s.Rows.Out >= out
	})
	t.Logf("a kill when %s has read %d rows and written %d", name, now.Rows.In, now.Rows.Out)
}

// checkSpilled checks that the states have the size that the test is about, and are on disk.
func (s spillScene) checkSpilled(t *testing.T, c *client, kinds []spillKind) {
	t.Helper()
	for i, got := range awaitAllRead(t, c, kinds) {
		factor := float64(got.Bytes) / float64(s.limit)
		t.Logf("summary: %s, %s: state of %.1f times the limit, %d KiB of it in memory",
			t.Name(), kinds[i].name, factor, got.Memory>>10)
		if factor < spillFactor || factor > 1.5*spillFactor || !got.Spilled || got.Disk < got.Bytes/2 {
			t.Errorf("%s should have about %d times %d bytes, on disk: %+v", kinds[i].name, spillFactor, s.limit, got)
		}
	}
}

// spillStatus is a part of the status of a query.
type spillStatus struct {
	State, Error, Node string
	Restoring          bool
	Rows               struct {
		In, Late, Out int
		Dead          int `json:"dead_lettered"`
		Failed        int `json:"failed_panes"`
	}
	Partitions   []struct{ Offset int64 }
	Bytes        int64                 `json:"state_bytes"`
	Memory       int64                 `json:"state_memory_bytes"`
	Disk         int64                 `json:"state_disk_bytes"`
	Misses       int64                 `json:"state_misses"`
	Spilled      bool                  `json:"state_spilled"`
	Copy         struct{ Bytes int64 } `json:"state_copy"`
	ResultsBytes int64                 `json:"results_bytes"`
	LateBytes    int64                 `json:"late_bytes"`
	Checkpoint   struct {
		Epoch      int64
		Generation int64
		LogBytes   int64 `json:"state_log_bytes"`
	}
}

func (s spillStatus) isAheadOf(before spillStatus) bool {
	return s.Rows.In > before.Rows.In || s.Rows.Out > before.Rows.Out || s.Checkpoint.Epoch > before.Checkpoint.Epoch
}

// awaitSpill returns the first status of a query for which a condition holds. It fails the test if the query fails, or
// neither reads, writes nor commits for testenv.Patience. Commits count because "over" first stores all rows that a
// watermark releases, and writes none in that time.
func awaitSpill(t *testing.T, c *client, name, what string, holds func(spillStatus) bool) (s spillStatus) {
	t.Helper()
	for held := false; !held; {
		before := s
		testenv.Succeeds(t, name+" "+what, func() error {
			a := c.call(t.Context(), http.MethodGet, "/queries/"+name, nil, "")
			if a.status != http.StatusOK {
				return fmt.Errorf("%d %.300s, %w", a.status, a.body, a.err)
			}
			s = spillStatus{}
			if err := a.read(&s); err != nil || s.State == "failed" || s.State == "paused" {
				t.Fatalf("%s is %s: %s, %v", name, s.State, s.Error, err)
			}
			held = holds(s)
			if !held && !s.isAheadOf(before) {
				return fmt.Errorf("%s", a.body)
			}
			return nil
		})
	}
	return s
}

// spillPartition describes the partition of the topic "events".
type spillPartition struct {
	Next  int64 `json:"next_offset"`
	Bytes int64
}

func eventsPartition(t *testing.T, c *client) spillPartition {
	t.Helper()
	var topic struct{ Detail []spillPartition }
	testenv.Succeeds(t, "the topic is described", func() error {
		a := c.call(t.Context(), http.MethodGet, "/broker/topics/events", nil, "")
		if a.status != http.StatusOK {
			return fmt.Errorf("%d %.300s, %w", a.status, a.body, a.err)
		}
		return a.read(&topic)
	})
	return topic.Detail[0]
}

// awaitAllRead waits until the queries have committed all records of the topic, and returns their statuses.
func awaitAllRead(t *testing.T, c *client, kinds []spillKind) (all []spillStatus) {
	t.Helper()
	end := eventsPartition(t, c).Next
	for _, k := range kinds {
		all = append(all, awaitSpill(t, c, k.name, "reads all records", func(s spillStatus) bool {
			behind := func(p struct{ Offset int64 }) bool { return p.Offset < end }
			return !s.Restoring && len(s.Partitions) > 0 && !slices.ContainsFunc(s.Partitions, behind)
		}))
	}
	return all
}

// startSpread starts three nodes, and waits until each leads a data shard. Until then leaders move, and queries move
// with them.
func startSpread(t *testing.T, args ...string) *fleet {
	t.Helper()
	f := startFleet(t, 3, args...)
	c := f.dial(t)
	testenv.Succeeds(t, "each node leads a data shard", func() error {
		shards, err := shardsOf(t, c)
		for i := range f.nodes {
			leads := func(s shardState) bool { return s.Kind == "data" && s.Leader == fmt.Sprint("n", i) }
			if err == nil && !slices.ContainsFunc(shards, leads) {
				err = fmt.Errorf("node %d leads none: %+v", i, shards)
			}
		}
		return err
	})
	return f
}

// killNodeOf kills the node that runs a query, waits until another one has taken the query over, and returns the index
// of the first.
func (f *fleet) killNodeOf(t *testing.T, c *client, name string) (victim int) {
	t.Helper()
	before := awaitSpill(t, c, name, "has a node", func(s spillStatus) bool { return s.Node != "" })
	if _, err := fmt.Sscanf(before.Node, "n%d", &victim); err != nil {
		t.Fatal(err)
	}
	f.checkPeak(t, victim)
	f.kill(victim)
	awaitSpill(t, c, name, "is taken over", func(s spillStatus) bool {
		return s.Node != "" && s.Node != before.Node && s.Checkpoint.Generation > before.Checkpoint.Generation
	})
	return victim
}

// checkPeaks calls checkPeak for the nodes that run.
func (f *fleet) checkPeaks(t *testing.T) {
	t.Helper()
	for i, n := range f.nodes {
		if n != nil {
			f.checkPeak(t, i)
		}
	}
}

// statusBytes returns a figure of the kernel for the process, such as VmHWM: the most resident memory since its start.
func (n *node) statusBytes(t *testing.T, name string) int {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.Cmd.Process.Pid))
	figure := regexp.MustCompile(name + `:\s*(\d+)`).FindSubmatch(status)
	if figure == nil {
		t.Fatalf("no %s in %q: %v", name, status, err)
	}
	kib, _ := strconv.Atoi(string(figure[1]))
	return kib << 10
}

func (f *fleet) checkPeak(t *testing.T, i int) {
	t.Helper()
	kib := f.nodes[i].statusBytes(t, "VmHWM") >> 10
	t.Logf("summary: %s: node %d has taken at most %d MiB", t.Name(), i, kib>>10)
	if kib<<10 >= spillPeakBytes {
		t.Errorf("node %d has taken %d MiB of memory, want less than %d", i, kib>>10, spillPeakBytes>>20)
	}
}

// spillDisk has figures of the disk space that state takes, in bytes, by what they measure.
type spillDisk map[string]int64

const (
	stateLogFiles = "files of the logs of state"
	segmentBytes  = 64 << 20
)

// measureSpillDisk reads the figures from the statuses of the queries, and from the data directory of their node.
func measureSpillDisk(t *testing.T, c *client, dir string, kinds []spillKind) spillDisk {
	t.Helper()
	d := spillDisk{}
	// The directories of partitions do not tell their topics, so the logs that have no state are subtracted.
	logs := diskBytes(t, filepath.Join(dir, "shards", "*", "p")) - eventsPartition(t, c).Bytes
	for i, s := range awaitAllRead(t, c, kinds) {
		d["state_disk_bytes of "+kinds[i].name] = s.Disk
		d["state_log_bytes of "+kinds[i].name] = s.Checkpoint.LogBytes
		d["state_copy of "+kinds[i].name] = s.Copy.Bytes
		logs -= s.ResultsBytes + s.LateBytes
	}
	d[stateLogFiles] = logs
	d["files of the local copies"] = diskBytes(t, filepath.Join(dir, "local", "state-*"))
	return d
}

// awaitFall waits until each figure is at most a quarter of what it was with the full state. The queries keep running.
func (full spillDisk) awaitFall(t *testing.T, c *client, dir string, kinds []spillKind) {
	var now spillDisk
	began := time.Now()
	testenv.Succeeds(t, "the disk use falls to a quarter", func() (err error) {
		now = measureSpillDisk(t, c, dir, kinds)
		for _, what := range slices.Sorted(maps.Keys(full)) {
			most := full[what] / 4
			if what == stateLogFiles { // a segment stays as long as it has any record that has not been trimmed
				most = max(most, int64(len(kinds))*segmentBytes)
			}
			if now[what] > most {
				err = errors.Join(err, fmt.Errorf("%s: %d KiB, from %d KiB", what, now[what]>>10, full[what]>>10))
			}
		}
		return err
	})
	for _, what := range []string{stateLogFiles, "files of the local copies"} {
		t.Logf("summary: %s after the windows have closed: from %d to %d KiB within %s",
			what, full[what]>>10, now[what]>>10, time.Since(began).Round(time.Second))
	}
}

// diskBytes returns the space of the files below the paths that match a pattern. It counts blocks, because segments
// have holes. The node may delete files meanwhile.
func diskBytes(t *testing.T, pattern string) (total int64) {
	t.Helper()
	count := func(_ string, info fs.FileInfo, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err == nil && !info.IsDir() {
			total += info.Sys().(*syscall.Stat_t).Blocks * 512
		}
		return err
	}
	dirs, err := filepath.Glob(pattern)
	for _, dir := range dirs {
		err = errors.Join(err, filepath.Walk(dir, count))
	}
	if err != nil {
		t.Fatal(err)
	}
	return total
}

// removeNode ends a node, and frees its disk space before the test ends.
func removeNode(t *testing.T, n *node, dir string) {
	if t.Failed() {
		return // the report of the failure asks the node
	}
	n.Kill()
	if err := os.RemoveAll(dir); err != nil {
		t.Error(err)
	}
}
