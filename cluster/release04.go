package cluster

import (
	"context"

	"leat/cluster/proposal"
)

// After04 reports whether all members are known to have a release after 0.4.
func (t *Topics) After04(ctx context.Context) bool {
	return t.commands.everywhere(ctx, proposal.KindFollowing) == nil // callers propose this command
}

// allowPayloads lets the raft log write payload files once all members have a release after 0.4. Other nodes never see
// these files, but until then an upgraded node can still return to release 0.4, which cannot read them.
func (m *maintenance) allowPayloads() {
	if known := m.topics.commands; known.recorded(proposal.KindAfter04) || known.lowest() >= proposal.KindAfter04 {
		m.raftLog.AllowPayloads()
	}
}

// allowPayloadsAtStart is like allowPayloads, before the first checkpoint. By then a node that has been down may have
// received hundreds of megabytes, which it would write twice.
func (m *maintenance) allowPayloadsAtStart(others releaseSurvey) {
	if m.config.clustered() && others.older == "" && others.unknown == "" {
		m.raftLog.AllowPayloads()
	}
}
