package cluster

import (
	"testing"

	"leat/cluster/membership"
	"leat/log"
)

// publicID returns the ID of a group, on which all its running nodes have to agree.
func (g *group) publicID() (id string) {
	g.t.Helper()
	for i, n := range g.nodes {
		if n == nil {
			continue
		}
		own, ok := n.PublicID()
		if !ok || id != "" && own != id {
			g.t.Fatalf("node %d has the ID %q, another one %q", i, own, id)
		}
		id = own
	}
	return id
}

// asRelease04 gives a node a data directory as release 0.4 would create it.
func asRelease04(t *testing.T, c Config) {
	t.Helper()
	c.FS = log.OS()
	c = c.withDefaults()
	id, _, err := membership.Load(c.settings())
	must(t, err)
	id.PublicID = ""
	must(t, id.Save(c.settings()))
}

// TestPublicIDOfNewClusters: a new cluster has an ID of its own, also if it is restored from a backup. It keeps that
// after a restart, and a node that joins has it too.
func TestPublicIDOfNewClusters(t *testing.T) { virtual(t, testPublicIDOfNewClusters) }
func testPublicIDOfNewClusters(t *testing.T) {
	seen := map[string]bool{sharedID: true, "": true}
	wantNew := func(what, id string) {
		t.Helper()
		if seen[id] {
			t.Errorf("%s has the ID %q", what, id)
		}
		seen[id] = true
	}
	dir := t.TempDir()
	alone := start(t, Config{Dir: dir, DataShards: 1})
	id, _ := alone.PublicID()
	wantNew("a single node", id)
	must(t, alone.stop())
	if again, _ := start(t, Config{Dir: dir}).PublicID(); again != id {
		t.Errorf("a restart changes the ID from %q to %q", id, again)
	}

	g := startGroup(t, 3, func(c *Config) { c.DataShards = 1 })
	id = g.publicID()
	wantNew("a cluster", id)
	file := g.anyNode().backUp(t)
	g.stop(0)
	g.restart(0)
	g.nodes[g.add("d")].awaitReady(t)
	if now := g.publicID(); now != id {
		t.Errorf("the ID has changed from %q to %q", id, now)
	}
	wantNew("a restored cluster", startGroup(t, 3, func(c *Config) { c.Restore = file }).publicID())
	id, _ = start(t, Config{Dir: t.TempDir(), Restore: file}).PublicID()
	wantNew("a restored node", id)
}

// TestPublicIDOfRelease04: a cluster that was first started with release 0.4 keeps its ID, even if one of its founders
// creates its data directory with a later release.
func TestPublicIDOfRelease04(t *testing.T) { virtual(t, testPublicIDOfRelease04) }
func testPublicIDOfRelease04(t *testing.T) {
	c := Config{Dir: t.TempDir(), DataShards: 1}
	asRelease04(t, c)
	if id, _ := start(t, c).PublicID(); id != sharedID {
		t.Errorf("a single node has the ID %q", id)
	}
	g := startGroup(t, 3, func(c *Config) {
		c.DataShards = 1
		if c.NodeID != "c" {
			asRelease04(t, *c)
		}
	})
	if id := g.publicID(); id != sharedID {
		t.Errorf("a cluster has the ID %q", id)
	}
}
