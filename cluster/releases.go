package cluster

import (
	"context"
	"fmt"
	"log/slog"

	"leat/cluster/peer"
	"leat/cluster/proposal"
	"leat/internal/fault"
)

// A node works beside nodes of release 0.4 and later. It proposes their commands and writes their formats without
// asking, even while a member is down. Older releases skip the commands that they do not know, so their replicas would
// diverge. Three rules guard against that:
//
//  1. A node exchanges no raft messages or snapshots with such a node, and answers none of its calls. See vet.
//  2. A node that finds one at its start refuses to start, before it changes its data. See surveyReleases.
//  3. Releases 0.4 and 0.5 lack rule 1, and would pass on what this node proposes. So a node that starts beside them
//     warns if another member is down and may still have an older release. See warnOfUnknown.

// checkRelease returns an error if a node whose highest command is the given one has a release before 0.4.
func (p *peers) checkRelease(other *remote, highest proposal.Kind) (err error) {
	if highest < proposal.LastKindOf04 {
		err = fault.New(fault.Conflict, peer.CodeOldRelease,
			"node %q runs release %s, which cannot work beside release 0.6 or later: stop all nodes and then start them "+
				"with the new release, or first upgrade all nodes to 0.5, one at a time", other.ID, oldRelease(highest))
		if other.commands.Swap(0) != 0 { // it had a later release before, so vet has accepted its connections
			p.network.Drop(other.ID, other.ReplicaID)
		}
	}
	p.obstacles.Report(fmt.Sprintf("work with node %q", other.ID), 0, err)
	return err
}

// oldRelease names a release before 0.4 by its highest command.
func oldRelease(highest proposal.Kind) string {
	switch {
	case highest == 0:
		return "0.1"
	case highest <= proposal.KindCopy:
		return "0.2"
	}
	return "0.3"
}

// vet returns nil if a node whose hello lacks After05 has release 0.4 or 0.5. The hello does not tell these from older
// releases, so vet asks the node for its status unless it has done so before.
func (p *peers) vet(ctx context.Context, hello peer.Hello) error {
	other := p.members().others[hello.Replica]
	if other == nil {
		return fmt.Errorf("node %q is no member", hello.Node)
	}
	if proposal.Kind(other.commands.Load()) >= proposal.LastKindOf04 {
		return nil
	}
	_, err := p.fetchStatus(ctx, other)
	return err
}

// releaseSurvey is what a starting node has found out about the releases of the other members.
type releaseSurvey struct {
	older   string // the name of a member with release 0.4 or 0.5, if there is one
	unknown string // the name of a member that has not told its release, if there is one
}

// surveyReleases asks the other members for their releases. It returns an error if one has a release before 0.4, or if
// ctx has ended.
func (p *peers) surveyReleases(ctx context.Context) (survey releaseSurvey, err error) {
	if p.network == nil {
		return survey, nil
	}
	hellos := p.collectHellos(ctx)
	for replica, other := range p.members().others {
		hello, answered := hellos[replica]
		switch {
		case !answered:
			survey.unknown = other.ID
		case !hello.After05:
			switch err := p.vet(ctx, hello); {
			case err == nil:
				survey.older = other.ID
			case peer.IsOldRelease(err):
				return survey, err
			default: // it is starting or shutting down
				survey.unknown = other.ID
			}
		}
	}
	return survey, ctx.Err()
}

// collectHellos returns the hellos of the other members that answer in time, by replica.
func (p *peers) collectHellos(ctx context.Context) map[uint64]peer.Hello {
	ctx, cancel := context.WithTimeout(ctx, endsProbeTimeout)
	defer cancel()
	others := p.members().others
	answers := make(chan *peer.Hello, len(others))
	for _, other := range others {
		p.probes.Go(func() {
			hello, _ := p.network.Identify(ctx, other.ID) // askOthers reports refusals
			answers <- hello
		})
	}
	hellos := make(map[uint64]peer.Hello)
	for range others {
		select {
		case <-ctx.Done():
			return hellos
		case hello := <-answers:
			if hello != nil {
				hellos[hello.Replica] = *hello
			}
		}
	}
	return hellos
}

// mayHaveRelease03 reports whether the metadata leaves open that a member has release 0.3 or earlier. It is false for a
// node that has no metadata yet, so that such a node can join.
func (a *Admin) mayHaveRelease03() bool {
	if a.shards.meta().store.Applied() == 0 || a.commands.recorded(proposal.LastKindOf04) {
		return false
	}
	id, ok := a.PublicID() // only a cluster that began with release 0.5 or later has one of its own
	return !ok || id == sharedID
}

// warnOfUnknown logs a warning if one member runs release 0.4 or 0.5, and another one does not answer and may still
// have 0.3 or earlier. It does not stop the node: a cluster that began with 0.4 may have the same metadata, and has to
// be upgradable while a member is down.
func (s releaseSurvey) warnOfUnknown(a *Admin, logger *slog.Logger) {
	if s.older == "" || s.unknown == "" || !a.mayHaveRelease03() {
		return
	}
	logger.Warn("a member does not answer, and the cluster has no record that it has release 0.4 or later: "+
		"do not start it with 0.3 or earlier, because nodes of 0.4 and 0.5 would accept it, and it would miss writes",
		"member", s.unknown, "older_member", s.older)
}
