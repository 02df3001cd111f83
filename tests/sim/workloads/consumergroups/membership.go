package consumergroups

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"leat/tests/sim"
	"leat/tests/sim/kafkaclient"
)

// member speaks one of the group protocols under one member ID.
type member interface {
	// heartbeat joins or rebalances if necessary, and returns the current assignment.
	heartbeat() (assignment, error)
	leave()
}

// protocol returns a member that has not joined yet. id is unique, for a protocol in which members choose theirs.
type protocol func(caller *kafkaclient.Caller, group, id string) member

type assignment struct {
	memberID   string
	generation int32
	partitions []int32
}

// membership keeps a consumer in its group, apart from disruptions.
type membership struct {
	group       *group
	newMember   func() member
	member      member
	silentUntil time.Time
	assigned    atomic.Pointer[assignment] // the last one, even if the member has lost it
}

func newMembership(g *group, p protocol, at *sim.Client) *membership {
	caller := kafkaclient.NewCaller(g.cluster, at)
	m := &membership{group: g, newMember: func() member { return p(caller, g.name, fmt.Sprint(at.Rand.Uint64())) }}
	m.member = m.newMember()
	m.assigned.Store(new(assignment))
	return m
}

func (m *membership) step(at *sim.Client) error {
	if n := m.group.rounds.Load(); n >= calmRounds && m.group.rounds.CompareAndSwap(n, 0) {
		m.disrupt(at.Rand.IntN(3))
	}
	if time.Now().Before(m.silentUntil) {
		return nil
	}
	assigned, err := m.member.heartbeat()
	switch {
	case err == nil:
		m.assigned.Store(&assigned)
	case errors.Is(err, kerr.UnknownMemberID):
		m.member = m.newMember()
	case refused(err) && !mustRejoin(err): // a member never misses an epoch, so it is not fenced either
		m.group.cluster.Fatalf("%s: the member with the assignment %+v: %v", m.group.name, m.assigned.Load(), err)
	}
	return err
}

// disrupt makes the member fall silent for longer than its session, or replaces it after it has left or died.
func (m *membership) disrupt(how int) {
	switch how {
	case 0:
		m.silentUntil = time.Now().Add(session + time.Second)
		return
	case 1:
		m.member.leave()
	}
	m.member = m.newMember()
}

// refused reports whether err is an error code after which clients do not repeat their request.
func refused(err error) bool {
	code, ok := errors.AsType[*kerr.Error](err)
	return ok && !code.Retriable
}
