package cluster

import (
	"cmp"
	"context"
	"slices"

	"leat/internal/feature"
	"leat/log/bus"
)

// Version returns the cluster version. The result may be too low while the node is behind; call Topics.Barrier first to
// get the current version.
func (a *Admin) Version() feature.Version { return a.version.Active() }

// Require returns Unavailable "not_ready" if the cluster version lacks f. It confirms the version before it refuses.
func (a *Admin) Require(ctx context.Context, f feature.Feature) error {
	return a.version.Require(ctx, f)
}

// VersionStatus returns the cluster version, and the members that prevent raising it because they are unreachable or
// run an older release. It returns the zero value while a starting node does not know the cluster's first version.
func (a *Admin) VersionStatus() feature.Status {
	s := feature.Status{Active: a.Version(), Supported: a.version.Supported}
	if s.Active >= s.Supported || a.shards.Health.DiskHangs() {
		return s
	}
	if _, founded := a.PublicID(); !founded {
		return feature.Status{}
	}
	for _, other := range a.peers.Members().OtherList {
		m := feature.Member{ID: other.ID}
		if status := other.Status(); status != nil {
			m.Reachable, m.Supported = true, status.Commands
		}
		if m.Supported < s.Supported {
			s.HeldBackBy = append(s.HeldBackBy, m)
		}
	}
	slices.SortFunc(s.HeldBackBy, func(a, b feature.Member) int { return cmp.Compare(a.ID, b.ID) })
	return s
}

// versionMetadata implements version.Metadata with an Admin that does not forward writes, and one that does.
type versionMetadata struct{ admin, forwarding *Admin }

func (m versionMetadata) IsFounded() bool {
	_, founded := m.admin.PublicID()
	return founded
}

func (m versionMetadata) ListVersion(ctx context.Context) (uint64, error) {
	_, listVersion, err := memberStore{m.admin}.Read(ctx)
	return listVersion, err
}

func (m versionMetadata) Transact(ctx context.Context, t bus.Txn) error {
	_, err := m.admin.documents.transact(ctx, t, false)
	return err
}

func (m versionMetadata) Forward(ctx context.Context, t bus.Txn) error {
	_, err := m.forwarding.documents.transact(ctx, t, false)
	return err
}
