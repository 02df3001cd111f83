package admission

import (
	"leat/cluster/fsm"
	"leat/cluster/members"
	"leat/cluster/state"
	"leat/log/bus"
)

// ReportMemory returns this node's memory limits and usage, to be sent to the other nodes. The caller has to fill in
// the report's Refusing field.
func (a *Admitter) ReportMemory() *members.MemoryReport {
	r := &members.MemoryReport{Total: a.memory.Total(), Shards: make(map[uint64]fsm.Memory)}
	for part := range state.Parts {
		pool := fsm.PoolOf(a.memory, part)
		r.Limits[part], r.Maxima[part] = pool.Limit(), pool.Max()
	}
	for id := bus.MetaShard; id <= a.shards.LastID(); id++ {
		if own, isLocal := a.shards.Memory(id); isLocal {
			r.Shards[id] = own
		}
	}
	return r
}

// localRoom returns this node's memory limit and usage for one category of writes, identified by cause.
func (a *Admitter) localRoom(cause fsm.Cause) memoryRoom {
	room := memoryRoom{total: a.memory.Total()}
	if !a.peers.IsLone() {
		room.node = a.peers.NodeName()
	}
	room.limit = fsm.PoolOf(a.memory, cause.Part()).Limit() + headroomFor(cause, room.total)
	for id := bus.MetaShard; id <= a.shards.LastID(); id++ {
		if own, isLocal := a.shards.Memory(id); isLocal {
			room.used += own.Usage[cause.Part()]
			room.retained += own.Retained
			room.shards++
		}
	}
	return room
}

// peerRoom estimates the memory limit and usage that another node will have once it has caught up with this node. The
// result ok is false if the other node has sent no memory report since this node started.
func (a *Admitter) peerRoom(other *members.Remote, cause fsm.Cause) (room memoryRoom, ok bool) {
	r, part, m := other.Memory(), cause.Part(), a.peers.Members()
	if r == nil {
		return room, false
	}
	room = memoryRoom{node: other.ID, total: r.Total, limit: r.Limits[part], down: other.Status() == nil, report: r}
	for id := bus.MetaShard; id <= a.shards.LastID(); id++ {
		theirs := r.Shards[id]
		if m.Keeps(other.ReplicaID, id) {
			room.shards++
			if own, _ := a.shards.Memory(id); own.Applied > theirs.Applied {
				theirs.Usage = own.Usage
			}
		} else if room.down {
			continue // the replica is no longer assigned to the node, which will delete it after its restart
		}
		room.used += theirs.Usage[part]
		room.retained += theirs.Retained
	}
	// After a restart, the node will hold nothing in memory but its replicas. So for a node that is down, assume that the
	// memory pool has its maximum size.
	if room.down {
		room.limit, room.retained = r.Maxima[part], 0
	}
	room.limit += headroomFor(cause, r.Total)
	return room, true
}

// MetadataLeft returns a shard's share of the free memory for metadata, in bytes, on the node that has least. It leaves
// out the headroom.
func (a *Admitter) MetadataLeft(shard uint64) int64 {
	left := func(r memoryRoom) int64 {
		r.limit -= headroomFor(fsm.NewMetadata, r.total)
		return max(0, r.share(fsm.Growth{Cause: fsm.NewMetadata}))
	}
	least := left(a.localRoom(fsm.NewMetadata))
	for _, other := range a.peers.Members().OthersIn(shard) {
		if room, known := a.peerRoom(other, fsm.NewMetadata); known {
			least = min(least, left(room))
		}
	}
	return least
}
