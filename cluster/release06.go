package cluster

import (
	"context"

	"leat/cluster/proposal"
)

// After06 reports whether all members are known to have a release after 0.6.
func (t *Topics) After06(ctx context.Context) bool {
	return t.commands.everywhere(ctx, proposal.KindAfter06) == nil
}
