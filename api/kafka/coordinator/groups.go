// Package coordinator manages the membership of consumer groups. A group uses one of Kafka's two protocols, and can
// change to the other once its members have stopped:
//
//   - In the classic protocol all members join, one of them assigns the partitions, and each receives its assignment.
//   - In the consumer protocol (KIP-848) members only send heartbeats, and package assignment divides the partitions.
//
// The coordinating node keeps a group with members in memory and saves it in a Store, so the members keep their
// partitions after a restart or a change of coordinator.
package coordinator

import (
	"cmp"
	"context"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Code is the outcome of a call, as an error code of Kafka's protocol.
type Code int16

// OK is the code of success.
const OK Code = 0

// The codes of failures.
var (
	Loading              = Code(kerr.CoordinatorLoadInProgress.Code)
	NotAvailable         = Code(kerr.CoordinatorNotAvailable.Code)
	NotCoordinator       = Code(kerr.NotCoordinator.Code)
	IllegalGeneration    = Code(kerr.IllegalGeneration.Code)
	InconsistentProtocol = Code(kerr.InconsistentGroupProtocol.Code)
	UnknownMember        = Code(kerr.UnknownMemberID.Code)
	InvalidTimeout       = Code(kerr.InvalidSessionTimeout.Code)
	Rebalancing          = Code(kerr.RebalanceInProgress.Code)
	NonEmptyGroup        = Code(kerr.NonEmptyGroup.Code)
	GroupNotFound        = Code(kerr.GroupIDNotFound.Code)
	MemberIDRequired     = Code(kerr.MemberIDRequired.Code)
	GroupFull            = Code(kerr.GroupMaxSizeReached.Code)
	FencedInstance       = Code(kerr.FencedInstanceID.Code)
	UnreleasedInstance   = Code(kerr.UnreleasedInstanceID.Code)
	FencedEpoch          = Code(kerr.FencedMemberEpoch.Code)
	StaleEpoch           = Code(kerr.StaleMemberEpoch.Code)
	InvalidRequest       = Code(kerr.InvalidRequest.Code)
)

// Error lets a Store return a Code.
func (c Code) Error() string { return "error code " + strconv.Itoa(int(c)) + " of Kafka's protocol" }

// Limits bound groups. A zero field means its default, if one is given.
type Limits struct {
	Groups       int           // with members, 10,000
	Members      int           // of a group, 1,000
	Session      time.Duration // longest session timeout, 30 min
	InitialDelay time.Duration // how long a new group waits for further members, 200 ms
	Store        time.Duration // how long a call waits for the Store, 5 s
	Refresh      time.Duration // how often a group with members is saved although it has not changed, 2 min
	// ConsumerSession is the session timeout of the consumer protocol, in which members do not choose one.
	ConsumerSession time.Duration
}

func (l Limits) withDefaults() Limits {
	l.Groups = cmp.Or(l.Groups, 10_000)
	l.Members = cmp.Or(l.Members, 1000)
	l.Session = cmp.Or(l.Session, 30*time.Minute)
	l.InitialDelay = cmp.Or(l.InitialDelay, 200*time.Millisecond)
	l.Store = cmp.Or(l.Store, 5*time.Second)
	l.Refresh = cmp.Or(l.Refresh, 2*time.Minute)
	return l
}

// interval returns the time between the heartbeats of a member of the consumer protocol. One that waits for partitions
// asks more often, because nobody reads them between their revocation and its next heartbeat.
func (l *Limits) interval(waiting bool) time.Duration {
	usual := min(l.ConsumerSession/5, 3*time.Second)
	if waiting {
		return min(usual, 200*time.Millisecond)
	}
	return usual
}

// maintainEvery is how often Run looks at all groups.
const maintainEvery = time.Second

// Groups has the groups that this node coordinates. It is safe for concurrent use.
type Groups struct {
	store     Store
	catalogue Catalogue
	limits    Limits

	writes    sync.WaitGroup  // saves in progress
	writing   context.Context // of the saves; it ends with Run
	endWrites context.CancelFunc

	mu     sync.Mutex // guards all groups and members
	groups map[string]*group
}

// New returns a coordinator. It loads each group when it is first used. The caller has to call Run.
func New(store Store, catalogue Catalogue, l Limits) *Groups {
	s := &Groups{store: store, catalogue: catalogue, limits: l.withDefaults(), groups: make(map[string]*group)}
	s.writing, s.endWrites = context.WithCancel(context.Background())
	return s
}

// Run repeats saves that have failed, and unloads the groups that have moved to another node, until ctx ends. After
// that all calls return NotCoordinator.
func (s *Groups) Run(ctx context.Context) {
	defer s.writes.Wait()
	tick := time.NewTicker(maintainEvery)
	defer tick.Stop()
	for s.writing.Err() == nil {
		select {
		case <-ctx.Done():
			s.endWrites()
		case <-tick.C:
		}
		s.maintain()
	}
}

func (s *Groups) maintain() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, g := range s.groups {
		switch {
		case s.writing.Err() != nil || !g.isCurrent():
			g.unload()
		case g.storing == nil && (g.unsaved || g.claimed && time.Since(g.savedAt) >= s.limits.Refresh):
			g.save(nil)
		}
	}
}

