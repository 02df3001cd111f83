package cluster

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
)

// flip changes a byte of a value in the stored records of a topic's only partition.
func flip(t testing.TB, dir, value string) (file string) {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(dir, "shards", "2", "p", "*", "*.seg"))
	must(t, err)
	for _, name := range append(names, payloadFiles(filepath.Join(dir, "shards", "2"))...) {
		f, err := os.OpenFile(name, os.O_RDWR, 0) // once, because compaction may replace the file
		must(t, err)
		defer f.Close()
		content, err := io.ReadAll(f)
		must(t, err)
		if at := bytes.Index(content, []byte(value)); at >= 0 {
			_, err = f.WriteAt([]byte{content[at] ^ 8}, int64(at))
			must(t, err)
			return name
		}
	}
	t.Fatalf("%q is in no segment of %s", value, dir)
	return ""
}

// repairs returns what a node reports about damage and repairs in the data shard.
func (r *running) repairs() (damaged, repaired int) {
	shards := r.Shards()
	return len(shards[1].Damaged), shards[1].Repaired
}

// startDamaged starts a cluster with one data shard and some records.
func startDamaged(t *testing.T) (g *group, want []string) {
	g = startGroup(t, 3, func(c *Config) { c.DataShards = 1 })
	g.createTopic("orders", 1)
	for i := range 30 {
		want = append(want, fmt.Sprintf("record %d %s", i, strings.Repeat("x", 2000)))
		g.append("orders", 0, want[i])
	}
	for i := range g.nodes {
		g.wantValues(i, "orders", 0, want)
	}
	return g, want
}

// TestRepairRecords: a node replaces damaged records by those of another one when they are read, and when it checks its
// files in the background.
func TestRepairRecords(t *testing.T) { virtual(t, testRepairRecords) }
func testRepairRecords(t *testing.T) {
	g, want := startDamaged(t)
	for i := range g.nodes {
		flip(t, g.configs[i].Dir, fmt.Sprintf("record %d ", 3+i))
		g.wantValues(i, "orders", 0, want)
		if damaged, repaired := g.nodes[i].repairs(); damaged != 0 || repaired != 1 {
			t.Errorf("node %d has %d damaged places, and %d repaired ones", i, damaged, repaired)
		}
	}
	g.stop(1)
	flip(t, g.configs[1].Dir, "record 7 ")
	g.restart(1)
	testenv.Eventually(t, "the check has repaired the record", func() bool {
		_, repaired := g.nodes[1].repairs()
		return repaired == 1
	})
	g.wantValues(1, "orders", 0, want)
}

// TestDamagedLeader: a leader with damaged records that no running node can replace transfers its leadership. It
// repairs the records once the node that has them is back.
func TestDamagedLeader(t *testing.T) { virtual(t, testDamagedLeader) }
func testDamagedLeader(t *testing.T) {
	g, want := startDamaged(t)
	leader := g.leader(firstDataShard)
	whole := (leader + 1) % 3
	g.stop(whole)
	for i := range g.nodes {
		if i != whole {
			flip(t, g.configs[i].Dir, "record 7 ")
		}
	}
	_, err := g.nodes[leader].Read("orders", 0, 7, 1, nil)
	wantFault(t, err, fault.Unavailable, "not_ready")
	if got := g.nodes[leader].Shards()[1].Damaged; len(got) != 1 || got[0].Topic != "orders" || got[0].From > 7 || got[0].To <= 7 {
		t.Errorf("the node reports %+v", got)
	}
	testenv.Eventually(t, "another node leads", func() bool { return g.leader(firstDataShard) != leader })
	g.append("orders", 0, "later")
	g.restart(whole)
	want = append(want, "later")
	testenv.Eventually(t, "the records are repaired", func() bool {
		damaged, repaired := g.nodes[leader].repairs()
		return damaged == 0 && repaired == 1
	})
	for i := range g.nodes {
		g.wantValues(i, "orders", 0, want)
	}
}

// TestDamagedRecordsOnSingleNode: a single node names the damaged file, and serves all other records.
func TestDamagedRecordsOnSingleNode(t *testing.T) { virtual(t, testDamagedRecordsOnSingleNode) }
func testDamagedRecordsOnSingleNode(t *testing.T) {
	config := Config{Dir: t.TempDir()}
	for _, restarted := range []bool{false, true} {
		n, err := Open(t.Context(), config)
		must(t, err)
		r := run(t, n)
		r.awaitReady(t)
		ctx := within(t, 20*time.Second)
		topic := fmt.Sprintf("orders-%t", restarted)
		_, err = r.CreateTopic(ctx, topic, 1)
		must(t, err)
		for i := range 100 {
			_, err := r.Append(ctx, bus.Append{Topic: topic, Block: block(fmt.Sprintf("%s %d ", topic, i) + strings.Repeat("x", 1000))})
			must(t, err)
		}
		if restarted {
			must(t, r.stop())
		}
		file := flip(t, config.Dir, topic+" 50 ")
		if restarted {
			n, err = Open(t.Context(), config)
			must(t, err)
			r = run(t, n)
			r.awaitReady(t)
		}
		_, err = r.Read(topic, 0, 50, 1, nil)
		wantFault(t, err, fault.Corrupt, "corrupt_record")
		f := fault.As(err)
		if f.Detail["file"] != file {
			t.Errorf("the damaged file is %s, the error says %v", file, f.Detail)
		}
		resume, _ := f.Detail["resume_offset"].(int64)
		for _, at := range []int64{0, 49, resume, 99} {
			frames, err := r.Read(topic, 0, log.Offset(at), 1, nil)
			if err != nil || frames.Empty() {
				t.Errorf("offset %d: %v", at, err)
			}
		}
		_, err = r.Append(ctx, bus.Append{Topic: topic, Block: block("later")})
		must(t, err)
		if !slices.ContainsFunc(r.Shards()[1].Damaged, func(d bus.Damage) bool { return d.File == file }) {
			t.Errorf("the node reports %+v", r.Shards()[1].Damaged)
		}
		must(t, r.stop())
	}
}
