package cluster

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"leat/cluster/backup"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
)

// content returns the first offset and the records of every partition of every topic.
func (r *running) content(t testing.TB) map[string][]string {
	t.Helper()
	all := make(map[string][]string)
	for _, topic := range r.ListTopics() {
		for i := range topic.Partitions {
			p, err := r.Partition(topic.Name, i)
			must(t, err)
			all[fmt.Sprintf("%s/%d", topic.Name, i)] = append([]string{fmt.Sprint(p.First)}, r.values(t, topic.Name, i)...)
		}
	}
	return all
}

// changingCluster is a cluster that is modified between backups.
type changingCluster struct {
	*group
	rng     *rand.Rand
	written int
}

func (c *changingCluster) write(topic string, partitions int32) {
	for range 20 + c.rng.IntN(20) {
		c.append(topic, c.rng.Int32N(partitions), fmt.Sprint("record ", c.written))
		c.written++
	}
}

func (c *changingCluster) trim(topic string) {
	p, err := c.nodes[c.leader(bus.MetaShard)].Partition(topic, 0)
	must(c.t, err)
	first := p.First + log.Offset(c.rng.Int64N(int64(p.Next-p.First)+1))
	c.do(p.Shard, func(n *running) error {
		_, _, err := n.Forwarding().DeleteBefore(within(c.t, testenv.Patience), topic, 0, first)
		return err
	})
}

func (c *changingCluster) recreate(topic string) {
	c.do(bus.MetaShard, func(n *running) error { return n.Forwarding().DeleteTopic(within(c.t, testenv.Patience), topic) })
	c.createTopic(topic, 1)
}

func (c *changingCluster) grow(topic string, partitions int32) {
	c.do(bus.MetaShard, func(n *running) error {
		_, err := n.Forwarding().GrowTopic(within(c.t, testenv.Patience), topic, partitions)
		return err
	})
	testenv.Eventually(c.t, "every node knows the new partitions", func() bool {
		return !slices.ContainsFunc(c.nodes, func(n *running) bool { _, err := n.Partition(topic, partitions-1); return err != nil })
	})
}

// join adds a node that gets all its data from snapshots, and changes a leader.
func (c *changingCluster) join(id string) {
	leader := c.leader(firstDataShard)
	must(c.t, c.nodes[leader].Transfer(within(c.t, testenv.Patience), firstDataShard, uint64(1+(leader+1)%3)))
	for _, n := range c.nodes {
		n.maintenance.CompactRaftLog(c.t.Context())
	}
	c.add(id)
	c.awaitMembers("a", "b", "c", id)
}

// TestIncrementalBackups: a chain of backups restores the state at the time of the last one, whatever happened between
// them and whichever node made them.
func TestIncrementalBackups(t *testing.T) { virtual(t, testIncrementalBackups) }
func testIncrementalBackups(t *testing.T) {
	testenv.Slow(t)
	c := &changingCluster{group: startGroup(t, 3), rng: testenv.Rand(t)}
	c.createTopic("kept", 2)
	c.createTopic("again", 2)
	rounds := []func(){
		func() { c.write("kept", 2); c.write("again", 2) },
		func() { c.write("kept", 2); c.trim("kept") },
		func() { c.recreate("again"); c.write("again", 1) },
		func() {},
		func() { c.grow("kept", 4); c.write("kept", 4) },
		func() { c.join("d"); c.write("kept", 4); c.trim("kept") },
		func() { c.write("again", 1) },
	}
	dir, names := t.TempDir(), []string{""}
	var want []map[string][]string
	for i, change := range rounds {
		change()
		node := c.nodes[c.rng.IntN(len(c.nodes))]
		if i == len(rounds)-1 {
			node = c.nodes[3]
		}
		names = append(names, filepath.Join(dir, fmt.Sprint(i)))
		node.continueBackup(t, names[i+1], names[max(0, i-c.rng.IntN(2))])
		want = append(want, node.content(t))
	}
	for _, i := range []int{c.rng.IntN(len(want) - 1), len(want) - 1} {
		r := start(t, Config{Dir: t.TempDir(), Restore: names[i+1]})
		if got := r.content(t); !reflect.DeepEqual(got, want[i]) {
			t.Errorf("backup %d restores to %v, want %v", i, got, want[i])
		}
		must(t, r.stop())
	}
}

