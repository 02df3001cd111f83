package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"leat/cluster/members"
	"leat/cluster/peer"
	"leat/cluster/version"
	"leat/internal/fault"
	"leat/internal/feature"
	"leat/internal/testenv"
	"leat/log/bus"
)

const (
	// v06 is the version that a cluster of release 0.6 has stored.
	v06 feature.Version = 47
	// vNext is the version of a future release.
	vNext = feature.Latest + 1
)

// newest stands for a feature of this release.
var newest = feature.Feature{Since: feature.Latest, Name: "teleportation"}

// startAt starts a cluster of one node for each version. A node with version 0 is late, and is not started.
func startAt(t *testing.T, versions ...feature.Version) *group {
	t.Helper()
	g := newGroup(t, len(versions), func(c *Config) { c.DataShards = 1 })
	g.startAt(versions...)
	return g
}

// startAt starts the nodes whose version is not 0, and waits until they are ready.
func (g *group) startAt(versions ...feature.Version) {
	g.t.Helper()
	for i, v := range versions {
		if v != 0 {
			g.configs[i].supported = v
			g.open(i)
		}
	}
	for i, v := range versions {
		if v != 0 {
			g.nodes[i].awaitReady(g.t)
		}
	}
}

// restartAt replaces a running node by one that supports another version.
func (g *group) restartAt(i int, v feature.Version) {
	g.t.Helper()
	g.stop(i)
	g.configs[i].supported = v
	g.restart(i)
}

// wantVersion checks that the running nodes have a version now, and still have it after several chances to raise it.
func (g *group) wantVersion(want feature.Version) {
	g.t.Helper()
	for range 2 {
		for i, n := range g.nodes {
			if n == nil {
				continue
			}
			must(g.t, n.Topics.Barrier(within(g.t, testenv.Patience), bus.MetaShard))
			if got := n.Admin.Version(); got != want {
				g.t.Fatalf("node %d has version %s, want %s", i, got, want)
			}
		}
		time.Sleep(4 * members.PollEvery)
	}
}

func (g *group) wantHeldBack(want string) {
	g.t.Helper()
	if got := fmt.Sprint(g.nodes[0].Admin.VersionStatus().HeldBackBy); got != want {
		g.t.Errorf("the version is held back by %s, want %s", got, want)
	}
}

// storeVersion overwrites the stored version, and waits until the running nodes have applied that.
func (g *group) storeVersion(v feature.Version) {
	time.Sleep(2 * members.PollEvery) // a node that has just started would replace a version below feature.Oldest
	g.do(bus.MetaShard, func(n *running) error {
		_, err := n.Transact(within(g.t, testenv.Patience), bus.Txn{Shard: bus.MetaShard, Puts: []bus.Doc{version.Doc(v)}})
		return err
	})
	g.wantStored(v)
}

// wantStored waits until the running nodes have a version in their metadata.
func (g *group) wantStored(v feature.Version) {
	for _, n := range g.nodes {
		testenv.Eventually(g.t, "the version is applied", func() bool { return n == nil || n.version.Stored() == v })
	}
}

func TestFirstVersion(t *testing.T) {
	t.Parallel()
	const oldest, latest = feature.Oldest, feature.Latest
	for name, c := range map[string]struct {
		founders []feature.Version
		want     feature.Version
	}{
		"a late founder": {[]feature.Version{latest, latest, 0}, latest},
		"mixed":          {[]feature.Version{vNext, latest, oldest}, oldest},
		"mixed and late": {[]feature.Version{vNext, latest, 0}, latest},
	} {
		runVirtual(t, name, func(t *testing.T) { startAt(t, c.founders...).wantVersion(c.want) })
	}
}

