package version

import (
	"context"
	"fmt"
	"time"

	"leat/cluster/members"
	"leat/cluster/peer"
	"leat/internal/fault"
	"leat/internal/feature"
)

// A node skips raft commands that it does not know, so its replicas would diverge if its release were older than the
// cluster version. The other nodes therefore refuse all connections from such a node. They also refuse its startup
// handshake, so the node learns that it is too old before it starts raft.

// Note implements peer.Versions.
func (v *Tracker) Note(hello peer.Hello) { v.learn(hello.ClusterVersion) }

// Vet implements peer.Versions. It returns an error if the node that sent hello runs a release that is too old.
// Releases up to 0.5 all send the same handshake, so Vet fetches the node's status to tell them apart.
func (v *Tracker) Vet(ctx context.Context, hello peer.Hello, mayCall bool) error {
	supported, exact := hello.Supported()
	release := supported.String()
	if !exact {
		release += " or earlier"
	}
	if supported < v.Active() {
		return v.refuse(hello.Node, release)
	}
	if exact || !mayCall {
		return nil
	}
	other := v.peers.Members().Others[hello.Replica]
	if other == nil {
		return fmt.Errorf("node %q is no member", hello.Node)
	}
	if feature.Version(other.Supported.Load()) == supported {
		return nil
	}
	_, err := v.peers.FetchStatus(ctx, other)
	return err
}

// CheckStatus records the versions in the status of a member. It returns an error if the member's release is too old.
func (v *Tracker) CheckStatus(other *members.Remote, status *members.Status) error {
	v.learn(status.ClusterVersion)
	before := feature.Version(other.Supported.Swap(uint32(status.Commands)))
	if status.Commands >= v.Active() {
		v.obstacles.Report(taskWorkWith(other.ID), 0, nil)
		return nil
	}
	// Vet accepted this member because its earlier status reported release 0.5. The new status shows a release older
	// than the cluster version, so disconnect the member.
	if before == feature.V05 {
		v.peers.Network.Drop(other.ID, other.ReplicaID)
	}
	return v.refuse(other.ID, status.Commands.String())
}

func taskWorkWith(node string) string { return fmt.Sprintf("work with node %q", node) }

// refuse returns the error for a node whose release is too old, and shows it in the status of the cluster.
func (v *Tracker) refuse(node, release string) error {
	active := v.Active()
	err := fault.New(fault.Conflict, peer.CodeOldRelease,
		"node %q runs release %s, and the version of the cluster is %s: start it with release %[3]s or later",
		node, release, active)
	if active == feature.Oldest {
		err = fault.New(fault.Conflict, peer.CodeOldRelease,
			"node %q runs release %s, which cannot work beside release %s: stop all nodes and then start them with the "+
				"new release, or first upgrade all nodes to %s, one at a time", node, release, v.Supported, active)
	}
	v.obstacles.Report(taskWorkWith(node), 0, err)
	return err
}

// CheckOthers returns an error if a running member has a release before feature.Oldest, or if ctx has ended. A starting
// node calls it before changing its data directory, so that it can still be rolled back to that member's release.
//
// If the cluster version is already above feature.Oldest, CheckOthers ignores such a member, because the cluster has
// excluded it.
func (v *Tracker) CheckOthers(ctx context.Context, timeout time.Duration) error {
	if v.peers.IsLone() {
		return nil
	}
	for _, hello := range v.peers.CollectHellos(ctx, timeout) {
		if err := v.Vet(ctx, hello, true); peer.IsOldRelease(err) && v.Active() == feature.Oldest {
			return err
		}
	}
	return ctx.Err()
}
