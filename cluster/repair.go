package cluster

import (
	"context"
	"slices"

	"leat/cluster/repair"
)

// checkRecords checks the records of all shards in the background, until ctx ends.
func (n *Node) checkRecords(ctx context.Context) {
	repair.Check(ctx, func() (all []*repair.Shard) {
		for _, s := range n.shards.here() {
			all = append(all, s.repairs)
		}
		return all
	})
}

// copies returns the other nodes as the source of records that are damaged on this one, nil if there are none.
func (p *peers) copies() repair.Others {
	if p.network == nil {
		return nil
	}
	return copies{p}
}

type copies struct{ peers *peers }

// Names implements repair.Others.
func (c copies) Names() (names []string) {
	for _, other := range c.peers.members().others {
		if other.status.Load() != nil {
			names = slices.Insert(names, 0, other.ID)
		} else {
			names = append(names, other.ID)
		}
	}
	return names
}

// Records implements repair.Others.
func (c copies) Records(ctx context.Context, node string, r *repair.Range, a *repair.Run) error {
	return c.peers.network.CallLarge(ctx, node, "Records", r, a)
}
