package coordinator

import (
	"cmp"
	"context"
	"crypto/rand"
	"time"

	"leat/api/kafka/assignment"
)

// The epochs with which a member joins and leaves in a Beat.
const (
	Joining    = 0
	Leaving    = -1
	Suspending = -2 // a static member stops, and keeps its place until its session ends
)

// lookUpEvery is how often the heartbeats of a group look for new topics and partitions at most.
const lookUpEvery = time.Second

// Catalogue has the topics that members can subscribe to. Its method Topic must not wait.
type Catalogue interface {
	assignment.Catalogue
	// Settle waits briefly until the topics that have been created through other nodes are known.
	Settle(ctx context.Context)
}

// Beat is a heartbeat of the consumer protocol, which is the only call of its members. Generation is the member's
// epoch. A field that is nil or negative has not changed since the previous heartbeat.
type Beat struct {
	Member
	Client, Host string
	Rack         *string
	Rebalance    time.Duration // how long the member may take to revoke partitions
	Topics       []string      // sorted, each once
	Pattern      *string
	Prefixes     []string // of the topics that the member's token may consume
	Assignor     *string
	Owned        assignment.Report
	FallsBack    bool // the client changes to the classic protocol if the group has classic members
}

// isFull reports whether a heartbeat repeats everything, as clients do after an error or a lost answer.
func (b *Beat) isFull() bool {
	return b.Rebalance >= 0 && (b.Topics != nil || b.Pattern != nil) && b.Owned != nil
}

// applyTo returns what a member asks for after the heartbeat.
func (b *Beat) applyTo(r assignment.Request) assignment.Request {
	if b.Generation == Joining {
		r = assignment.Request{Instance: b.Instance}
	}
	if b.Topics != nil {
		r.Topics = b.Topics
	}
	r.Pattern = *cmp.Or(b.Pattern, &r.Pattern)
	r.Assignor = *cmp.Or(b.Assignor, &r.Assignor)
	r.Prefixes = nil
	if r.Pattern != "" {
		r.Prefixes = b.Prefixes
	}
	return r
}

// BeatAnswer is the answer to a Beat.
type BeatAnswer struct {
	Code     Code
	Member   string
	Epoch    int32
	Interval time.Duration // until the next heartbeat
	// Reassigned says that Assigned has the partitions that the member may read. Otherwise it knows them already.
	Reassigned bool
	Assigned   []assignment.Share
}

// Beat lets a member of the consumer protocol join, stay or leave. It answers once the Store has everything that the
// answer depends on, so the next coordinator knows all that members have been told.
func (s *Groups) Beat(ctx context.Context, b Beat) BeatAnswer {
	if b.ID == "" && b.Generation == Joining {
		b.ID = rand.Text()
	}
	ctx, cancel := context.WithTimeout(ctx, s.limits.Store) // it also limits awaitSaved
	defer cancel()
	call := beatCall{Beat: &b, ctx: ctx}
	failed := s.use(ctx, b.Group, call.step)
	if code := cmp.Or(failed, call.answer.Code); code != OK {
		return BeatAnswer{Code: code}
	}
	return call.answer
}

// beatCall is a Beat in progress.
type beatCall struct {
	*Beat
	ctx     context.Context
	matches assignment.Matches // of a lookup that has just ended
	waited  bool               // it has waited for a save before the assignor runs
	answer  BeatAnswer
}

// step answers the heartbeat, or returns the operation that has to come first.
func (c *beatCall) step(g *group) operation {
	if g.consumers == nil && c.Generation == Joining && g.awaitsStaticClassics(c.Beat) {
		c.answer.Code = Loading
		return nil
	}
	known, code := g.admitConsumer(c.Beat)
	if code != OK {
		c.answer.Code = code
		return nil
	}
	if c.Generation < 0 {
		c.leave(g, known)
		return nil
	}
	if !g.claimed {
		return g.claim
	}
	consumers := g.consumers
	if consumers == nil { // the first member joins
		consumers = assignment.New()
	}
	request := c.applyTo(consumers.Request(c.ID))
	switch {
	case !consumers.Knows(c.ID, request.Subscription) && !c.matches.Has(request.Subscription):
		return c.lookUp(g, append(consumers.Subscriptions(), request.Subscription), true)
	case time.Since(g.lookedUp) >= lookUpEvery && g.storing == nil:
		return c.lookUp(g, consumers.Subscriptions(), g.lookedUp.IsZero())
	}
	if g.consumers == nil {
		g.consumers, g.protocolType = consumers, ConsumerType
	}
	m := known
	if c.Generation == Joining {
		m = g.seat(c.Beat, known)
	}
	c.update(g, m, request)
	if g.consumers.Outdated() && g.storing != nil && !c.waited {
		// The answer needs the next save anyway. All changes that arrive until that begins share one run of the assignor.
		c.waited = true
		return awaitTurn
	}
	c.advance(g, m)
	return nil
}

