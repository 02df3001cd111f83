package cluster

import (
	"context"

	"leat/cluster/proposal"
)

// After05 reports whether all members are known to have a release after 0.5.
func (t *Topics) After05(ctx context.Context) bool {
	return t.commands.everywhere(ctx, proposal.KindAfter05) == nil
}
