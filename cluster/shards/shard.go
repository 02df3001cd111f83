package shards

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
	"leat/cluster/logtime"
	"leat/cluster/members"
	"leat/cluster/payloadrepair"
	"leat/cluster/proposal"
	"leat/cluster/reads"
	"leat/cluster/repair"
	"leat/internal/fault"
	"leat/log/bus"
)

// Shard is this node's view of one raft group. The value is replaced when the node gains or loses its replica, so a
// caller that waits has to look it up again by ID. See Set.Retry.
type Shard struct {
	ID   uint64
	Self uint64 // the member ID of this node
	// ReplicaID is the raft ID of this node's replica. It is 0 if the node has none, and then only ID, Self, Clock,
	// Reader, leader and health are used.
	ReplicaID uint64
	leader    atomic.Pointer[Leadership]
	leaderMu  sync.Mutex     // serializes updates of the leader field
	reported  members.Leader // the leader that raft has reported; guarded by leaderMu
	abstains  bool           // whether this node refuses to lead because its disk hangs; guarded by leaderMu
	// pinned is the raft term in which an administrator chose this node as the leader. It is reset to 0 when another
	// node is elected.
	pinned atomic.Uint64
	// ComparedIndex is the last raft index at which this replica passed the divergence check: its state matched that of a
	// majority of the replicas.
	ComparedIndex atomic.Uint64
	host          *dragonboat.NodeHost
	sessions      sessions
	announced     atomic.Pointer[Leadership] // the last leadership of this node whose election is in the raft log
	refusals      refusals
	local         *Local     // nil if this node has no replica
	Store         *fsm.Store // the local replica's state; closed and empty if this node has no replica
	Coalescer     *batch.Coalescer
	ReadGate      *batch.ReadGate
	Clock         *logtime.ShardClock
	Keys          fsm.KeyQuota
	Growth        *admission.GrowthInFlight

	Reader   *reads.Reader
	CaughtUp atomic.Bool   // whether the local replica, since its start, has caught up with the leader
	Replaced chan struct{} // closed when Set.Put replaces this Shard
	health   shardHealth
	// AddedLive is true for a replica that was added while the node was running. Until such a replica has caught up,
	// reads go to the leader.
	AddedLive bool
}

// Leadership is the last known leader of a shard.
type Leadership struct {
	ID      uint64        // the leader's member ID, or 0 if none is known
	Term    uint64        // the raft term
	since   time.Time     // when ID last changed
	Began   time.Time     // when ID or Term last changed
	served  time.Time     // when an earlier leader was last taken to work; zero if unknown
	Changed chan struct{} // closed when the leader changes
}

// DownAfter is how long a shard has to be without a leader to count as down. It allows for an election, which takes at
// most 1.5 s, and for the status poll by which a node without a replica learns the result.
const DownAfter = 3 * time.Second

// newShard returns a shard without a leader. oldReader is the Reader of the Shard value being replaced, or nil.
func (set *Set) newShard(
	id, self, replica uint64, store *fsm.Store, clock *logtime.ShardClock, oldReader *reads.Reader,
) *Shard {
	s := &Shard{ID: id, Self: self, ReplicaID: replica, Store: store, Clock: clock, Replaced: make(chan struct{})}
	leader := func(ctx context.Context, r *reads.Request) (reads.Result, error) {
		return set.readRemote(ctx, id, r)
	}
	own := &reads.Replica{
		Shard: id, Store: store, Clock: clock, Places: set.partitionShards, Added: set.AddedIndex(s) >= 0,
		Archive: set.Archive,
	}
	s.Reader = reads.NewReader(set.scope, own, leader, oldReader)
	s.leader.Store(&Leadership{since: time.Now(), Changed: make(chan struct{})})
	s.Coalescer = batch.NewCoalescer(s, clock.ProposalMs)
	s.Growth = admission.NewGrowthInFlight(id)
	s.ReadGate = batch.NewReadGate(s.ReadIndex)
	// A replica that was added to an existing raft group starts empty, and cannot serve reads yet.
	s.Reader.SetLacking(replica != self && store.Applied() == 0)
	return s
}

// NewAbsent returns a shard of which this node has no replica. Pass it to Add or Put.
func (set *Set) NewAbsent(id, self uint64, clock *logtime.ShardClock) *Shard {
	return set.newShard(id, self, 0, fsm.EmptyStore(), clock, set.readerOf(id))
}

// NewLocal returns a shard with a local replica, whose state machine m is open. Pass it to Add or Put.
func (set *Set) NewLocal(
	id, self, replica uint64, m *fsm.Machine, clock *logtime.ShardClock, repairs *repair.Shard,
	stored *payloadrepair.Files,
) *Shard {
	s := set.newShard(id, self, replica, m.Store(), clock, set.readerOf(id))
	s.local = &Local{Shard: s, Machine: m, Repairs: repairs, Payloads: stored}
	return s
}

