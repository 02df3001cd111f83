package coordinator

import (
	"context"
	"errors"
	"maps"
	"time"

	"leat/api/kafka/assignment"
)

// Store keeps the records of groups, so that they survive a restart and a change of the coordinator. If an error of a
// method is a Code, clients get that code, and otherwise NotAvailable.
type Store interface {
	// Term reports whether this node coordinates a group. The term changes whenever another node may have coordinated
	// it in between. Term does not wait.
	Term(group string) (term uint64, ok bool)
	// Load returns the latest record of a group, or the zero Record if there is none.
	Load(ctx context.Context, group string) (Record, error)
	// Claim reserves a group for members of this protocol, until a record without members is saved. The error is
	// InconsistentProtocol if the group has members of another kind.
	Claim(ctx context.Context, group string) error
	// Save replaces the record that has r.Version, and returns the new version. From then on, commits that depend
	// on a fence before r.Fence are refused. The error is NotCoordinator if another node has changed the group.
	Save(ctx context.Context, group string, r *Record) (version uint64, err error)
}

// Record is the durable state of a group. Its JSON is a format on disk.
//
// A classic group is saved when a generation begins, when its leader has assigned the partitions, when a static member
// is replaced, and when the last member has left. With the consumer protocol it is saved whenever its members or their
// partitions change.
type Record struct {
	Version uint64 `json:"-"` // set by the Store, 0 = not stored
	// Optional says that the stored record is still good enough, although this one may differ from it.
	Optional bool `json:"-"`
	// Fence is the generation of a classic group. With the consumer protocol it grows whenever a partition gets a new
	// owner. It never goes back.
	Fence int32 `json:"generation"`
	// Stable says that the members have their assignments and can continue. Otherwise they have to join again.
	Stable       bool          `json:"stable,omitempty"`
	ProtocolType string        `json:"protocol_type"`
	Protocol     string        `json:"protocol,omitempty"`
	Leader       string        `json:"leader,omitempty"`
	Members      []MemberState `json:"members,omitempty"` // in the order in which they came
	// Topics has the IDs of the topics that a classic group reads in this generation, by name.
	Topics map[string]assignment.TopicID `json:"topics,omitempty"`
	// Consumers is set if the group has the consumer protocol. Stable, Protocol and Leader are then empty.
	Consumers *assignment.Stored `json:"consumers,omitempty"`
}

// MemberState is the durable state of a member. The contents of its slices are never changed.
type MemberState struct {
	ID        string        `json:"id"`
	Instance  string        `json:"instance,omitempty"` // "" = it is not static
	Client    string        `json:"client"`
	Host      string        `json:"host"`
	Rack      string        `json:"rack,omitempty"`
	Session   time.Duration `json:"session_ns"`   // how long it may be silent
	Rebalance time.Duration `json:"rebalance_ns"` // how long it may take to join again, or to revoke partitions
	// Protocols are in the order of the member's preference. They are nil if the Store has not kept them, and then the
	// instance may be missing too. The member supplies both when it joins again.
	Protocols  []Protocol `json:"protocols,omitempty"`
	Assignment []byte     `json:"assignment,omitempty"`
	// Prefixes begin the topics that the member's token may consume, if the member is not a consumer.
	Prefixes []string `json:"prefixes,omitempty"`
}

// Protocol is a way to assign partitions that a member supports, with what it tells the leader.
type Protocol struct {
	Name     string   `json:"name"`
	Metadata []byte   `json:"metadata"`
	Topics   []string `json:"topics,omitempty"` // the subscription in Metadata, sorted; nil if it is not a consumer's
}

// Metadata returns what the member tells the leader for a protocol.
func (m *MemberState) Metadata(protocol string) []byte {
	p, _ := findProtocol(m.Protocols, protocol)
	return p.Metadata
}

func findProtocol(all []Protocol, name string) (Protocol, bool) {
	for _, p := range all {
		if p.Name == name {
			return p, true
		}
	}
	return Protocol{}, false
}

// codeOf returns the code for an error of the Store.
func codeOf(err error) Code {
	if err == nil {
		return OK
	}
	if code, ok := errors.AsType[Code](err); ok {
		return code
	}
	return NotAvailable
}

// operation is a use of the Store for one group. It runs without Groups.mu, and returns a function that applies the
// result to the group with the lock held. A group has at most one operation in progress.
type operation func(ctx context.Context) (apply func() Code)

// awaitTurn is an operation that does nothing. Like any other, it begins only when the one in progress has ended.
func awaitTurn(context.Context) (apply func() Code) { return func() Code { return OK } }

// run runs an operation and waits for it. The caller holds the lock, and g.storing is nil.
func (g *group) run(ctx context.Context, op operation) Code {
	g.storing = make(chan struct{})
	g.owner.mu.Unlock()
	apply := op(ctx)
	g.owner.mu.Lock()
	return g.finish(apply)
}

// finish ends the operation in progress, and starts the save that has waited for it.
func (g *group) finish(apply func() Code) Code {
	close(g.storing)
	g.storing = nil
	if g.unloaded {
		return g.dismissal
	}
	code := apply()
	g.flush()
	return code
}

