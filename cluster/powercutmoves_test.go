package cluster

import (
	"fmt"
	"testing"
	"time"

	"leat/internal/simnet"
	"leat/internal/testenv"
	"leat/log/crashfs"
)

// TestPowerCutWhileShardsMove: a node loses power several times while it gains and loses replicas. Each time it
// restarts with what a disk may have kept. In the end it has its share of the replicas, and every node has all records.
func TestPowerCutWhileShardsMove(t *testing.T) { virtual(t, testPowerCutWhileShardsMove) }
func testPowerCutWhileShardsMove(t *testing.T) {
	testenv.Slow(t)
	r := testenv.Rand(t)
	g := startGroup(t, 3)
	g.createTopic("orders", 3)
	var want []string
	write := func(text string) {
		t.Helper()
		want = append(want, text)
		for p := range int32(3) {
			g.append("orders", p, text)
		}
	}
	write("three members")
	disk := crashfs.New(r.Uint64())
	mount := func(c *Config) { c.FS = disk.FS() }
	d := g.add("d", mount)
	for cut := range 4 {
		write(fmt.Sprint("cut ", cut))
		<-time.After(time.Duration(r.Int64N(int64(2 * time.Second))))
		g.disconnect(d, (*simnet.Host).PowerOff) // from now on, nobody relies on what the node stores
		disk = disk.Crash()
		g.stop(d)
		mount(&g.configs[d])
		g.open(d)
	}
	g.awaitMembers("a", "b", "c", "d")
	g.placed(4, "a", "b", "c", "d")
	for i := range g.nodes {
		for p := range int32(3) {
			g.wantValues(i, "orders", p, want)
		}
	}
}
