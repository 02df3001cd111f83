package cluster

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lni/dragonboat/v4"

	"leat/cluster/admission"
	"leat/cluster/batch"
	"leat/cluster/fsm"
	"leat/cluster/host"
	"leat/cluster/internal/raftfault"
	"leat/cluster/members"
	"leat/cluster/payloads"
	"leat/cluster/proposal"
	"leat/cluster/reads"
	"leat/cluster/repair"
	"leat/internal/fault"
	"leat/log/bus"
)

// shard is this node's part of a raft group. It is replaced when the node gets a replica or gives one up, so a caller
// that waits has to look it up again by its id. See shards.retry.
type shard struct {
	id   uint64
	self uint64 // number of this node among the members
	// replica is the number of this node's replica in raft. If the node keeps none, replica is 0, and only id, self,
	// leader, clock, health and contents are used.
	replica   uint64
	leader    atomic.Pointer[leadership]
	leading   sync.Mutex     // held while leader is replaced
	reported  members.Leader // by raft; guarded by leading
	abstains  bool           // see Leaders.overrule; guarded by leading
	pinned    atomic.Uint64  // raft term in which pin was called, 0 = another node has been elected since then
	compared  atomic.Uint64  // latest raft index at which the state was equal to that of a majority
	host      *dragonboat.NodeHost
	sessions  sessions
	kept      *localShard // see local
	store     *fsm.Store  // of the replica; closed and empty if this node keeps none
	coalescer *batch.Coalescer
	reads     *batch.ReadGate
	clock     *batch.Clock
	keys      fsm.KeyQuota
	growing   *admission.GrowthInFlight

	contents *reads.Reader
	caughtUp atomic.Bool   // this node has caught up with the shard since its start
	replaced chan struct{} // closed when another value stands for the shard, see shards.put
	health   shardHealth
	// addedLive is true for a replica that was added to the running node. The leader answers until it has caught up.
	addedLive bool
}

// leadership is the last known leader of a shard.
type leadership struct {
	id, term uint64        // the number of a member, 0 = no leader is known
	since    time.Time     // when id was last changed
	began    time.Time     // when id or term was last changed
	changed  chan struct{} // closed when the leader changes
}

// downAfter is how long a shard has to be without a leader to count as down. An election takes at most 1.5 s, and a
// node without a replica learns of the result at its next poll.
const downAfter = 3 * time.Second

// newShard returns a shard without a leader. earlier is the reader of the shard that it replaces, or nil.
func (all *shards) newShard(
	id, self, replica uint64, store *fsm.Store, clock *batch.Clock, earlier *reads.Reader,
) *shard {
	s := &shard{id: id, self: self, replica: replica, store: store, clock: clock, replaced: make(chan struct{})}
	leader := func(ctx context.Context, r *reads.Request) (reads.Result, error) {
		return all.readRemote(ctx, id, r)
	}
	own := &reads.Replica{Shard: id, Store: store, Clock: clock, Places: all.places, Added: all.added(s) >= 0}
	s.contents = reads.NewReader(all.scope, own, leader, earlier)
	s.leader.Store(&leadership{since: time.Now(), changed: make(chan struct{})})
	s.coalescer = batch.NewCoalescer(s, clock.ProposalMs)
	s.growing = admission.NewGrowthInFlight(id)
	s.reads = batch.NewReadGate(s.readIndex)
	s.contents.SetLacking(replica != self && store.Applied() == 0) // a replica that was added later is empty at first
	return s
}

// newAbsent returns a shard of which this node keeps no replica. Pass it to add or put.
func (all *shards) newAbsent(id, self uint64, clock *batch.Clock) *shard {
	return all.newShard(id, self, 0, fsm.EmptyStore(), clock, all.readerOf(id))
}

// newLocal returns a shard with the open state machine of a replica. Pass it to add or put.
func (all *shards) newLocal(
	id, self, replica uint64, m *fsm.Machine, clock *batch.Clock, repairs *repair.Shard, stored *payloads.Files,
) *shard {
	s := all.newShard(id, self, replica, m.Store(), clock, all.readerOf(id))
	s.kept = &localShard{shard: s, machine: m, repairs: repairs, payloads: stored}
	return s
}

// readerOf returns the reader of a shard, nil if this node does not know the shard yet.
func (all *shards) readerOf(id uint64) *reads.Reader {
	if s := all.find(id); s != nil {
		return s.contents
	}
	return nil
}