// readerOf returns the Reader field of a shard, or nil if this node does not know the shard yet.
func (set *Set) readerOf(id uint64) *reads.Reader {
	if s := set.Find(id); s != nil {
		return s.Reader
	}
	return nil
}

// UseHost sets dragonboat's NodeHost. Call it before raft starts.
func (s *Shard) UseHost(host *dragonboat.NodeHost) {
	s.host = host
	s.sessions.seed()
}

// Leader returns the last known leader. The caller must not change the result.
func (s *Shard) Leader() *Leadership { return s.leader.Load() }

// IsPinned reports whether an administrator has chosen this node as the shard's leader, see Local.Pin.
func (s *Shard) IsPinned() bool { return s.pinned.Load() != 0 }

// Leads reports whether this node is the leader of the shard.
func (s *Shard) Leads() bool { return s.Leader().ID == s.Self }

// Pin records that an administrator has chosen this node as the shard's leader. The node then keeps the leadership even
// if another member has a higher leader priority. Pin may be called shortly before the node becomes the leader.
func (s *Local) Pin() {
	// Ask raft for the term, because s.leader may be stale. An error only means that the node is stopping.
	_, term, _, _ := s.host.GetLeaderID(s.ID)
	s.pinned.Store(max(term, 1))
}

// IsLocal reports whether this node keeps a replica of the shard.
func (s *Shard) IsLocal() bool { return s.local != nil }

// IsDown reports whether the shard has had no leader for longer than an election takes. Work that spans several shards
// skips such a shard instead of waiting for it.
func (s *Shard) IsDown() bool {
	lead := s.Leader()
	return lead.ID == 0 && time.Since(lead.since) > DownAfter
}

// setLeader records the leader that raft reports, and returns whether it has changed.
func (s *Shard) setLeader(id, term uint64) bool {
	s.leaderMu.Lock()
	defer s.leaderMu.Unlock()
	s.reported = members.Leader{Member: id, Term: term}
	if s.abstains && id == s.Self {
		id = 0
	}
	return s.changeLeader(id, term)
}

// hearOfLeader updates the shard's leader from the reply to a status poll. The arguments are the sender's member ID,
// and the leader (0 if unknown) and term that the sender reported. If this node has a replica in the raft group,
// hearOfLeader is a no-op, because raft reports the leader.
//
// Only first-hand reports count: a member says that it leads, or the known leader says that it has stepped down. A poll
// never makes this node itself the leader.
func (s *Shard) hearOfLeader(sender, leader, term uint64) {
	if !s.Reader.IsLacking() || leader == s.Self {
		return
	}
	s.leaderMu.Lock()
	defer s.leaderMu.Unlock()
	old := s.Leader()
	claims, resigns := leader == sender && term >= old.Term, old.ID == sender && leader != sender
	if old.ID != s.Self && (claims || resigns) {
		s.changeLeader(leader, max(term, old.Term))
	}
}

// changeLeader replaces the leader and reports whether it differs from the old one. The caller holds s.leaderMu.
func (s *Shard) changeLeader(id, term uint64) bool {
	old := s.Leader()
	if old.ID == id && old.Term == term {
		return false
	}
	if id == s.Self {
		s.Clock.Follow(s.Store.LogTimeMs())
	}
	if id != 0 && id != s.Self && term > s.pinned.Load() {
		s.pinned.Store(0)
	}
	next := &Leadership{ID: id, Term: term, since: old.since, Began: time.Now(), Changed: make(chan struct{})}
	next.served = old.servedAtEnd()
	if id != old.ID {
		next.since = next.Began
	}
	s.leader.Store(next)
	close(old.Changed)
	return true
}

