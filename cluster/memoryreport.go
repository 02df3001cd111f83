package cluster

import (
	"fmt"
	"sync/atomic"
	"time"

	"leat/cluster/fsm"
	"leat/cluster/state"
	"leat/internal/usertext"
)

// MemoryReport is what a node tells the others about its memory. Sizes are in bytes.
type MemoryReport struct {
	Total          int64
	Limits, Maxima state.Usage           // of the pools, see memory.Pool
	Shards         map[uint64]fsm.Memory // of its replicas
	Refusing       bool                  // it lets a replica fall behind, see checkReplicaFits

	arrived  time.Time    // at the polling node
	admitted atomic.Int64 // bytes that the polling node has admitted since then
}

// reportMemory returns the report of this node.
func (p *peers) reportMemory() *MemoryReport {
	r := &MemoryReport{Total: p.config.Memory.Total(), Shards: make(map[uint64]fsm.Memory)}
	r.Refusing = isRecentRefusal(p.intake.outgrown.Load())
	for part := range state.Parts {
		pool := fsm.PoolOf(p.config.Memory, part)
		r.Limits[part], r.Maxima[part] = pool.Limit(), pool.Max()
	}
	for _, s := range p.shards.here() {
		r.Shards[s.id] = s.store.Memory()
	}
	return r
}

// roomHere returns the memory of this node.
func (p *peers) roomHere(cause fsm.Cause) memoryRoom {
	room := memoryRoom{total: p.config.Memory.Total()}
	if p.network != nil {
		room.node = p.config.NodeID
	}
	room.limit = fsm.PoolOf(p.config.Memory, cause.Part()).Limit() + reserveFor(cause, room.total)
	for _, s := range p.shards.all() {
		if s.isHere() {
			own := s.store.Memory()
			room.used += own.Usage[cause.Part()]
			room.retained += own.Retained
			room.shards++
		}
	}
	return room
}

// roomAt returns the memory that another node has once it has applied what this one has. known is false if it has not
// reported its memory since this node started.
func (p *peers) roomAt(other *remote, cause fsm.Cause) (room memoryRoom, known bool) {
	r, part, m := other.memory.Load(), cause.Part(), p.members()
	if r == nil {
		return room, false
	}
	room = memoryRoom{node: other.ID, total: r.Total, limit: r.Limits[part], down: other.status.Load() == nil, report: r}
	for _, s := range p.shards.all() {
		theirs := r.Shards[s.id]
		if m.Keeps(other.ReplicaID, s.id) {
			room.shards++
			if own := s.store.Memory(); own.Applied > theirs.Applied {
				theirs.Usage = own.Usage
			}
		} else if room.down {
			continue // it gives up the replica when it returns
		}
		room.used += theirs.Usage[part]
		room.retained += theirs.Retained
	}
	if room.down { // it returns with nothing but its replicas
		room.limit, room.retained = r.Maxima[part], 0
	}
	room.limit += reserveFor(cause, r.Total)
	return room, true
}

// maxStatePercent is the part of a node's budget beyond which it lets its replicas fall behind. Leaders stop writes
// much earlier, but the node may be new to a shard, or have less memory than before.
const maxStatePercent = 80

// checkReplicaFits returns an error if this node cannot hold the state that the leader of a shard has reported. Before
// the first report, it checks the present state.
func (p *peers) checkReplicaFits(s *shard) error {
	total, needed := p.config.Memory.Total(), int64(0)
	if status := p.leaderStatus(s); status != nil {
		if status.Memory == nil {
			return nil
		}
		theirs, own := status.Memory.Shards[s.id], s.store.Memory()
		if needed = theirs.Usage.Sum() - own.Usage.Sum(); theirs.Applied <= own.Applied || needed <= total/100 {
			return nil // a replica that is about current continues, so that it gets deletions
		}
	}
	for part := range state.Parts {
		needed += fsm.PoolOf(p.config.Memory, part).Used()
	}
	if needed > total/100*maxStatePercent {
		return fmt.Errorf("its %s of memory are too little for %s of keys, values and offsets: give it more memory",
			usertext.Size(total), usertext.Size(needed))
	}
	return nil
}