// admitConsumer checks a heartbeat. It returns the member that has the place already, if there is one.
func (g *group) admitConsumer(b *Beat) (known *member, code Code) {
	switch {
	case g.consumers == nil && b.Generation != Joining:
		return nil, UnknownMember
	case g.consumers == nil && len(g.members)+len(g.pending) > 0:
		return nil, GroupNotFound
	case g.state != empty: // its last classic member has just left
		return nil, NotAvailable
	case b.Generation != Joining:
		known, code = g.find(b.Member)
		if code == OK && b.Generation > 0 && !g.consumers.Accepts(b.ID, b.Generation) {
			return nil, FencedEpoch
		}
		return known, code
	}
	known = g.members[b.ID]
	if id, taken := g.instances[b.Instance]; taken && known == nil {
		if !g.consumers.Away(id) {
			return nil, UnreleasedInstance
		}
		return g.members[id], OK
	}
	switch {
	case known != nil && known.Instance != b.Instance:
		return nil, InvalidRequest
	case known == nil && g.isFull():
		return nil, GroupFull
	}
	return known, OK
}

// lookUp returns the operation that finds the topics of subscriptions.
func (c *beatCall) lookUp(g *group, subscriptions []assignment.Subscription, latest bool) operation {
	catalogue, previous := g.owner.catalogue, g.matches
	return func(ctx context.Context) func() Code {
		if latest {
			catalogue.Settle(ctx)
		}
		matches, err := assignment.LookUp(ctx, catalogue, subscriptions, previous)
		return func() Code {
			if err == nil {
				c.matches, g.matches = matches, matches
			}
			g.lookedUp = time.Now()
			return codeOf(err)
		}
	}
}

// seat returns the member for a heartbeat that joins. known is the member that has its place, or nil.
func (g *group) seat(b *Beat, known *member) *member {
	if known != nil && !g.consumers.Away(known.ID) { // it has been fenced, or the answer to its join was lost
		return known
	}
	state := MemberState{ID: b.ID, Instance: b.Instance, Client: b.Client, Host: b.Host}
	if known != nil {
		g.drop(known, FencedInstance)
		g.consumers.Resume(known.ID, b.ID)
	}
	g.latest++ // a commit of the previous process may still be on its way
	g.changes++
	return g.insert(state)
}

// update applies what a member that stays has asked for.
func (c *beatCall) update(g *group, m *member, request assignment.Request) {
	rack, rebalance := *cmp.Or(c.Rack, &m.Rack), m.Rebalance
	if c.Rebalance >= 0 {
		rebalance = c.Rebalance
	}
	if g.consumers.Update(m.ID, request, c.matches) || rack != m.Rack || rebalance != m.Rebalance {
		g.changes++
	}
	c.matches = assignment.Matches{} // another heartbeat may apply newer ones while this one waits
	m.Rack, m.Rebalance, m.Session = rack, rebalance, g.owner.limits.ConsumerSession
	g.renew(m)
}

// advance moves a member towards its target, and answers it.
func (c *beatCall) advance(g *group, m *member) {
	step := g.consumers.Advance(m.ID, c.Generation, c.Owned)
	if step.Granted {
		g.latest++ // a commit of the previous owner may still be on its way
	}
	if step.Changed {
		g.changes++
	}
	m.informed = m.informed && !step.Granted && !step.Revoked
	progress := g.consumers.Progress(m.ID)
	if step.Revoked || !progress.Revoking {
		g.limitRevocation(m)
	}
	c.answer = BeatAnswer{Member: m.ID, Epoch: progress.Epoch, Interval: g.owner.limits.interval(progress.Waiting)}
	if !m.informed || c.isFull() {
		c.answer.Reassigned, c.answer.Assigned = true, g.consumers.Assigned(m.ID)
	}
	m.informed = true
	c.answer.Code = g.awaitSaved(c.ctx)
	if c.answer.Code != OK {
		m.informed = false
	}
}

// limitRevocation removes a member unless it revokes its partitions in time, because other members wait for them. It
// ends the limit if the member has nothing to revoke.
func (g *group) limitRevocation(m *member) {
	m.revocation.stop()
	if g.consumers.Progress(m.ID).Revoking {
		g.start(&m.revocation, m.Rebalance, func() { g.remove(m) })
	}
}

// leave answers a member that leaves. It succeeds even if the group cannot be saved, because the member is gone anyway.
func (c *beatCall) leave(g *group, m *member) {
	if c.Generation == Suspending && m.Instance != "" {
		g.consumers.Suspend(m.ID)
		g.changes++
		g.limitRevocation(m)
		g.renew(m)
	} else {
		g.remove(m)
	}
	c.answer = BeatAnswer{Member: m.ID, Epoch: c.Generation}
	if g.awaitSaved(c.ctx) != OK && g.unloaded {
		c.answer.Code = g.dismissal
	}
}

// restoreConsumers continues from the record of a group that has the consumer protocol. The Store may have left members
// out of the list or out of the assignment, and these have to join again.
func (g *group) restoreConsumers(r *Record, consumers *assignment.Group) {
	g.consumers, g.claimed = consumers, len(r.Members) > 0
	for _, stored := range r.Members {
		if _, assigned := r.Consumers.Members[stored.ID]; assigned {
			m := g.insert(stored)
			g.renew(m)
			g.limitRevocation(m)
		}
	}
	for id := range r.Consumers.Members {
		if g.members[id] == nil {
			g.consumers.Remove(id)
			g.changes++
		}
	}
}
