package cluster

import (
	"context"

	"leat/cluster/proposal"
)

// After04 reports whether all members are known to have a release after 0.4.
func (t *Topics) After04(ctx context.Context) bool {
	return t.commands.everywhere(ctx, proposal.KindAfter04) == nil
}

// OverlapsCommits reports whether all members are known to support bus.Txn.Follows, and to continue a query whose
// checkpoint is ahead of its state.
func (t *Topics) OverlapsCommits(ctx context.Context) bool {
	return t.commands.everywhere(ctx, proposal.KindFollowing) == nil
}
