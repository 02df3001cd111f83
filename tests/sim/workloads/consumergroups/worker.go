package consumergroups

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"leat/tests/sim"
	"leat/tests/sim/kafkaclient"
)

// committer commits offsets in one way.
type committer interface {
	// prepare ends what a failed commit has left open.
	prepare() error
	Commit(claim kafkaclient.Claim, offset int64) error
}

// counter commits with OffsetCommit.
type counter struct{ *kafkaclient.Caller }

func (counter) prepare() error { return nil }

// worker raises the offsets of the partitions that a member was last assigned.
type worker struct {
	group      *group
	membership *membership
	caller     *kafkaclient.Caller
	committer  committer
	cursors    [partitions]cursor
}

// cursor is the committed offset of a partition, as long as the claim is valid.
type cursor struct {
	claim  kafkaclient.Claim
	offset int64
}

func (w *worker) step(*sim.Client) error {
	if err := w.committer.prepare(); err != nil {
		return err
	}
	name, a := w.group.name, w.membership.assigned.Load()
	for _, p := range a.partitions {
		claim := kafkaclient.Claim{Group: name, Topic: name, Partition: p, MemberID: a.memberID, Generation: a.generation}
		if err := w.advance(claim); err != nil {
			return err
		}
	}
	return nil
}

func (w *worker) advance(claim kafkaclient.Claim) error {
	g, at := w.group, &w.cursors[claim.Partition]
	if at.claim != claim {
		offset, err := g.fetch(w.caller, claim)
		if err != nil {
			return err
		}
		*at = cursor{claim, offset}
	}
	err := w.committer.Commit(claim, at.offset+1)
	switch {
	case err == nil:
		at.offset++
		g.cluster.Must(g.history.committed(claim, at.offset))
	case !lostClaim(err):
		g.history.unanswered(claim, at.offset+1)
		*at = cursor{}
	}
	return err
}

// lostClaim reports whether the coordinator has refused a commit. The worker then repeats it until it has a new claim.
func lostClaim(err error) bool {
	return mustRejoin(err) || errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.StaleMemberEpoch)
}