// Propose implements batch.Proposer. It waits until this node has applied the entry. If the leader changes meanwhile,
// it waits up to OutcomeTimeout longer, because the next leader usually has the entry and commits it at once.
//
// If this node has lost the leadership without noticing, raft tries to forward the proposal to the new leader. The
// transport drops such forwarded proposals.
func (s *Shard) Propose(ctx context.Context, term uint64, p []byte, ordered func()) (uint64, []byte, error) {
	lead := s.Leader()
	if lead.ID != s.Self || lead.Term != term {
		return 0, nil, raftfault.NoQuorum(raftfault.ErrNotLeading)
	}
	announced, err := s.announce(lead)
	if err != nil {
		return 0, nil, err
	}
	session := s.sessions.next(s.ID)
	request, err := s.host.Propose(session, p, ProposeTimeout)
	if err != nil {
		return 0, nil, host.RequestError(err)
	}
	defer request.Release()
	ordered()
	changed, over := lead.Changed, (<-chan time.Time)(nil)
	for {
		select {
		case result := <-request.ResultC():
			if err := host.ResultError(&result); err != nil {
				return 0, nil, err
			}
			announced()
			r := result.GetResult()
			return r.Value, r.Data, nil
		case <-changed:
			changed, over = nil, time.After(OutcomeTimeout)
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

// Call submits one command in the current raft term and waits for its result.
func (s *Shard) Call(ctx context.Context, size int, encode func([]byte) []byte) (batch.Result, error) {
	return s.CallInTerm(ctx, s.Leader().Term, size, encode)
}

// CallInTerm is like Call, but proposes the command only in the given raft term.
func (s *Shard) CallInTerm(
	ctx context.Context, term uint64, size int, encode func([]byte) []byte,
) (batch.Result, error) {
	r, err := s.Coalescer.Call(ctx, term, size, encode)
	switch {
	case err != nil:
	case r.Code == proposal.Unreadable:
		err = fault.New(fault.Internal, "internal", "shard %d does not understand the command", s.ID)
	case r.Code == proposal.Postponed:
		err = fault.New(fault.Unavailable, raftfault.CodeNoQuorum, "shard %d is copying many other records", s.ID)
	case r.Code == proposal.Moving:
		err = raftfault.Moving()
	}
	return r, err
}

// confirmOnce makes one attempt at the shard's read barrier; see Set.ConfirmShard.
func (s *Shard) confirmOnce(ctx context.Context) error {
	if s.IsBehind() {
		if err := s.Reader.Confirm(ctx); err == nil || s.Reader.IsLacking() {
			return err
		}
	}
	err := s.ReadGate.Wait(ctx)
	if err == nil {
		// Keep reads monotonic: later reads must reflect this raft index, even if the local replica is removed and
		// another node serves them.
		s.Reader.Promise(s.Store.Applied())
	}
	return err
}

// IsBehind reports whether the local replica may lag far behind the leader. Reads then go to other nodes. It is always
// false for the metadata shard, which is read locally.
func (s *Shard) IsBehind() bool {
	return s.ID != bus.MetaShard && (!s.CaughtUp.Load() || s.Store.Restoring() || s.Reader.IsLacking())
}

// ReadIndex makes one raft ReadIndex request. It returns nil once this node has applied everything that was
// acknowledged before the call.
func (s *Shard) ReadIndex(ctx context.Context) error {
	s.expireOverdue(ctx)
	lead := s.Leader()
	request, err := s.host.ReadIndex(s.ID, ConfirmTimeout)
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
	case <-lead.Changed:
		return raftfault.NoQuorum(raftfault.ErrNoConfirmation)
	case <-ctx.Done():
		return raftfault.NoQuorum(context.Cause(ctx))
	}
}

// expireOverdue deletes expired documents before a read if the background expiry task is late. For example, documents
// may have expired while the node was stopped. It proposes an empty raft entry, which advances log time and so triggers
// the deletion. It ignores errors, because a full disk must not block reads.
func (s *Shard) expireOverdue(ctx context.Context) {
	if at := s.Store.NextExpiryMs(); at == 0 || !s.Leads() || at+maxExpiryDelay.Milliseconds() > s.Clock.NowMs() {
		return
	}
	ctx, stop := context.WithTimeout(ctx, ConfirmTimeout)
	defer stop()
	_, _ = s.Call(ctx, proposal.CommandHeaderBytes, proposal.EncodeTick)
}

// Mark proposes an empty entry in a shard that this node leads, and returns its raft index. Backups use such entries to
// find a consistent point in all shards. If hold is positive, Mark first pauses all other proposals of the shard. They
// resume after that duration, or after the next call of Mark with a hold of 0.
func (s *Shard) Mark(ctx context.Context, hold time.Duration) (uint64, error) {
	if hold > 0 {
		if err := s.Coalescer.Hold(ctx, hold); err != nil {
			return 0, err
		}
	} else {
		defer s.Coalescer.Release()
	}
	p := proposal.EncodeTick(proposal.Begin(nil))
	proposal.SetTime(p, s.Clock.NowMs())
	index, _, err := s.Propose(ctx, s.Leader().Term, p, func() {})
	return index, err
}

// HasTermSince reports whether the leader and the term of the shard are unchanged since t. On the leader it also asks
// raft, because s.leader is updated with a delay.
func (s *Shard) HasTermSince(t time.Time) bool {
	lead := s.Leader()
	if lead.ID == s.Self {
		if _, term, _, err := s.host.GetLeaderID(s.ID); err != nil || term > lead.Term {
			return false
		}
	}
	return !lead.Began.After(t)
}