// use calls f with a loaded group and the lock held. If f returns an operation, use runs that first and calls f again.
// The code is OK once f has returned nil.
func (s *Groups) use(ctx context.Context, name string, f func(*group) operation) Code {
	ctx, cancel := context.WithTimeout(ctx, s.limits.Store)
	defer cancel()
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		g := s.current(name)
		if g == nil {
			return NotCoordinator
		}
		op, code := operation(g.load), OK
		if g.loaded {
			op = f(g)
		}
		switch {
		case op == nil:
		case g.storing != nil:
			code = g.awaitStore(ctx)
		default:
			code = g.run(ctx, op)
		}
		if op == nil || code != OK {
			g.release()
			return code
		}
	}
}

// current returns a group, which may have yet to be loaded, or nil if this node does not coordinate it.
func (s *Groups) current(name string) *group {
	term, ok := s.store.Term(name)
	ok = ok && s.writing.Err() == nil
	if g := s.groups[name]; g != nil && (!ok || g.term != term) {
		g.unload()
	}
	if ok && s.groups[name] == nil {
		s.groups[name] = newGroup(s, name, term)
	}
	return s.groups[name]
}

// awaitStore releases the lock until the operation in progress has ended.
func (g *group) awaitStore(ctx context.Context) Code {
	done := g.storing
	g.owner.mu.Unlock()
	defer g.owner.mu.Lock()
	select {
	case <-done:
		return OK
	case <-ctx.Done():
		return NotAvailable
	}
}

// ask is like use for a function that only needs the loaded group, and returns its code.
func (s *Groups) ask(ctx context.Context, name string, f func(*group) Code) (code Code) {
	failed := s.use(ctx, name, func(g *group) operation {
		code = f(g)
		return nil
	})
	return cmp.Or(failed, code)
}

// Member identifies a member in a call.
type Member struct {
	Group      string
	ID         string // given by the coordinator, or in the consumer protocol by the client
	Instance   string // given by the client, "" = it is not static
	Generation int32  // in the consumer protocol, the epoch of the member
}

// Heartbeat keeps a classic member in its group. The code is Rebalancing if it has to join again, and UnknownMember if
// it has lost its place and with it its partitions.
func (s *Groups) Heartbeat(ctx context.Context, m Member) Code {
	return s.ask(ctx, m.Group, func(g *group) Code {
		found, code := g.findCurrent(m)
		if code != OK {
			return code
		}
		g.renew(found)
		g.checkTopics()
		if g.state == preparing {
			return Rebalancing
		}
		return OK
	})
}

// Leave removes members from a group, and returns a code for each. A static member may be named by its instance alone.
// If the group is empty afterwards, Leave waits for that to be saved, but succeeds even if the save fails.
func (s *Groups) Leave(ctx context.Context, name string, members ...Member) (codes []Code, code Code) {
	var saved chan struct{}
	code = s.ask(ctx, name, func(g *group) Code {
		for _, m := range members {
			codes = append(codes, g.leave(m))
		}
		if len(g.members)+len(g.pending) == 0 {
			saved = g.storing
		}
		return OK
	})
	if saved != nil {
		select {
		case <-saved:
		case <-ctx.Done():
		}
	}
	return codes, code
}

// Names returns the names of the groups in memory, in no particular order. The Store may not have them yet.
func (s *Groups) Names() (names []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, g := range s.groups {
		if g.exists() {
			names = append(names, name)
		}
	}
	return names
}

// Delete deletes a group without members. It calls remove to delete the record and whatever else belongs to the group,
// and no member can join until that has returned. exists is as in Description.
func (s *Groups) Delete(ctx context.Context, name string, remove func(ctx context.Context, exists bool) error) Code {
	var code Code
	removed := false
	failed := s.use(ctx, name, func(g *group) operation {
		if len(g.members) > 0 && !removed {
			code = NonEmptyGroup
		}
		if removed || code != OK {
			return nil
		}
		exists := g.exists()
		return func(ctx context.Context) func() Code {
			err := remove(ctx, exists)
			return func() Code {
				if removed = err == nil; removed {
					g.unload()
				}
				return codeOf(err)
			}
		}
	})
	if removed {
		return OK
	}
	return cmp.Or(failed, code)
}
