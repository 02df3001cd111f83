package amnesia

import (
	"log/slog"
	"sync"
	"time"

	pb "github.com/lni/dragonboat/v4/raftpb"

	"leat/cluster/control"
	"leat/cluster/host"
	"leat/cluster/members"
	"leat/cluster/membership"
	"leat/cluster/peer"
	"leat/cluster/raftlog"
	"leat/cluster/shards"
	"leat/internal/fault"
	"leat/internal/tick"
)

// Config has the parts of a node that a Guard uses.
type Config struct {
	Peers     *members.Peers
	Shards    *shards.Set
	RaftLog   *host.RaftLog
	Obstacles *control.Obstacles
	Logger    *slog.Logger
	Fail      func(error) // ends the node
}

// Guard screens the raft messages of a node in a cluster. It is safe for concurrent use.
type Guard struct {
	config Config
	begun  chan struct{} // has an element if a probation has begun since Run last looked

	mu         sync.Mutex
	probations map[uint64]*probation // by shard
	origins    map[uint64]origin     // by shard
	failed     bool                  // the node is ending, and must not vote meanwhile
}

var _ peer.Screen = (*Guard)(nil)

// NewGuard returns a guard without replicas on probation.
func NewGuard(c Config) *Guard {
	return &Guard{
		config: c, begun: make(chan struct{}, 1),
		probations: make(map[uint64]*probation), origins: make(map[uint64]origin),
	}
}

