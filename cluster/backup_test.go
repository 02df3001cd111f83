package cluster

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	sm "github.com/lni/dragonboat/v4/statemachine"

	"leat/cluster/backup"
	"leat/cluster/membership"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log/bus"
)

// backUp writes a backup to a file and returns its name.
func (r *running) backUp(t testing.TB) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "backup")
	r.continueBackup(t, name, "")
	return name
}

// continueBackup writes a backup to a file. If it is given the file of an older backup, the new one is incremental.
func (r *running) continueBackup(t testing.TB, name, older string) {
	t.Helper()
	since := ""
	if older != "" {
		var err error
		since, err = backup.Continue(t.Context(), os.Getenv, older, name)
		must(t, err)
	}
	_, write, err := r.Forwarding().Backup(within(t, testenv.Patience), since)
	must(t, err)
	var content bytes.Buffer
	must(t, write(&content))
	must(t, os.WriteFile(name, content.Bytes(), 0o600))
}

// delayedMachine is a state machine that applies entries with a delay, but keeps up on average.
type delayedMachine struct{ sm.IOnDiskStateMachine }

func (l delayedMachine) Update(entries []sm.Entry) ([]sm.Entry, error) {
	if entries[0].Index%16 == 0 {
		time.Sleep(20 * time.Millisecond)
	}
	return l.IOnDiskStateMachine.Update(entries)
}

// TestBackupIsConsistent: a client writes each number to all shards in sequence, while the leaders change. Every backup
// holds exactly what had been written at some point in time, even if it is made on a node that lags in one shard.
func TestBackupIsConsistent(t *testing.T) { virtual(t, testBackupIsConsistent) }
func testBackupIsConsistent(t *testing.T) {
	const shards, backups = 3, 4
	g := startGroup(t, 3, func(c *Config) {
		if c.NodeID != "c" {
			return
		}
		c.intercept = func(shard uint64, m sm.IOnDiskStateMachine) sm.IOnDiskStateMachine {
			if shard == firstDataShard {
				return delayedMachine{m}
			}
			return m
		}
	})
	g.createTopic("numbers", shards)
	ctx, stop := context.WithCancel(t.Context())
	var mu sync.Mutex
	var written int // how many numbers are in all shards
	var running sync.WaitGroup
	running.Go(func() {
		for n := 0; ctx.Err() == nil; n++ {
			for p := range int32(shards) {
				g.append("numbers", p, strconv.Itoa(n))
			}
			mu.Lock()
			written = n + 1
			mu.Unlock()
		}
	})
	running.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			shard := firstDataShard + uint64(i%shards)
			_ = g.nodes[g.leader(shard)].Transfer(within(t, time.Second), shard, uint64(1+i%2))
			time.Sleep(300 * time.Millisecond)
		}
	})
	var files []string
	var least []int
	for i := range backups {
		mu.Lock()
		least = append(least, written)
		mu.Unlock()
		files = append(files, g.nodes[1+i%2].backUp(t))
	}
	stop()
	running.Wait()
	for i, file := range files {
		r := start(t, Config{Dir: t.TempDir(), Restore: file})
		var counts []int
		for p := range int32(shards) {
			counts = append(counts, len(r.values(t, "numbers", p)))
		}
		first, last := counts[0], counts[shards-1]
		if last < least[i] || first-last > 1 || !slices.IsSortedFunc(counts, func(a, b int) int { return b - a }) {
			t.Errorf("backup %d: the shards have %v numbers, all had %d before", i, counts, least[i])
		}
		must(t, r.stop())
	}
}

// TestRestoredCluster: a cluster of new nodes with different names continues from a backup. It survives restarts, and a
// node that joins it gets all data.
func TestRestoredCluster(t *testing.T) { virtual(t, testRestoredCluster) }
func testRestoredCluster(t *testing.T) {
	old := start(t, Config{Dir: t.TempDir(), DataShards: 3})
	ctx := within(t, testenv.Patience)
	_, err := old.CreateTopic(ctx, "orders", 3)
	must(t, err)
	// The new cluster ignores the member list of the old one.
	members := bus.Doc{Key: membership.DocumentKey, Value: []byte(`{"format":1}`)}
	_, err = old.Transact(ctx, bus.Txn{Shard: bus.MetaShard, Puts: []bus.Doc{members}})
	must(t, err)
	var want []string
	write := func(text string) {
		_, err := old.Append(ctx, bus.Append{Topic: "orders", Partition: 1, Block: block(text)})
		must(t, err)
	}
	for i := range 20 {
		want = append(want, fmt.Sprint("old ", i))
		write(want[i])
	}
	file := old.backUp(t)
	write("late")
	put := bus.Txn{Shard: firstDataShard, Puts: []bus.Doc{{Key: "key"}}}
	lost, err := old.Transact(ctx, put)
	must(t, err)
	must(t, old.stop())

	g := startGroup(t, 3, func(c *Config) { c.Restore, c.DataShards = file, 1 })
	if n := len(g.nodes[0].shards.Data()); n != 3 {
		t.Fatalf("%d data shards", n)
	}
	// The version of a write made after the backup is not reused for another write.
	put.Fence = &bus.Fence{Key: "key", Version: 0}
	again, err := g.nodes[0].Forwarding().Transact(ctx, put)
	must(t, err)
	if age := time.Since(time.UnixMicro(int64(again.Versions[0]))); age < 0 || age > testenv.Patience {
		t.Errorf("after a restore the version is %d, the time %v ago", again.Versions[0], age)
	}
	if _, _, err := g.nodes[0].Forwarding().DocChanges(firstDataShard, lost.Versions[0], ""); err == nil {
		t.Errorf("changes after version %d, which the backup does not have", lost.Versions[0])
	}
	want = append(want, "new")
	g.append("orders", 1, "new")
	for i := range g.nodes {
		g.wantValues(i, "orders", 1, want)
	}
	joined := g.add("d")
	g.awaitMembers("a", "b", "c", "d")
	g.wantValues(joined, "orders", 1, want)
	g.nodes[0].maintenance.CompactRaftLog(t.Context())
	g.stop(0)
	g.append("orders", 1, "more")
	g.restart(0)
	g.wantValues(0, "orders", 1, append(want, "more"))
}