func TestNoVersionBeforeFirstMajority(t *testing.T) { virtual(t, testNoVersionBeforeFirstMajority) }
func testNoVersionBeforeFirstMajority(t *testing.T) {
	g := newGroup(t, 3, func(c *Config) { c.DataShards = 1 })
	g.open(0)
	if s := g.nodes[0].Admin.VersionStatus(); s.Active != 0 || s.HeldBackBy != nil {
		t.Errorf("the first founder reports %+v", s)
	}
	g.startAt(0, feature.Latest, 0)
	g.nodes[0].awaitReady(t)
	if s := g.nodes[0].Admin.VersionStatus(); s.Active != feature.Latest {
		t.Errorf("with a majority, it reports %+v", s)
	}
}

func TestVersionOfRestoredBackup(t *testing.T) { virtual(t, testVersionOfRestoredBackup) }
func testVersionOfRestoredBackup(t *testing.T) {
	file := startAt(t, feature.Oldest, feature.Oldest, 0).anyNode().backUp(t)
	if got := start(t, Config{Dir: t.TempDir(), Restore: file}).Admin.Version(); got != feature.Latest {
		t.Errorf("a single node has version %s", got)
	}
	g := newGroup(t, 3, func(c *Config) { c.Restore = file })
	g.startAt(feature.Latest, feature.Latest, 0)
	g.wantVersion(feature.Latest)
	_, err := Open(t.Context(), Config{Dir: t.TempDir(), Restore: file, supported: feature.Oldest - 1})
	wantFault(t, err, fault.Unsupported, "unknown_format")
}

// TestVersionIsRaised: the version is raised only when all members support it at the same time. So a node can be rolled
// back until the last one is upgraded.
func TestVersionIsRaised(t *testing.T) { virtual(t, testVersionIsRaised) }
func testVersionIsRaised(t *testing.T) {
	g := startAt(t, vNext, vNext, feature.Oldest)
	g.wantVersion(feature.Oldest)
	g.wantHeldBack("[{c true 0.8}]")
	a := g.nodes[0]
	wantFault(t, a.version.Require(t.Context(), newest), fault.Unavailable, "not_ready")

	g.stop(1)
	g.restartAt(2, vNext)
	g.wantVersion(feature.Oldest)
	g.startAt(0, feature.Latest, 0)
	g.wantVersion(feature.Latest)
	g.wantHeldBack("[{b true 0.9}]")
	must(t, a.version.Require(t.Context(), newest))

	g.restartAt(1, vNext)
	g.wantVersion(vNext)
	g.wantHeldBack("[]")
	g.stop(1)
	g.configs[1].supported = feature.Latest
	_, err := Open(t.Context(), listening(t, g.configs[1]))
	wantFault(t, err, fault.Unsupported, "unknown_format")
	g.startAt(0, vNext, 0)
}

// TestUpgradeWithoutAMember: the cluster has the oldest version until the absent member is removed.
func TestUpgradeWithoutAMember(t *testing.T) {
	t.Parallel()
	for _, stored := range []feature.Version{0, v06, feature.V07, feature.Oldest} {
		runVirtual(t, fmt.Sprint(uint8(stored)), func(t *testing.T) {
			g := startAt(t, feature.Oldest, feature.Oldest, 0)
			g.storeVersion(stored)
			g.stop(0)
			g.stop(1)
			g.startAt(feature.Latest, feature.Latest, 0)
			g.wantVersion(feature.Oldest)
			g.wantStored(feature.Oldest)
			if held := g.nodes[0].Admin.VersionStatus().HeldBackBy; !slices.Equal(held, []feature.Member{{ID: "c"}}) {
				t.Errorf("the version is held back by %v", held)
			}
			g.changeMembers(func(ctx context.Context, n *running) (bus.Member, error) { return n.RemoveMember(ctx, "c") })
			testenv.Eventually(t, "the version is raised", func() bool { return g.nodes[0].Admin.Version() == feature.Latest })
		})
	}
}

