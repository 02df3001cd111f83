package cluster

import (
	"context"

	"leat/cluster/proposal"
)

// After04 reports whether all members are known to have a release after 0.4.
func (t *Topics) After04(ctx context.Context) bool {
	return t.commands.everywhere(ctx, proposal.KindFollowing) == nil // the last command that came after 0.4
}