// TestInvalidRestores: a restore is refused if the backup is damaged, if the directory has other data, or if the other
// nodes were restored from a different backup.
func TestInvalidRestores(t *testing.T) { virtual(t, testInvalidRestores) }
func testInvalidRestores(t *testing.T) {
	source := start(t, Config{Dir: t.TempDir()})
	ctx := within(t, testenv.Patience)
	if _, err := source.CreateTopic(ctx, "orders", 1); err != nil {
		t.Fatal(err)
	}
	for range 100 {
		if _, err := source.Append(ctx, bus.Append{Topic: "orders", Block: block("a record")}); err != nil {
			t.Fatal(err)
		}
	}
	file := source.backUp(t)
	content, err := os.ReadFile(file)
	must(t, err)
	refused := func(c Config, code string) {
		t.Helper()
		n, err := Open(t.Context(), c)
		if err == nil {
			must(t, serve(t, n).stop())
		}
		if f := fault.As(err); f == nil || f.Code != code {
			t.Errorf("%v, want %s", err, code)
		}
	}
	bad := filepath.Join(t.TempDir(), "bad")
	for name, change := range map[string]func([]byte) []byte{
		"empty":   func([]byte) []byte { return nil },
		"other":   func([]byte) []byte { return []byte("a text") },
		"cut":     func(b []byte) []byte { return b[:len(b)-1] },
		"longer":  func(b []byte) []byte { return append(b, 0) },
		"a state": func(b []byte) []byte { b[200] ^= 1; return b },
		"records": func(b []byte) []byte { b[len(b)-300] ^= 1; return b },
		"the sum": func(b []byte) []byte { b[len(b)-1] ^= 1; return b },
	} {
		t.Log(name)
		must(t, os.WriteFile(bad, change(bytes.Clone(content)), 0o600))
		dir := t.TempDir()
		refused(Config{Dir: dir, Restore: bad}, "invalid_backup")
		if name != "records" {
			continue
		}
		refused(Config{Dir: dir}, "restore_interrupted")
		r := start(t, Config{Dir: dir, Restore: file})
		if got := r.values(t, "orders", 0); len(got) != 100 {
			t.Errorf("%d records after the second try", len(got))
		}
		must(t, r.stop())
		must(t, os.Remove(bad))
		must(t, start(t, Config{Dir: dir, Restore: bad}).stop()) // the directory is already in use, whichever backup it came from
		refused(Config{Dir: dir, Restore: source.backUp(t)}, "not_empty")
	}
	refused(Config{Dir: t.TempDir(), Restore: filepath.Join(t.TempDir(), "none")}, "invalid_backup")
	must(t, source.stop())
	refused(Config{Dir: source.config.Dir, Restore: file}, "not_empty")

	g := newGroup(t, 2, func(c *Config) { c.DataShards = 1 })
	g.configs[0].Restore = file
	g.open(0)
	refused(listening(t, g.configs[1]), "other_cluster")
}

// TestRepeatedRestore: a node that is restarted with the same restore setting keeps its data, and logs that.
func TestRepeatedRestore(t *testing.T) { virtual(t, testRepeatedRestore) }
func testRepeatedRestore(t *testing.T) {
	source := start(t, Config{Dir: t.TempDir()})
	config := Config{Dir: t.TempDir(), Restore: source.backUp(t)}
	must(t, source.stop())
	for _, kept := range []bool{false, true} {
		var messages bytes.Buffer
		config.Logger = slog.New(slog.NewTextHandler(&messages, nil))
		must(t, start(t, config).stop())
		if strings.Contains(messages.String(), "the backup is not restored") != kept {
			t.Errorf("data kept: %v, messages:\n%s", kept, messages.String())
		}
	}
}

// slowWriter is a writer that takes some time for each write.
type slowWriter time.Duration

func (r slowWriter) Write(p []byte) (int, error) {
	time.Sleep(time.Duration(r))
	return len(p), nil
}

// TestBackupYieldsToClients: while clients write, a backup pauses much longer than it works. A slow receiver does not
// lengthen the pauses.
func TestBackupYieldsToClients(t *testing.T) {
	t.Parallel()
	const writes, work = 10, time.Millisecond
	for _, c := range []struct {
		receiver, work time.Duration
		idle           bool
		want           time.Duration
	}{
		{0, work, false, writes * (yieldShare + 1) * work},
		{0, work, true, writes * work},
		{time.Second, work, false, writes * (work + time.Second)},
		{0, time.Minute, false, writes * (time.Minute + maxYield)}, // the backup was waiting for another node
	} {
		synctest.Test(t, func(t *testing.T) {
			entries := uint64(0)
			y := &yieldingWriter{ctx: t.Context(), to: slowWriter(c.receiver), resumed: time.Now(), applied: func() uint64 {
				if !c.idle {
					entries++
				}
				return entries
			}}
			began := time.Now()
			for range writes {
				time.Sleep(c.work)
				_, err := y.Write(nil)
				must(t, err)
			}
			if took := time.Since(began); took != c.want {
				t.Errorf("%+v: %v", c, took)
			}
		})
	}
}
