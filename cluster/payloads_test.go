package cluster

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
	"leat/log/crashfs"
)

// largeValue returns a value that is large enough to be stored in a payload file.
func largeValue(i int) string { return fmt.Sprintf("record %d ", i) + strings.Repeat("x", 100<<10) }

// countingFS counts the bytes written, except the zeros that preallocate the raft log.
type countingFS struct {
	log.FS
	written atomic.Int64
}

type countingFile struct {
	log.File
	written *atomic.Int64
}

func (c *countingFS) Create(name string) (log.File, error) {
	f, err := c.FS.Create(name)
	return countingFile{f, &c.written}, err
}

func (c *countingFS) Open(name string) (log.File, error) {
	f, err := c.FS.Open(name)
	return countingFile{f, &c.written}, err
}

func (f countingFile) WriteAt(p []byte, off int64) (int, error) {
	if slices.ContainsFunc(p, func(b byte) bool { return b != 0 }) {
		f.written.Add(int64(len(p)))
	}
	return f.File.WriteAt(p, off)
}

// payloadFiles returns the names of the payload files below a directory.
func payloadFiles(dir string) (names []string) {
	_ = filepath.WalkDir(dir, func(name string, _ fs.DirEntry, _ error) error {
		if strings.HasSuffix(name, ".payload") {
			names = append(names, name)
		}
		return nil
	})
	return names
}

// TestLargeAppendsAreWrittenOnce uses every kind of append. The records outlive their raft entries, and their files are
// freed when the topic is deleted.
func TestLargeAppendsAreWrittenOnce(t *testing.T) { virtual(t, testLargeAppendsAreWrittenOnce) }
func testLargeAppendsAreWrittenOnce(t *testing.T) {
	files := &countingFS{FS: log.OS()}
	c := Config{Dir: t.TempDir(), FS: files, CheckpointEvery: 20 * time.Millisecond}
	r, ctx := start(t, c), within(t, testenv.Patience)
	_, err := r.CreateTopic(ctx, "orders", 1)
	must(t, err)
	p, err := r.Partition("orders", 0)
	must(t, err)
	var want []string
	for name, write := range map[string]func(bus.Append) error{
		"plain": func(a bus.Append) error { _, err := r.Append(ctx, a); return err },
		"twice with an idempotency key": func(a bus.Append) error {
			a.IdempotencyKey = "key"
			_, err := r.Append(ctx, a)
			files.written.Store(0) // the duplicate is written once too, and must not be appended
			if err == nil {
				_, err = r.Append(ctx, a)
			}
			return err
		},
		"by a producer": func(a bus.Append) error {
			a.Producer = &bus.Producer{ID: 1}
			_, err := r.Append(ctx, a)
			return err
		},
		"in a transaction that follows another": func(a bus.Append) error {
			doc := bus.Doc{Key: "epoch", Value: []byte("1")}
			_, err := r.Transact(ctx, bus.Txn{Shard: p.Shard, Puts: []bus.Doc{doc}})
			if err == nil {
				_, err = r.Transact(ctx, bus.Txn{Shard: p.Shard, Appends: []bus.Append{a}, Follows: &doc})
			}
			return err
		},
		"in a transaction": func(a bus.Append) error {
			_, err := r.Transact(ctx, bus.Txn{Shard: p.Shard, Appends: []bus.Append{a}})
			return err
		},
	} {
		value := largeValue(len(want))
		want = append(want, value)
		files.written.Store(0)
		must(t, write(bus.Append{Topic: "orders", Block: block(value)}))
		if written := files.written.Load(); written > int64(len(value))*13/10 {
			t.Errorf("%s: %d bytes were written for %d", name, written, len(value))
		}
	}
	// A compaction keeps the last hundred entries.
	for range 101 {
		_, err := r.Append(ctx, bus.Append{Topic: "orders", Block: block("small")})
		want = append(want, "small")
		must(t, err)
	}
	testenv.Eventually(t, "the raft log has no payload files", func() bool {
		r.maintenance.CompactRaftLog(ctx)
		return len(payloadFiles(filepath.Join(c.Dir, "raft"))) == 0
	})
	must(t, r.stop())
	if r = start(t, c); !slices.Equal(r.values(t, "orders", 0), want) || len(payloadFiles(c.Dir)) == 0 {
		t.Error("the records differ, or are in no payload file")
	}
	must(t, r.DeleteTopic(ctx, "orders"))
	testenv.Eventually(t, "the payload files are removed", func() bool { return len(payloadFiles(c.Dir)) == 0 })
}

// TestPowerCutKeepsLargeAppends cuts the power after a series of appends and checkpoints. The next start has to reapply
// entries whose frames are partly or completely lost.
func TestPowerCutKeepsLargeAppends(t *testing.T) { virtual(t, testPowerCutKeepsLargeAppends) }
func testPowerCutKeepsLargeAppends(t *testing.T) {
	disk := crashfs.New(testenv.Seed(t))
	c := Config{Dir: t.TempDir(), FS: disk, CheckpointEvery: time.Hour}
	r, ctx := start(t, c), within(t, testenv.Patience)
	_, err := r.CreateTopic(ctx, "orders", 1)
	must(t, err)
	var want []string
	for i := range 9 {
		for _, value := range []string{largeValue(i), "small"} {
			_, err := r.Append(ctx, bus.Append{Topic: "orders", Block: block(value)})
			want = append(want, value)
			must(t, err)
		}
		if i%3 == 0 {
			must(t, r.maintenance.Checkpoint())
			continue
		}
		disk = disk.Crash()
		_ = r.stop() // what it still writes goes to the disk that lost the power
		c.FS = disk
		if r = start(t, c); !slices.Equal(r.values(t, "orders", 0), want) {
			t.Fatalf("the records differ after %d large ones", i+1)
		}
	}
}

// TestPayloadsInACluster: a node that was down gets entries that the leader reads from payload files, and a node whose
// only copy of a record is damaged gets it from another one.
func TestPayloadsInACluster(t *testing.T) { virtual(t, testPayloadsInACluster) }
func testPayloadsInACluster(t *testing.T) {
	g := startGroup(t, 3, func(c *Config) { c.DataShards, c.CheckpointEvery = 1, 20*time.Millisecond })
	g.createTopic("orders", 1)
	var want []string
	write := func() {
		want = append(want, largeValue(len(want)))
		g.append("orders", 0, want[len(want)-1])
	}
	testenv.Eventually(t, "all nodes write payload files", func() bool {
		write()
		return !slices.ContainsFunc(g.configs, func(c Config) bool { return len(payloadFiles(c.Dir)) == 0 })
	})
	down := g.follower(firstDataShard)
	g.stop(down)
	write()
	write()
	g.restart(down)
	for i := range g.nodes {
		g.wantValues(i, "orders", 0, want)
	}
	damaged := g.follower(firstDataShard)
	if damaged == down {
		damaged = 3 - down - g.leader(firstDataShard)
	}
	if file := flip(t, g.configs[damaged].Dir, fmt.Sprintf("record %d ", len(want)-1)); !strings.HasSuffix(file, ".payload") {
		t.Fatalf("the last record is in %s", file)
	}
	g.wantValues(damaged, "orders", 0, want)
	if left, repaired := g.nodes[damaged].repairs(); left != 0 || repaired != 1 {
		t.Errorf("the node has %d damaged places, and %d repaired ones", left, repaired)
	}
}