// use sets the node host, before raft starts.
func (s *shard) use(host *dragonboat.NodeHost) {
	s.host = host
	s.sessions.begin()
}

// Leader returns the last known leader. The caller must not change the result.
func (s *shard) Leader() *leadership { return s.leader.Load() }

// isPinned reports whether an operator has chosen this node as the leader, see localShard.pin.
func (s *shard) isPinned() bool { return s.pinned.Load() != 0 }

// leads reports whether this node is the leader of the shard.
func (s *shard) leads() bool { return s.Leader().id == s.self }

// pin lets this node remain the leader regardless of the priorities, because an operator has chosen it. It is
// also called shortly before the node becomes the leader. It asks raft for the term, because s.leader may be outdated.
func (s *localShard) pin() {
	_, term, _, _ := s.host.GetLeaderID(s.id) // an error means that the node is stopping
	s.pinned.Store(max(term, 1))
}

// isHere reports whether this node keeps a replica of the shard.
func (s *shard) isHere() bool { return s.kept != nil }

// isDown reports whether the shard has had no leader for longer than an election takes. Work that spans several shards
// skips such a shard instead of waiting for it.
func (s *shard) isDown() bool {
	lead := s.Leader()
	return lead.id == 0 && time.Since(lead.since) > downAfter
}

// setLeader records the leader that raft reports, and returns whether it has changed.
func (s *shard) setLeader(id, term uint64) bool {
	s.leading.Lock()
	defer s.leading.Unlock()
	s.reported = members.Leader{Member: id, Term: term}
	if s.abstains && id == s.self {
		id = 0
	}
	return s.changeLeader(id, term)
}

// hearOfLeader records what another node says about the leader, which is 0 if it knows none. It only has an effect
// while raft does not tell this node: it has no replica, or one that is not a member of the raft group.
//
// Two claims are accepted: a node says that it leads, or the known leader says that it no longer does. Only raft can
// make this node the leader.
func (s *shard) hearOfLeader(from, leader, term uint64) {
	if !s.contents.IsLacking() || leader == s.self {
		return
	}
	s.leading.Lock()
	defer s.leading.Unlock()
	old := s.Leader()
	claims, resigns := leader == from && term >= old.term, old.id == from && leader != from
	if old.id != s.self && (claims || resigns) {
		s.changeLeader(leader, max(term, old.term))
	}
}

// changeLeader replaces the leader and returns whether it differs from the old one. The caller holds s.leading.
func (s *shard) changeLeader(id, term uint64) bool {
	old := s.Leader()
	if old.id == id && old.term == term {
		return false
	}
	if id == s.self {
		s.clock.Anchor(s.store.LogTimeMs())
	}
	if id != 0 && id != s.self && term > s.pinned.Load() {
		s.pinned.Store(0)
	}
	next := &leadership{id: id, term: term, since: old.since, began: time.Now(), changed: make(chan struct{})}
	if id != old.id {
		next.since = next.began
	}
	s.leader.Store(next)
	close(old.changed)
	return true
}

// Propose implements batch.Proposer. It waits until this node has applied the entry. If the leader changes meanwhile,
// it continues to wait for outcomeTimeout, because the next leader usually has the entry and commits it at once.
//
// s.leader may be outdated. Raft then forwards the entry to the new leader, but the network drops it.
func (s *shard) Propose(ctx context.Context, term uint64, p []byte, ordered func()) (uint64, []byte, error) {
	lead := s.Leader()
	if lead.id != s.self || lead.term != term {
		return 0, nil, raftfault.NoQuorum(raftfault.ErrNotLeading)
	}
	session := s.sessions.next(s.id)
	request, err := s.host.Propose(session, p, proposeTimeout)
	if err != nil {
		return 0, nil, host.RequestError(err)
	}
	defer request.Release()
	ordered()
	changed, over := lead.changed, (<-chan time.Time)(nil)
	for {
		select {
		case result := <-request.ResultC():
			if err := host.ResultError(&result); err != nil {
				return 0, nil, err
			}
			r := result.GetResult()
			return r.Value, r.Data, nil
		case <-changed:
			changed, over = nil, time.After(outcomeTimeout)
		case <-over:
			if s.sessions.wasDropped(session.ClientID) {
				return 0, nil, raftfault.NoQuorum(raftfault.ErrNotLeading)
			}
			return 0, nil, raftfault.UnknownOutcome(raftfault.ErrNotLeading)
		case <-ctx.Done():
			return 0, nil, raftfault.UnknownOutcome(context.Cause(ctx))
		}
	}
}