// BeginProbation puts a replica on probation. Call it before raft starts the replica.
func (g *Guard) BeginProbation(s *shards.Local) error {
	db := g.config.RaftLog.DB()
	log, err := db.Extent(s.ID, s.ReplicaID)
	if err != nil {
		return err
	}
	p := &probation{
		shard: s.ID, witnesses: make(map[uint64]witness), changed: time.Now(),
		started: membership.Progress{Replica: s.ReplicaID, Term: db.DurableTerm(s.ID, s.ReplicaID), Index: log.Last.Index},
	}
	// The ledger has a record of this node while it has amnesia. The member that told it may be unreachable by now.
	if had := g.config.Peers.Ledger.Of(s.Self)[s.ID]; had.Replica == s.ReplicaID {
		p.remember(had)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.probations[s.ID], g.origins[s.ID] = p, origin{s.ReplicaID, p.started.Term, log.Committed}
	tick.Signal(g.begun)
	return nil
}

// onProbation returns the probation of a shard's replica, or nil if it has none. It needs mu.
func (g *Guard) onProbation(shard uint64) *probation {
	p := g.probations[shard]
	if p == nil {
		return nil
	}
	if s := g.config.Shards.FindLocal(shard); s != nil && s.ReplicaID == p.started.Replica && !s.CaughtUp.Load() {
		return p
	}
	delete(g.probations, shard)
	g.config.Peers.Ledger.Note(g.config.Peers.Identity.ReplicaID, shard, membership.Progress{})
	g.config.Obstacles.Report(taskVote, shard, nil)
	return nil
}

// noteOldCopy records that all replicas on probation have amnesia, because they share the data directory. It needs mu.
func (g *Guard) noteOldCopy() {
	for shard := range g.probations {
		if p := g.onProbation(shard); p != nil {
			p.remember(p.started)
			g.config.Peers.Ledger.Note(g.config.Peers.Identity.ReplicaID, shard, p.forgotten)
		}
	}
}

// SaveRefusal records durably that a member has refused the data directory as an old copy. That member may be
// unreachable at the next start. Call it instead of BeginProbation.
func (g *Guard) SaveRefusal() error {
	peers := g.config.Peers
	for _, s := range g.config.Shards.Locals() {
		peers.Ledger.Note(s.Self, s.ID, membership.Progress{Replica: s.ReplicaID})
	}
	return peers.Ledger.Save(&peers.Members().List)
}

// MaySend implements peer.Screen.
func (g *Guard) MaySend(m *pb.Message) bool { return !requestsVote(m) || g.mayVote(m) }

// MayReceive implements peer.Screen.
func (g *Guard) MayReceive(m *pb.Message) bool {
	if m.Type != pb.Heartbeat && m.Type != pb.Replicate {
		return !requestsVote(m) || g.mayVote(m)
	}
	if m.Type == pb.Replicate {
		g.renewOrigin(m)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if err := g.checkLeader(m); err != nil {
		g.fail(err)
		return false
	}
	p := g.onProbation(m.ShardID)
	return p == nil || !p.isDeposed(m.Term)
}

// fail ends the node. It needs mu.
func (g *Guard) fail(reason error) {
	g.failed = true
	g.config.Fail(reason)
}

func requestsVote(m *pb.Message) bool { return m.Type == pb.RequestPreVote || m.Type == pb.RequestVote }

// mayVote reports whether the local replica may support a vote request: another replica's or its own.
func (g *Guard) mayVote(m *pb.Message) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	p, list := g.onProbation(m.ShardID), g.config.Peers.Members()
	if g.failed || p == nil {
		return !g.failed
	}
	return p.mayVote(raftlog.Position{Term: m.LogTerm, Index: m.LogIndex}, list.OtherList, list.OthersIn(m.ShardID),
		time.Now())
}

// renewOrigin records what the replica has committed so far, if the message is the first of a new leader.
func (g *Guard) renewOrigin(m *pb.Message) {
	g.mu.Lock()
	o := g.origins[m.ShardID]
	g.mu.Unlock()
	if o.replica == m.To && m.Term <= o.term {
		return
	}
	db := g.config.RaftLog.DB()
	log, err := db.Extent(m.ShardID, m.To)
	if err != nil { // the entry has just been compacted; the next message tries again
		return
	}
	// The term is read second, so that it is not before the one in which the entry was committed.
	next := origin{m.To, max(m.Term, db.DurableTerm(m.ShardID, m.To)), log.Committed}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.origins[m.ShardID] == o {
		g.origins[m.ShardID] = next
	}
}

// checkLeader returns an error if a message of a leader shows that the replica cannot follow it. It needs mu.
func (g *Guard) checkLeader(m *pb.Message) error {
	if m.Type == pb.Heartbeat {
		return g.checkAcknowledged(m)
	}
	o := g.origins[m.ShardID]
	if !o.isContradicted(m) {
		return nil
	}
	return errDiverged(m.ShardID, o)
}

func errDiverged(shard uint64, o origin) error {
	return fault.New(fault.Corrupt, "diverged",
		"shard %d continues without entries that this node has committed, up to entry %d: other nodes have lost "+
			"data, for example because a disk was put back from a snapshot. Only this data directory may have the lost "+
			"writes, so keep a copy of it", shard, o.committed.Index)
}

// checkAcknowledged returns an error if the replica lacks what it has acknowledged to the sender of a heartbeat. The
// commit index in a heartbeat is never beyond what the receiver has acknowledged in that term. Dragonboat would panic,
// or commit entries of an earlier term that the replica had replaced.
//
// It does not depend on probation, because a virtual machine can be put back with its memory. It needs mu.
func (g *Guard) checkAcknowledged(m *pb.Message) error {
	db := g.config.RaftLog.DB()
	term, last := db.DurableTerm(m.ShardID, m.To), db.DurableIndex(m.ShardID, m.To)
	if m.Commit == 0 || m.Commit <= last && m.Term <= term {
		return nil
	}
	// A removed replica has no log. It leaves the set before its log is deleted, so the set is read second.
	if s := g.config.Shards.FindLocal(m.ShardID); s == nil || s.ReplicaID != m.To {
		return nil
	}
	g.noteOldCopy()
	return fault.New(fault.Corrupt, "log_truncated",
		"the raft log of shard %d ends at entry %d in term %d, and this node had acknowledged entry %d in term %d: "+
			"its data directory is an old copy", m.ShardID, last, term, m.Commit, m.Term)
}