// TestOldestVersionIsStored: a cluster of release 0.8 has still stored 0.7, because a member is down. The first upgraded
// node stores 0.8 although it does not lead, so that the others refuse release 0.7 after a restart too.
func TestOldestVersionIsStored(t *testing.T) { virtual(t, testOldestVersionIsStored) }
func testOldestVersionIsStored(t *testing.T) {
	g := startAt(t, feature.Oldest, feature.Oldest, feature.Oldest, feature.Oldest, 0)
	g.storeVersion(feature.V07)
	time.Sleep(4 * members.PollEvery)
	g.wantStored(feature.V07) // otherwise the upgraded node has nothing to do
	upgraded := g.follower(bus.MetaShard)
	g.restartAt(upgraded, feature.Latest)
	if n := g.nodes[upgraded]; n.version.Stored() != feature.Oldest || n.shards.Meta().Leads() {
		t.Errorf("the node is ready with version %s, or leads", n.version.Stored())
	}
	g.wantStored(feature.Oldest)
}

// TestNewNodesLearnTheVersion: a late founder or a joining node is refused if its release is too old. Otherwise it
// learns the version before it has any metadata. In a restored cluster, a joining node gets the metadata only with a
// snapshot.
func TestNewNodesLearnTheVersion(t *testing.T) { virtual(t, testNewNodesLearnTheVersion) }
func testNewNodesLearnTheVersion(t *testing.T) {
	file := start(t, Config{Dir: t.TempDir()}).backUp(t)
	g := newGroup(t, 3, func(c *Config) { c.Restore = file })
	g.startAt(feature.Latest, feature.Latest, 0)
	refuse := func(c *Config) {
		old := *c
		old.supported = feature.Oldest
		_, err := Open(t.Context(), listening(t, old))
		wantFault(t, err, fault.Conflict, peer.CodeOldRelease)
		if !strings.Contains(err.Error(), "runs release 0.8, and the version of the cluster is 0.9") {
			t.Errorf("the node says: %v", err)
		}
	}
	learns := func(i int) {
		n := g.nodes[i]
		if got := n.Admin.Version(); got != feature.Latest {
			t.Errorf("node %d starts with version %s", i, got)
		}
		n.awaitReady(t)
		if got := n.version.Stored(); got != feature.Latest {
			t.Errorf("node %d has stored version %s", i, got)
		}
	}
	refuse(&g.configs[2])
	g.open(2)
	learns(2)
	learns(g.add("d", refuse))
}

// TestVersionIsAwaited: a cluster that has no version yet does not act as an old one.
func TestVersionIsAwaited(t *testing.T) { virtual(t, testVersionIsAwaited) }
func testVersionIsAwaited(t *testing.T) {
	g := newGroup(t, 3, func(c *Config) { c.DataShards = 1 })
	for i := range 2 {
		g.open(i)
		g.nodes[i].life.stopping.Store(true) // it answers no polls, so the founders cannot agree on a version
	}
	a := g.nodes[0]
	must(t, a.shards.ConfirmShard(within(t, testenv.Patience), bus.MetaShard))
	wantFault(t, a.version.Require(within(t, time.Second), newest), fault.Unavailable, "no_quorum")
	wantFault(t, a.Topics.Barrier(within(t, time.Second), bus.MetaShard), fault.Unavailable, "no_quorum")
	for i := range 2 {
		g.nodes[i].life.stopping.Store(false)
	}
	g.wantVersion(feature.Latest)
}

// TestRaiseDisconnectsOlderNode: a node that was rolled back while the raise was being committed is disconnected.
func TestRaiseDisconnectsOlderNode(t *testing.T) { virtual(t, testRaiseDisconnectsOlderNode) }
func testRaiseDisconnectsOlderNode(t *testing.T) {
	g := startAt(t, feature.Latest, feature.Latest, feature.Oldest)
	old := g.nodes[2]
	g.nodes[2] = nil
	old.HandOver(within(t, testenv.Patience)) // it then answers no polls, so only its hellos tell its version
	g.storeVersion(feature.Latest)
	g.wantVersion(feature.Latest)
	g.createTopic("later", 1)
	time.Sleep(4 * members.PollEvery)
	if _, found := old.Topic("later"); found {
		t.Error("the older node still gets entries")
	}
}
