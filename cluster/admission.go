package cluster

import (
	"context"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"leat/cluster/disk"
	"leat/cluster/peer"
	"leat/internal/fault"
	"leat/internal/tick"
	"leat/log/bus"
)

// A disk must never fill up completely, because raft ends the process when a write fails. Two checks prevent that:
//
//  1. The leader of a shard admits a write only if every reachable replica has space for it. See router.admit.
//  2. A node that is about to run out of space stops accepting entries and snapshots. It then lags behind, but goes on
//     serving. This protects a node that has to catch up with writes that were admitted while it was down. See intake.
//     Such a node cannot apply deletions either, so the leader treats it like one that is down.
//
// Both count the space for what the node has accepted but not yet written as used. See backlog.

// admit returns a DiskFull error if a write of size bytes to a shard, whose leader is this node, does not fit on the
// disk of this node or of another reachable replica.
func (r *router) admit(ctx context.Context, s *shard, size int) error {
	if err := r.disk.Admit(size); err != nil {
		return err
	}
	others, stuck := r.peers.members().othersIn(s.id), 0
	for _, other := range others {
		if status := other.status.Load(); status != nil && status.Refusing {
			if stuck++; stuck <= len(others)/2 { // the rest can be a majority
				continue
			}
			return errNodeFull(other.ID, s.id, status.Disk.Free)
		}
		if err := r.peers.admitAt(ctx, other, s.id, disk.Cost(size)); err != nil {
			return err
		}
	}
	return nil
}

// admitAt returns a DiskFull error if another node has no space for cost more bytes in a shard.
//
// The free space comes from the node's last status. The leaders of all its shards write to the same disk, so each may
// use only its share of that space. A leader that has used up its share asks for a new status.
func (p *peers) admitAt(ctx context.Context, other *remote, shard uint64, cost int64) error {
	status := other.status.Load()
	if status == nil || status.Disk.Total == 0 { // it is not reachable, or cannot measure its disk
		return nil
	}
	if room := status.roomFor(shard); room > 0 {
		if status.admitted.Add(cost) <= room/int64(max(1, len(status.Applied))) {
			return nil
		}
		p.askAgain(ctx, other)
		if status = other.status.Load(); status == nil {
			return nil
		}
		// The last write may reach a little into the reserve. Otherwise the node would never notice that it is full.
		if room = status.roomFor(shard); room > 0 && status.admitted.Add(cost) <= room+status.Disk.Reserve/4 {
			return nil
		}
	}
	return errNodeFull(other.ID, shard, status.Disk.Free)
}

// askAgain asks a node for its status before the next poll. Concurrent callers share one request.
func (p *peers) askAgain(ctx context.Context, other *remote) {
	_, _, _ = other.asking.Do("", func() (any, error) { return nil, p.ask(context.WithoutCancel(ctx), other) })
}

func errNodeFull(node string, shard uint64, freeBytes int64) error {
	return fault.New(fault.DiskFull, "disk_full", "Node %q keeps shard %d, and its disk has only %d MiB left; "+
		"reads go on, and writes will once records are deleted or a node is added", node, shard, freeBytes>>20)
}

// roomFor returns how many bytes of a shard the node can store. Every node keeps the metadata, which is small. It may
// use half of the reserve, so that one full node does not stop the whole cluster from creating topics.
func (s *Status) roomFor(shard uint64) int64 {
	switch {
	case shard == bus.MetaShard:
		return s.Disk.Free - s.Disk.Reserve/2
	case s.Short:
		return 0
	}
	return s.Disk.Free - s.Disk.Reserve
}

// diskOf returns the last known state of a member's disk. known is false if the member is not reachable.
func (p *peers) diskOf(m *members, member uint64) (state bus.Disk, full, known bool) {
	other := m.others[member]
	if other == nil {
		return p.disk.State(), p.disk.Short(), true
	}
	if status := other.status.Load(); status != nil {
		return status.Disk, status.Short, true
	}
	return bus.Disk{}, false, false
}