// load is the operation that fills a new group from its record.
func (g *group) load(ctx context.Context) func() Code {
	r, err := g.owner.store.Load(ctx, g.name)
	var consumers *assignment.Group
	if err == nil && r.Consumers != nil {
		consumers = assignment.Restore(r.Consumers) // it matches patterns, so it runs without the lock
	}
	return func() Code {
		if err == nil {
			g.restore(&r, consumers)
		}
		return codeOf(err)
	}
}

// restore continues from a record. The sessions of its members begin again, because they could not reach this node.
func (g *group) restore(r *Record, consumers *assignment.Group) {
	g.loaded, g.version, g.fence, g.latest = true, r.Version, r.Fence, r.Fence
	g.protocolType, g.protocol, g.leader = r.ProtocolType, r.Protocol, r.Leader
	if consumers != nil {
		g.restoreConsumers(r, consumers)
		return
	}
	if len(r.Members) == 0 {
		return
	}
	for _, stored := range r.Members {
		g.renew(g.insert(stored))
	}
	g.state, g.claimed, g.assigned = stable, true, true
	g.topics = r.Topics
	if r.Topics == nil { // an old record lacks them
		g.noteTopics()
	}
	if !r.Stable {
		g.rebalance()
	}
}

// claim is the operation that precedes the first member of a group.
func (g *group) claim(ctx context.Context) func() Code {
	code := codeOf(g.owner.store.Claim(ctx, g.name))
	return func() Code {
		g.claimed, g.savedAt = code == OK, time.Now()
		g.unsaved = g.unsaved || code == NotAvailable // the claim may be stored nevertheless, and a save removes it
		return code
	}
}

// save saves the group in the background. If then is not nil, it is called with the outcome and the lock held, unless
// the group has been unloaded by then.
func (g *group) save(then func(Code)) {
	g.saves = append(g.saves, then)
	g.flush()
}

// flush starts one write for all saves that wait, unless an operation is in progress.
func (g *group) flush() {
	if g.storing != nil || len(g.saves) == 0 || g.unloaded {
		return
	}
	s, r, saves, changes := g.owner, g.record(), g.saves, g.changes
	g.storing, g.saves, g.claimed = make(chan struct{}), nil, len(r.Members) > 0
	s.writes.Go(func() {
		ctx, cancel := context.WithTimeout(s.writing, s.limits.Store)
		defer cancel()
		version, err := uint64(0), error(NotCoordinator)
		if g.isCurrent() {
			version, err = s.store.Save(ctx, g.name, r)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		_ = g.finish(func() Code {
			if err == nil && r.Consumers != nil && g.consumers != nil {
				g.fence, g.savedChanges = r.Fence, changes
			}
			return g.saved(version, codeOf(err), saves)
		})
		g.release()
	})
}

// saved applies the outcome of a save.
func (g *group) saved(version uint64, code Code, saves []func(Code)) Code {
	if code == NotCoordinator {
		if g.unsaved && g.isCurrent() { // a save that timed out has changed the record after all
			code = NotAvailable
		}
		g.unloadWith(code)
		return code
	}
	g.unsaved = code != OK
	if code == OK {
		g.version, g.savedAt = version, time.Now()
	}
	for _, then := range saves {
		if then != nil {
			then(code)
		}
	}
	return code
}

func (g *group) record() *Record {
	r := &Record{
		Version: g.version, Fence: g.latest, Stable: g.assigned,
		ProtocolType: g.protocolType, Protocol: g.protocol, Leader: g.leader, Members: g.states(),
		Topics: maps.Clone(g.topics),
	}
	if g.consumers != nil {
		r.Consumers, r.Optional = g.consumers.Store(), g.changes == g.savedChanges && len(g.members) > 0
	}
	return r
}

// awaitSaved saves the changes of a group with the consumer protocol, and releases the lock until the Store has them.
// One write serves all calls that wait for it.
func (g *group) awaitSaved(ctx context.Context) Code {
	needed, asked := g.changes, false
	for g.savedChanges < needed {
		switch {
		case g.unloaded:
			return g.dismissal
		case g.storing == nil && asked:
			return NotAvailable
		case g.storing == nil:
			asked = true
			g.save(nil)
		}
		if code := g.awaitStore(ctx); code != OK {
			return code
		}
	}
	return OK
}

// isCurrent reports whether this node has coordinated the group ever since it was loaded. It needs no lock.
func (g *group) isCurrent() bool {
	term, ok := g.owner.store.Term(g.name)
	return ok && term == g.term
}

// release unloads a group without members, once the Store knows that it has none.
func (g *group) release() {
	switch {
	case g.unloaded || g.storing != nil || len(g.members)+len(g.pending) > 0:
	case g.claimed:
		g.save(nil)
	case !g.unsaved:
		g.unload()
	}
}

// unload removes a group from memory. Members that wait for an answer are told to look for the coordinator again.
func (g *group) unload() { g.unloadWith(NotCoordinator) }

// unloadWith is like unload, but the calls that wait get code.
func (g *group) unloadWith(code Code) {
	if g.unloaded {
		return
	}
	g.unloaded, g.dismissal = true, code
	delete(g.owner.groups, g.name)
	g.phase.stop()
	for _, timeout := range g.pending {
		timeout.stop()
	}
	for _, m := range g.members {
		m.dismiss(code)
	}
}
