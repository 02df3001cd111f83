package coordinator

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"leat/api/kafka/assignment"
)

// state is the phase of a classic group:
//
//	empty → preparing → completing → stable
//	            ↑___________|___________|      when a member comes, leaves or changes
//
// While a group prepares, it waits for all members to join; while it completes, for the assignment of its leader.
type state int

const (
	empty state = iota
	preparing
	completing
	stable
)

func (s state) String() string {
	return [...]string{Empty, "PreparingRebalance", "CompletingRebalance", Stable}[s]
}

// group has the members of one group. Its methods are called with Groups.mu held.
type group struct {
	owner *Groups
	name  string
	term  uint64 // see Store.Term

	loaded, unloaded bool
	dismissal        Code          // for the calls that were waiting when the group was unloaded
	version          uint64        // of the record
	storing          chan struct{} // closed when the operation in progress ends, nil if there is none
	saves            []func(Code)  // wait for the next write
	unsaved          bool          // the last write has failed
	savedAt          time.Time
	claimed          bool // see Store.Claim; it is true whenever there are members

	// latest is the Record.Fence that the Store has or is about to get, and fence the one on which commits depend. A
	// classic group's fence is the generation that its members have been told.
	fence, latest int32

	protocolType string
	members      map[string]*member
	instances    map[string]string // IDs of the static members
	joined       int               // number of joins ever, which orders the members

	classicGroup
	consumerGroup
}

// classicGroup is the part of a group that only the classic protocol uses.
type classicGroup struct {
	state     state
	protocol  string
	leader    string            // ID of the member that assigns the partitions
	pending   map[string]*timer // IDs that were given out and have not joined yet
	round     int               // number of rebalances ever, so that late outcomes of saves have no effect
	phase     timer             // limits the wait for the members to join, and then to sync
	gathering bool              // a new group waits for further members
	beginning bool              // the next generation is being saved
	assigned  bool              // the leader has assigned the partitions, and no rebalance has begun since

	// topics has the IDs that the subscribed topics had when they were first seen in this generation, by name.
	topics  map[string]assignment.TopicID
	checked time.Time // when topics was last compared with the catalogue
}

// consumerGroup is the part of a group that only the consumer protocol uses.
type consumerGroup struct {
	consumers *assignment.Group  // nil in a classic group; it has the same members as the group
	lookedUp  time.Time          // when the topics of the subscriptions were last looked up
	matches   assignment.Matches // of that lookup
	// changes counts the changes that members must not learn of before they are saved. The Store has savedChanges of them.
	changes, savedChanges int
}

type member struct {
	MemberState
	order   int
	synced  bool            // it has asked for its share in this generation
	expiry  timer           // ends the session; stopped while the member waits for an answer
	joining chan JoinAnswer // nil unless a join waits
	syncing chan SyncAnswer // nil unless a sync waits

	// The consumer protocol:
	informed   bool  // it has been sent its current assignment
	revocation timer // runs while it has partitions to revoke
}

func newGroup(owner *Groups, name string, term uint64) *group {
	return &group{
		owner: owner, name: name, term: term,
		members: make(map[string]*member), instances: make(map[string]string),
		classicGroup: classicGroup{pending: make(map[string]*timer)},
	}
}

// timer is a timeout of a group. Once it has been stopped or started again it has no effect, even if it has already
// fired and waits for the lock. The zero value is stopped.
type timer struct{ running *time.Timer }

func (t *timer) stop() {
	if t.running != nil {
		t.running.Stop()
		t.running = nil
	}
}

// start makes a timer call f with the lock held, once d has passed.
func (g *group) start(t *timer, d time.Duration, f func()) {
	t.stop()
	var running *time.Timer
	running = time.AfterFunc(d, func() {
		g.owner.mu.Lock()
		defer g.owner.mu.Unlock()
		if t.running == running {
			f()
			g.release()
		}
	})
	t.running = running
}

