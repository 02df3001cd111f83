package cluster

import (
	"context"
	"slices"

	"leat/cluster/members"
	"leat/cluster/payloadrepair"
	"leat/cluster/repair"
)

// checkRecords scans the records of all local replicas for damage in the background, until ctx ends.
func (n *Node) checkRecords(ctx context.Context) {
	repair.Check(ctx, func() (all []*repair.Shard) {
		for _, s := range n.shards.Locals() {
			all = append(all, s.Repairs)
		}
		return all
	})
}

// copies returns the other nodes, from which damaged records are repaired. It returns nil if the node has no cluster.
func (n *Node) copies() otherCopies {
	if n.peers.IsLone() {
		return nil
	}
	return copies{n.peers}
}

// otherCopies are the other nodes, from which damaged records and payload files are repaired.
type otherCopies interface {
	repair.Others
	payloadrepair.Others
}

// copies implements otherCopies.
type copies struct{ peers *members.Peers }

// Names implements repair.Others.
func (c copies) Names() (names []string) {
	for _, other := range c.peers.Members().Others {
		if other.Status() != nil {
			names = slices.Insert(names, 0, other.ID)
		} else {
			names = append(names, other.ID)
		}
	}
	return names
}

// Records implements repair.Others.
func (c copies) Records(ctx context.Context, node string, r *repair.Range, a *repair.Run) error {
	return c.peers.Network.CallLarge(ctx, node, "Records", r, a)
}

// Blocks implements payloadrepair.Others.
func (c copies) Blocks(ctx context.Context, node string, r *payloadrepair.BlocksRequest, blocks *[]byte) error {
	return c.peers.Network.CallLarge(ctx, node, "Blocks", r, blocks)
}
