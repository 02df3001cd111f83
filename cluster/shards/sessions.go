package shards

import (
	"math/rand/v2"
	"sync/atomic"

	"github.com/lni/dragonboat/v4/client"
)

// sessions gives each raft proposal of a shard a dragonboat client session with a unique client ID. The transport uses
// that ID to report a dropped proposal. The type is safe for concurrent use.
type sessions struct {
	last atomic.Uint64 // the last client ID assigned
	// dropped is a ring buffer with the client IDs of recently dropped proposals, indexed by the ID modulo its length.
	// It is much longer than the number of proposals in flight. If an ID is overwritten anyway, the outcome of its
	// proposal is reported as unknown.
	dropped [64]atomic.Uint64
}

// seed chooses a random first client ID, so that a raft entry from before a restart is not mistaken for a new proposal.
func (s *sessions) seed() { s.last.Store(rand.Uint64() >> 1) }

// next returns a no-op client session for one proposal: raft neither stores it nor uses it for deduplication.
func (s *sessions) next(shard uint64) *client.Session {
	return &client.Session{ShardID: shard, ClientID: s.last.Add(1), SeriesID: client.NoOPSeriesID}
}

func (s *sessions) slot(id uint64) *atomic.Uint64 { return &s.dropped[id%uint64(len(s.dropped))] }

func (s *sessions) noteDropped(id uint64) { s.slot(id).Store(id) }

// wasDropped reports whether a proposal has certainly not reached any raft log.
func (s *sessions) wasDropped(id uint64) bool { return s.slot(id).Load() == id }

// NoteDropped records that the transport has dropped a proposal that raft tried to forward to another leader. clientID
// identifies the proposal.
func (set *Set) NoteDropped(shard, clientID uint64) { set.Get(shard).sessions.noteDropped(clientID) }
