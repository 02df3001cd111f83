package cluster

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"leat/cluster/host"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
)

// metered is a file system that counts the bytes read. Once it is marked dead, it drops all writes, as if the process
// had been killed.
type metered struct {
	log.FS
	dead atomic.Bool

	mu   sync.Mutex
	read map[string]int64 // bytes, by the name of the file; nil until the first takeRead
}

// takeRead returns what has been read since the last call.
func (m *metered) takeRead() (total int64, byFile map[string]int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	byFile, m.read = m.read, map[string]int64{}
	for _, n := range byFile {
		total += n
	}
	return total, byFile
}

type meteredFile struct {
	log.File
	fs   *metered
	name string
}

func (m *metered) wrap(name string, open func(string) (log.File, error)) (log.File, error) {
	f, err := open(name)
	if err != nil {
		return nil, err
	}
	return meteredFile{f, m, name}, nil
}

func (m *metered) Create(name string) (log.File, error) {
	if m.dead.Load() {
		name += ".lost"
	}
	return m.wrap(name, m.FS.Create)
}

func (m *metered) Open(name string) (log.File, error) { return m.wrap(name, m.FS.Open) }

func (m *metered) Rename(from, to string) error {
	if m.dead.Load() {
		return nil
	}
	return m.FS.Rename(from, to)
}

func (m *metered) Remove(name string) error {
	if m.dead.Load() {
		return nil
	}
	return m.FS.Remove(name)
}

func (f meteredFile) ReadAt(p []byte, at int64) (int, error) {
	n, err := f.File.ReadAt(p, at)
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	if f.fs.read != nil {
		f.fs.read[f.name] += int64(n)
	}
	return n, err
}

func (f meteredFile) WriteAt(p []byte, at int64) (int, error) {
	if f.fs.dead.Load() {
		return len(p), nil
	}
	return f.File.WriteAt(p, at)
}

func (f meteredFile) Truncate(size int64) error {
	if f.fs.dead.Load() {
		return nil
	}
	return f.File.Truncate(size)
}

// Sync does nothing, because this test only simulates a kill, not a power cut.
func (f meteredFile) Sync() error { return nil }

// readToStart writes records, kills the node, and returns how many bytes the next start reads.
func readToStart(t *testing.T, records int) int64 {
	t.Helper()
	disk := &metered{FS: log.OS()}
	c := Config{Dir: t.TempDir(), FS: disk, CheckpointEvery: 20 * time.Millisecond, RaftLogBytes: 4 << 20}
	r := start(t, c)
	ctx := within(t, 300*time.Second)
	if _, err := r.CreateTopic(ctx, "orders", 4); err != nil {
		t.Fatal(err)
	}
	const batch = 10_000
	var records64 log.Block
	value := []byte(strings.Repeat("0123456789abcdef", 4))
	for range batch {
		records64.Add(nil, value)
	}
	for i := range records / batch {
		if _, err := r.Append(ctx, bus.Append{Topic: "orders", Partition: int32(i % 4), Block: records64}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(c.CheckpointEvery / 4)
	}
	db := r.raftLog.DB()
	testenv.Eventually(t, "the node has caught up with its housekeeping", func() bool {
		s := r.shards.Get(firstDataShard).Store.Status()
		return db.ReplayBytes() <= c.RaftLogBytes && db.TailBytes() <= host.IndexBytes && s.Checkpointed == s.Applied
	})
	disk.dead.Store(true)
	if err := r.stop(); err != nil {
		t.Fatal(err)
	}
	disk.dead.Store(false)
	disk.takeRead()
	c.CheckpointEvery = time.Hour // each checkpoint verifies the log, which must not count as startup
	again := start(t, c)
	read, byFile := disk.takeRead()
	maps.DeleteFunc(byFile, func(_ string, n int64) bool { return n < 1<<20 })
	t.Logf("after %d records, a start reads more than 1 MiB of these files: %v", records, byFile)
	for i := range int32(4) {
		if p, err := again.Partition("orders", i); err != nil || p.Next != log.Offset(records/4) {
			t.Fatalf("partition %d after the start: %+v, %v", i, p, err)
		}
	}
	if err := again.stop(); err != nil {
		t.Fatal(err)
	}
	return read
}

// TestStartupReadsOnlyTheTail: the amount that a start reads does not grow with the total written. After two million
// records (150 MB) it stays within the same limit as after 200,000.
func TestStartupReadsOnlyTheTail(t *testing.T) { virtual(t, testStartupReadsOnlyTheTail) }
func testStartupReadsOnlyTheTail(t *testing.T) {
	testenv.Slow(t)
	few, many := readToStart(t, 200_000), readToStart(t, 2_000_000)
	t.Logf("read until ready: %d bytes after 200 k records, %d after 2 M", few, many)
	// Up to 4 MiB of entries follow the last snapshot, depending on when it was taken. The raft log verifies them once,
	// and reads them again for dragonboat, without the payloads of those that are already applied.
	if limit := int64(48 << 20); few > limit || many > limit {
		t.Errorf("a start reads %d bytes after 200 k records, %d after 2 M", few, many)
	}
}

// TestStartReadsAppliedPayloadsOnce: the raft log verifies the payloads after the last snapshot, but does not load
// those before the checkpoint again for raft, which would keep them in memory.
func TestStartReadsAppliedPayloadsOnce(t *testing.T) { virtual(t, testStartReadsAppliedPayloadsOnce) }
func testStartReadsAppliedPayloadsOnce(t *testing.T) {
	disk := &metered{FS: log.OS()}
	c := Config{Dir: t.TempDir(), FS: disk, CheckpointEvery: time.Hour}
	r, ctx := start(t, c), within(t, testenv.Patience)
	_, err := r.CreateTopic(ctx, "orders", 1)
	must(t, err)
	var want []string
	var written int64
	for i := range 30 {
		want = append(want, largeValue(i))
		written += int64(len(want[i]))
		_, err := r.Append(ctx, bus.Append{Topic: "orders", Block: block(want[i])})
		must(t, err)
	}
	must(t, r.maintenance.Checkpoint())
	disk.dead.Store(true)
	must(t, r.stop())
	disk.dead.Store(false)
	disk.takeRead()
	r = start(t, c)
	_, byFile := disk.takeRead()
	var read int64
	for _, name := range payloadFiles(filepath.Join(c.Dir, "raft")) {
		read += byFile[name]
	}
	if read < written || read > written*3/2 {
		t.Errorf("a start reads %d bytes of the %d in the payload files of the raft log", read, written)
	}
	if !slices.Equal(r.values(t, "orders", 0), want) {
		t.Error("the records differ")
	}
}

// TestBurstGetsACheckpoint: the entries that a start has to apply again are limited in size, and not only in time.
func TestBurstGetsACheckpoint(t *testing.T) { virtual(t, testBurstGetsACheckpoint) }
func testBurstGetsACheckpoint(t *testing.T) {
	testenv.Slow(t)
	r, ctx := start(t, Config{Dir: t.TempDir(), CheckpointEvery: time.Hour}), within(t, testenv.Patience)
	_, err := r.CreateTopic(ctx, "orders", 1)
	must(t, err)
	store := r.shards.Get(firstDataShard).Store
	created, large := store.Applied(), block(string(make([]byte, 512<<10)))
	for range 130 {
		_, err := r.Append(ctx, bus.Append{Topic: "orders", Block: large})
		must(t, err)
	}
	testenv.Eventually(t, "a checkpoint", func() bool { return store.Status().Checkpointed > created+100 })
}
