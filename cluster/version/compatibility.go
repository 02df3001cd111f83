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

// Vet implements peer.Versions. It returns an error if the node that sent hello runs a release that is too old, and
// shows that error in the status of the cluster.
func (v *Tracker) Vet(hello peer.Hello) (err error) {
	switch active := v.Active(); {
	case hello.Supports >= max(active, feature.Oldest):
		return nil
	case active < feature.Oldest:
		err = fault.New(fault.Conflict, peer.CodeOldRelease,
			"node %q runs release %s, which cannot work beside release %s: first upgrade all nodes to %s, one at a time, "+
				"or stop all nodes and then start them with %[3]s", hello.Node, hello.Supports, v.Supported, feature.Oldest)
	default:
		err = fault.New(fault.Conflict, peer.CodeOldRelease,
			"node %q runs release %s, and the version of the cluster is %s: start it with release %[3]s or later",
			hello.Node, hello.Supports, active)
	}
	v.obstacles.Report(taskWorkWith(hello.Node), 0, err)
	return err
}

// NoteStatus implements members.Versions. A member that has answered a poll has passed Vet.
func (v *Tracker) NoteStatus(other *members.Remote, status *members.Status) {
	v.learn(status.ClusterVersion)
	v.obstacles.Report(taskWorkWith(other.ID), 0, nil)
}

func taskWorkWith(node string) string { return fmt.Sprintf("work with node %q", node) }

// CheckOthers returns an error if a running member has a release before feature.Oldest, or if ctx has ended. A starting
// node calls it before changing its data directory, so that it can still be rolled back to that member's release.
// CheckOthers ignores such a member if another one reports a version that has excluded it already.
//
// After a successful call, the version is at least feature.Oldest. The node must not announce that version earlier: the
// other members would disconnect the old one, and could lose their majority because of a node that does not even start.
func (v *Tracker) CheckOthers(ctx context.Context, timeout time.Duration) error {
	if v.peers.IsLone() {
		return nil
	}
	for _, hello := range v.peers.CollectHellos(ctx, timeout) {
		if err := v.Vet(hello); err != nil && v.Active() < feature.Oldest {
			return err
		}
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	v.learn(feature.Oldest)
	return nil
}