// call submits one command for the present term and waits for its result.
func (s *shard) call(ctx context.Context, size int, encode func([]byte) []byte) (batch.Result, error) {
	return s.callIn(ctx, s.Leader().term, size, encode)
}

// callIn is like call, for a command that must not be proposed in any other term.
func (s *shard) callIn(ctx context.Context, term uint64, size int, encode func([]byte) []byte) (batch.Result, error) {
	r, err := s.coalescer.Call(ctx, term, size, encode)
	switch {
	case err != nil:
	case r.Code == proposal.Unreadable:
		err = fault.New(fault.Internal, "internal", "shard %d does not understand the command", s.id)
	case r.Code == proposal.Postponed:
		err = fault.New(fault.Unavailable, raftfault.CodeNoQuorum, "shard %d is copying many other records", s.id)
	case r.Code == proposal.Moving:
		err = raftfault.Moving()
	}
	return r, err
}

// confirmOnce makes one attempt to wait until reads on this node include everything that was acknowledged in the shard
// before the call.
func (s *shard) confirmOnce(ctx context.Context) error {
	if s.isBehind() {
		if err := s.contents.Confirm(ctx); err == nil || s.contents.IsLacking() {
			return err
		}
	}
	err := s.reads.Wait(ctx)
	if err == nil {
		s.contents.Promise(s.store.Applied()) // also if this node gives up its replica before the read
	}
	return err
}

// isBehind reports whether the replica of this node may lack many entries, so that reads go to other nodes. The
// metadata is always read locally.
func (s *shard) isBehind() bool {
	return s.id != bus.MetaShard && (!s.caughtUp.Load() || s.store.Restoring() || s.contents.IsLacking())
}

// readIndex makes one raft ReadIndex request. It returns nil once this node has applied everything that was
// acknowledged before the call.
func (s *shard) readIndex(ctx context.Context) error {
	s.expireOverdue(ctx)
	lead := s.Leader()
	request, err := s.host.ReadIndex(s.id, confirmTimeout)
	if err != nil {
		return host.RequestError(err)
	}
	select {
	case result := <-request.ResultC():
		defer request.Release()
		if result.Completed() {
			return nil
		}
		return raftfault.NoQuorum(raftfault.ErrNoConfirmation)
	case <-lead.changed:
		return raftfault.NoQuorum(raftfault.ErrNoConfirmation)
	case <-ctx.Done():
		return raftfault.NoQuorum(context.Cause(ctx))
	}
}

// expireOverdue expires the documents for which maintenance is late, as it is right after a start: a read must not
// return what expired while the node was stopped. Reads go on if this fails, because a full disk stops only writes.
func (s *shard) expireOverdue(ctx context.Context) {
	if at := s.store.NextExpiryMs(); at == 0 || !s.leads() || at+maxExpiryDelay.Milliseconds() > s.clock.NowMs() {
		return
	}
	ctx, stop := context.WithTimeout(ctx, confirmTimeout)
	defer stop()
	_, _ = s.call(ctx, proposal.CommandHeaderBytes, proposal.EncodeTick)
}

// mark proposes a mark, an empty entry, in a shard whose leader is this node, and returns its raft index. If hold is
// positive, the shard stops proposing other entries before the mark, until the next mark without hold or until that
// time is over.
func (s *shard) mark(ctx context.Context, hold time.Duration) (uint64, error) {
	if hold > 0 {
		if err := s.coalescer.Hold(ctx, hold); err != nil {
			return 0, err
		}
	} else {
		defer s.coalescer.Release()
	}
	p := proposal.EncodeTick(proposal.Begin(nil))
	proposal.SetTime(p, s.clock.NowMs())
	index, _, err := s.Propose(ctx, s.Leader().term, p, func() {})
	return index, err
}

// hasTermSince reports whether the leader and the term of the shard have not changed since a time. The leader also asks
// raft, because s.leader is updated with a delay.
func (s *shard) hasTermSince(t time.Time) bool {
	lead := s.Leader()
	if lead.id == s.self {
		if _, term, _, err := s.host.GetLeaderID(s.id); err != nil || term > lead.term {
			return false
		}
	}
	return !lead.began.After(t)
}