// spare returns how many bytes can move to a shard before one of its reachable replicas gets short of space. The error
// is DiskFull if one of them is full already.
func (p *peers) spare(shard uint64) (int64, error) {
	m, least := p.members(), int64(math.MaxInt64)
	for _, member := range m.Keepers(shard) {
		state, full, known := p.diskOf(m, member)
		if full {
			return 0, errNodeFull(p.name(member), shard, state.Free)
		}
		if known {
			least = min(least, disk.Spare(state))
		}
	}
	return least, nil
}

// intake decides whether this node has space for what other nodes replicate to it. It implements peer.Intake.
type intake struct {
	peers    *peers
	backlog  *backlog
	buffers  *buffers
	dropping atomic.Bool               // the last entries were refused
	refused  atomic.Pointer[time.Time] // when entries or a snapshot were last refused
	outgrown atomic.Pointer[time.Time] // the same for lack of memory
}

const (
	// refusalPause is how long a node waits before it refuses a snapshot. The leader sends the next one at once.
	refusalPause = time.Second
	// refusalLife is how long a node counts as refusing. A leader tries again after about a second.
	refusalLife = 5 * time.Second
)

// The tasks for which intake reports obstacles.
const (
	taskCatchUp = "catch up with the other nodes"
	taskCopy    = "receive a copy"
	taskHold    = "hold its replica"
)

// isRefusing reports whether this node has recently refused entries or a snapshot for lack of space.
func (i *intake) isRefusing() bool { return isRecentRefusal(i.refused.Load()) }

func isRecentRefusal(at *time.Time) bool { return at != nil && time.Since(*at) < refusalLife }

// refuse records a refusal and returns its reason.
func (i *intake) refuse(task string, shard uint64) error {
	i.refused.Store(new(time.Now()))
	err := fmt.Errorf("its disk has only %d MiB left, which is too little for what it lacks: give it a larger disk",
		i.peers.disk.State().Free>>20)
	i.peers.obstacles.Report(task, shard, err)
	return err
}

// checkMemory returns an error, and reports it as an obstacle, if the state of a shard does not fit in memory. The
// metadata is always accepted, because the node needs it to give up replicas.
func (i *intake) checkMemory(s *shard) error {
	if s.id == bus.MetaShard {
		return nil
	}
	err := i.peers.checkReplicaFits(s)
	if err != nil {
		i.outgrown.Store(new(time.Now()))
	}
	if i.outgrown.Load() != nil {
		i.peers.obstacles.Report(taskHold, s.id, err)
	}
	return err
}

// HasMemory implements peer.Intake.
func (i *intake) HasMemory(shard, committed uint64, bytes int) bool {
	s := i.peers.shards.findHere(shard)
	if s == nil {
		return true // raft drops them
	}
	ctx := i.peers.shards.life()
	if i.checkMemory(s.shard) != nil || !i.buffers.acceptsEntries(ctx, s) {
		return false
	}
	i.buffers.drain(ctx, s, committed, bytes)
	return true
}

// Entries implements peer.Intake.
func (i *intake) Entries(bytes int, urgent bool) bool {
	if !i.peers.disk.Receive(bytes, urgent) {
		i.dropping.Store(true)
		_ = i.refuse(taskCatchUp, 0) // the entries are dropped without an answer
		return false
	}
	if !urgent && i.dropping.Load() {
		i.dropping.Store(false)
		i.peers.obstacles.Report(taskCatchUp, 0, nil)
	}
	return true
}

// Snapshot implements peer.Intake. A snapshot is first stored as a file. Then the old contents of the replica are
// deleted, and the file is unpacked.
func (i *intake) Snapshot(ctx context.Context, chunk peer.Chunk) error {
	p, shard := i.peers, chunk.Shard
	s := p.shards.findHere(shard)
	if s == nil {
		return nil // the network refuses it
	}
	size := chunk.Offset + chunk.Bytes
	if status := p.leaderStatus(s.shard); status != nil && chunk.Offset == 0 && !chunk.Last {
		size = max(size, status.Sizes[shard])
	}
	err := i.checkMemory(s.shard)
	if err == nil {
		if i.backlog.admitChunk(s, chunk, size) {
			p.obstacles.Report(taskCopy, shard, nil)
			return nil
		}
		err = i.refuse(taskCopy, shard)
	}
	_ = tick.Sleep(ctx, refusalPause) // the snapshot is refused either way
	return err
}
