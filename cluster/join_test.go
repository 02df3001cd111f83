package cluster

import (
	"context"
	"errors"
	"path/filepath"
	"testing"

	"leat/cluster/membership"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
)

// identityFailingFS is a file system that fails just before the identity of a new node is stored, as in a crash.
type identityFailingFS struct {
	log.FS
	before func()
}

var errCrash = errors.New("a crash")

// Rename fails for the identity file.
func (f identityFailingFS) Rename(old, name string) error {
	if filepath.Base(name) != "identity.json" {
		return f.FS.Rename(old, name)
	}
	f.before()
	return errCrash
}

// TestCrashBeforeIdentityIsSaved: a new node crashes after the other nodes have called it, but before its identity is
// stored. It can still connect when it starts again.
func TestCrashBeforeIdentityIsSaved(t *testing.T) { virtual(t, testCrashBeforeIdentityIsSaved) }
func testCrashBeforeIdentityIsSaved(t *testing.T) {
	g := startGroup(t, 3)
	c := Config{Dir: t.TempDir(), NodeID: "d", Dialer: g.newHost()}
	hostOf(c).Capture()
	g.changeMembers(func(ctx context.Context, n *running) (bus.Member, error) {
		return n.AddMember(ctx, bus.Member{ID: "d", RaftAddress: raftAddress(c), Priority: 1}, 0)
	})
	c.Invitation = g.invitation()
	crashing := listening(t, c)
	crashing.FS = identityFailingFS{log.OS(), func() {
		testenv.Eventually(t, "the others have called", func() bool {
			for _, r := range g.nodes {
				if r.peers.Admission.Knows(membership.Replica{ID: "d", ReplicaID: 4}) {
					return true
				}
			}
			return len(captured(c, "calls")) > len(g.nodes) // a node has reconnected
		})
	}}
	if _, err := Open(t.Context(), crashing); !errors.Is(err, errCrash) {
		t.Fatal(err)
	}
	g.configs, g.nodes = append(g.configs, c), append(g.nodes, nil)
	g.open(3)
	if g.nodes[3] == nil {
		t.FailNow()
	}
	g.nodes[3].awaitReady(t)
	g.awaitMembers("a", "b", "c", "d")
}