// TestIncrementalBackupIsSmall: the size of an incremental backup depends only on the new records.
func TestIncrementalBackupIsSmall(t *testing.T) { virtual(t, testIncrementalBackupIsSmall) }
func testIncrementalBackupIsSmall(t *testing.T) {
	r := start(t, Config{Dir: t.TempDir()})
	_, err := r.CreateTopic(within(t, testenv.Patience), "orders", 1)
	must(t, err)
	long := strings.Repeat("x", 100_000)
	for range 50 {
		_, err := r.Append(within(t, testenv.Patience), bus.Append{Topic: "orders", Block: block(long)})
		must(t, err)
	}
	// A backup repeats the records of the last millisecond of its base.
	time.Sleep(time.Millisecond)
	_, err = r.Append(within(t, testenv.Patience), bus.Append{Topic: "orders", Block: block(long)})
	must(t, err)
	dir := t.TempDir()
	first, second := filepath.Join(dir, "first"), filepath.Join(dir, "second")
	r.continueBackup(t, first, "")
	_, err = r.Append(within(t, testenv.Patience), bus.Append{Topic: "orders", Block: block(long)})
	must(t, err)
	r.continueBackup(t, second, first)
	info, err := os.Stat(second)
	must(t, err)
	if info.Size() > 3*int64(len(long)) {
		t.Errorf("%d bytes for one record of %d", info.Size(), len(long))
	}
}

// TestInvalidIncrementalBackups: an incremental backup is refused if another cluster made its base, or if it would
// overwrite a file of its chain. It is only restored together with its whole chain.
func TestInvalidIncrementalBackups(t *testing.T) { virtual(t, testInvalidIncrementalBackups) }
func testInvalidIncrementalBackups(t *testing.T) {
	refused := func(err error, code string, words ...string) {
		t.Helper()
		f := fault.As(err)
		if f == nil || f.Code != code {
			t.Errorf("%v, want %s", err, code)
			return
		}
		for _, word := range words {
			if !strings.Contains(f.Message, word) {
				t.Errorf("%q does not have %q", f.Message, word)
			}
		}
	}
	r := start(t, Config{Dir: t.TempDir()})
	dir := t.TempDir()
	first, second, third := filepath.Join(dir, "first"), filepath.Join(dir, "second"), filepath.Join(dir, "third")
	r.continueBackup(t, first, "")
	r.continueBackup(t, second, first)
	r.continueBackup(t, third, second)
	for _, needed := range []string{first, second, third} {
		_, err := backup.Continue(t.Context(), os.Getenv, third, needed)
		refused(err, "needed_backup", needed)
	}
	restored := start(t, Config{Dir: t.TempDir(), Restore: third})
	for _, older := range []string{first, third} {
		since, err := backup.Continue(t.Context(), os.Getenv, older, filepath.Join(dir, "fourth"))
		must(t, err)
		_, _, err = restored.Backup(within(t, testenv.Patience), since)
		refused(err, "unknown_backup", since, "full")
	}
	restored.continueBackup(t, filepath.Join(dir, "new"), "")
	must(t, restored.stop())
	must(t, r.stop())

	content, err := os.ReadFile(second)
	must(t, err)
	must(t, os.WriteFile(second, content[:len(content)-1], 0o600))
	_, err = Open(t.Context(), Config{Dir: t.TempDir(), Restore: third})
	refused(err, "invalid_backup", second, "incomplete")
	must(t, os.WriteFile(filepath.Join(dir, "a copy"), content, 0o600))
	must(t, start(t, Config{Dir: t.TempDir(), Restore: third}).stop())
	must(t, os.Remove(first))
	data := t.TempDir()
	_, err = Open(t.Context(), Config{Dir: data, Restore: third})
	refused(err, "missing_backup", "a copy", dir)
	must(t, os.WriteFile(first, nil, 0o600)) // a directory in which nothing was restored can be used again
	must(t, start(t, Config{Dir: data}).stop())
}