// exists reports whether the group has or had members.
func (g *group) exists() bool {
	return g.version != 0 || g.latest > 0 || len(g.members)+len(g.pending) > 0
}

// isFull reports whether a further member would exceed a limit.
func (g *group) isFull() bool {
	limits := &g.owner.limits
	return !g.claimed && len(g.owner.groups) > limits.Groups || len(g.members)+len(g.pending) >= limits.Members
}

// sorted returns the members in the order in which they came.
func (g *group) sorted() []*member {
	return slices.SortedFunc(maps.Values(g.members), func(a, b *member) int { return cmp.Compare(a.order, b.order) })
}

func (g *group) states() (all []MemberState) {
	for _, m := range g.sorted() {
		all = append(all, m.MemberState)
	}
	return all
}

// find returns the member that a call names, or the reason why the call is refused.
func (g *group) find(m Member) (*member, Code) {
	if id, known := g.instances[m.Instance]; known && id != m.ID {
		return nil, FencedInstance
	}
	found := g.members[m.ID]
	if found == nil {
		return nil, UnknownMember
	}
	knowsInstance := found.Protocols != nil || g.consumers != nil // see MemberState.Protocols
	if m.Instance != "" && found.Instance != m.Instance && knowsInstance {
		return nil, UnknownMember
	}
	return found, OK
}

// findCurrent is like find for a call of the classic protocol, and also checks the generation.
func (g *group) findCurrent(m Member) (*member, Code) {
	if g.consumers != nil {
		return nil, UnknownMember
	}
	found, code := g.find(m)
	if code == OK && m.Generation != g.fence {
		return nil, IllegalGeneration
	}
	return found, code
}

// renew begins the session timeout of a member again.
func (g *group) renew(m *member) {
	m.expiry.stop()
	if m.joining == nil && m.syncing == nil {
		g.start(&m.expiry, m.Session, func() { g.remove(m) })
	}
}

func (g *group) insert(s MemberState) *member {
	g.joined++
	m := &member{MemberState: s, order: g.joined}
	g.members[m.ID] = m
	if m.Instance != "" {
		g.instances[m.Instance] = m.ID
	}
	return m
}

// drop takes a member out of the group, and answers the calls that it has in progress.
func (g *group) drop(m *member, code Code) {
	delete(g.members, m.ID)
	delete(g.instances, m.Instance)
	m.dismiss(code)
}

// remove removes a member, and has its partitions assigned to the others.
func (g *group) remove(m *member) {
	g.drop(m, UnknownMember)
	if g.consumers == nil {
		g.changed()
		return
	}
	g.consumers.Remove(m.ID)
	if len(g.members) == 0 {
		g.latest++ // from now on, clients that are no members may commit
	}
	g.changes++
	g.save(nil)
}

// changed continues after a change of the members of a classic group.
func (g *group) changed() {
	if g.state != preparing {
		g.rebalance()
	}
	g.tryBegin()
}

func (g *group) leave(m Member) Code {
	if g.pending[m.ID] != nil {
		g.forgetPending(m.ID)
		g.tryBegin()
		return OK
	}
	if m.ID == "" {
		m.ID = g.instances[m.Instance]
	}
	found, code := g.find(m)
	if code == OK {
		g.remove(found)
	}
	return code
}

func (g *group) forgetPending(id string) {
	g.pending[id].stop()
	delete(g.pending, id)
}

func (m *member) dismiss(code Code) {
	m.expiry.stop()
	m.revocation.stop()
	m.answerJoin(JoinAnswer{Code: code, Member: m.ID})
	m.answerSync(SyncAnswer{Code: code})
}

func (m *member) answerJoin(a JoinAnswer) {
	if m.joining != nil {
		m.joining <- a
		m.joining = nil
	}
}

func (m *member) answerSync(a SyncAnswer) {
	if m.syncing != nil {
		m.syncing <- a
		m.syncing = nil
	}
}
