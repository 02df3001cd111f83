package doctor

import (
	"fmt"
	"slices"

	"leat/api"
	"leat/log/bus"
)

const repairDisk = "repair the disk or its volume, or stop the node; its log names the file"

// checkServing reports a node that cannot serve shards for a reason of its own, and else returns the zero Finding.
func checkServing(check, place string, unserved []api.UnservedShard) Finding {
	shards := make(map[bus.Reason][]uint64)
	for _, u := range unserved {
		shards[u.Reason] = append(shards[u.Reason], u.Shard)
	}
	switch {
	case shards[bus.DiskHangs] != nil:
		return Finding{check, StatusFail, place + ": its disk does not respond", repairDisk}
	case shards[bus.CutOff] != nil:
		return Finding{check, StatusFail, fmt.Sprintf("%s: reaches no leader of shard %s", place, joined(shards[bus.CutOff])),
			"check that the other members run, and the network between the raft ports in both directions"}
	case shards[bus.CatchingUp] != nil:
		return Finding{check, StatusFail,
			fmt.Sprintf("%s: is catching up with shard %s", place, joined(shards[bus.CatchingUp])),
			"wait until it is ready before you restart another node"}
	}
	return Finding{}
}

// ownUnserved returns the shards that the node which has answered cannot serve.
func ownUnserved(seen *api.ClusterState) []api.UnservedShard {
	for _, n := range seen.Nodes {
		if n.ID == seen.NodeID {
			return n.Unserved
		}
	}
	return nil
}

// isImpaired reports whether a node cannot be relied on to keep a shard available.
func isImpaired(n *api.NodeState, v *visit, shard uint64) bool {
	return v.unready != "" || slices.ContainsFunc(n.Unserved, func(u api.UnservedShard) bool {
		return u.Shard == shard && u.Reason != bus.NoLeader
	})
}

// betterView returns the cluster as a ready member sees it if the node that was asked cannot serve, and else nil. To a
// node that is cut off, a working cluster seems to have lost its majority.
func betterView(seen *api.ClusterState, visits []visit) *api.ClusterState {
	if checkServing("", "", ownUnserved(seen)) == (Finding{}) {
		return nil
	}
	for _, v := range visits {
		if v.seen != nil && v.unready == "" && len(ownUnserved(v.seen)) == 0 {
			return v.seen
		}
	}
	return nil
}
