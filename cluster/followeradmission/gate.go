// Package followeradmission decides whether a follower has the disk space and the memory for the raft entries and
// snapshots that other nodes send it. A follower that refuses them falls behind, but keeps serving.
package followeradmission

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"leat/cluster/control"
	"leat/cluster/disk"
	"leat/cluster/fsm"
	"leat/cluster/members"
	"leat/cluster/peer"
	"leat/cluster/shards"
	"leat/cluster/state"
	"leat/internal/memory"
	"leat/internal/tick"
	"leat/internal/usertext"
	"leat/log/bus"
)

// Gate decides whether this node has the disk space and the memory for what other nodes replicate to it. It implements
// peer.Intake.
type Gate struct {
	peers         *members.Peers
	shards        *shards.Set
	disk          *disk.Space
	memory        *memory.Budget
	obstacles     *control.Obstacles
	backlog       *Backlog
	buffers       *shards.Buffers
	dropping      atomic.Bool               // true if the most recently received raft entries were refused
	diskRefused   atomic.Pointer[time.Time] // time of the last refusal for lack of disk space
	memoryRefused atomic.Pointer[time.Time] // time of the last refusal for lack of memory
}

// New returns the Gate of a node. When the Gate refuses data, it reports the reason to obstacles, the list of blocked
// background tasks in the node's status.
func New(
	peers *members.Peers, backlog *Backlog, buffers *shards.Buffers, budget *memory.Budget, obstacles *control.Obstacles,
) *Gate {
	return &Gate{
		peers: peers, shards: backlog.shards, disk: backlog.disk, memory: budget, obstacles: obstacles,
		backlog: backlog, buffers: buffers,
	}
}

const (
	// refusalPause is how long the Gate waits before it refuses a snapshot. Without the pause, the leader would resend
	// snapshots in a tight loop.
	refusalPause = time.Second
	// refusingPeriod is how long LacksDisk or LacksMemory stays true after a refusal. It spans several retries of the
	// leader, which are about a second apart.
	refusingPeriod = 5 * time.Second
)

// Names of the background tasks that the node's status lists as blocked while the node refuses entries or snapshots.
const (
	taskCatchUp = "catch up with the other nodes"
	taskCopy    = "receive a copy"
	taskHold    = "hold its replica"
)

// LacksDisk reports whether this node has recently refused entries or a snapshot for lack of space.
func (i *Gate) LacksDisk() bool { return isRecentRefusal(i.diskRefused.Load()) }

// LacksMemory reports whether this node has recently refused entries or a snapshot for lack of memory.
func (i *Gate) LacksMemory() bool { return isRecentRefusal(i.memoryRefused.Load()) }

func isRecentRefusal(at *time.Time) bool { return at != nil && time.Since(*at) < refusingPeriod }

// refuse records a refusal for lack of disk space, and returns its reason.
func (i *Gate) refuse(task string, shard uint64) error {
	i.diskRefused.Store(new(time.Now()))
	i.disk.NoteRefusal()
	err := fmt.Errorf("its disk has only %d MiB left, which is too little for the data that it has to receive: give "+
		"it a larger disk", i.disk.State().Free>>20)
	i.obstacles.Report(task, shard, err)
	return err
}

// checkMemory returns an error if the state of a shard does not fit in this node's memory, and shows that error in the
// node's status. The metadata shard always passes, because the node learns from it which replicas to drop.
func (i *Gate) checkMemory(s *shards.Shard) error {
	if s.ID == bus.MetaShard {
		return nil
	}
	err := i.checkReplicaFits(s)
	if err != nil {
		i.memoryRefused.Store(new(time.Now()))
	}
	if i.memoryRefused.Load() != nil {
		i.obstacles.Report(taskHold, s.ID, err)
	}
	return err
}

// HasMemory implements peer.Intake.
func (i *Gate) HasMemory(shard, committed uint64, bytes int) bool {
	s := i.shards.FindLocal(shard)
	if s == nil {
		return true // raft drops the entries of an unknown shard
	}
	ctx := i.shards.Context()
	if i.checkMemory(s.Shard) != nil || !i.buffers.AcceptsEntries(ctx, s) {
		return false
	}
	i.buffers.Drain(ctx, s, committed, bytes)
	return true
}

// Entries implements peer.Intake.
func (i *Gate) Entries(bytes int, urgent bool) bool {
	if !i.disk.Receive(bytes, urgent) {
		i.dropping.Store(true)
		_ = i.refuse(taskCatchUp, 0) // the error is unused, because refused entries are dropped without an answer
		return false
	}
	if !urgent && i.dropping.Load() {
		i.dropping.Store(false)
		i.obstacles.Report(taskCatchUp, 0, nil)
	}
	return true
}

// Snapshot returns an error if this node lacks the disk space or the memory for an incoming snapshot. The node stores a
// snapshot as a file, deletes the replica's old contents, and then unpacks the file. Snapshot implements peer.Intake.
func (i *Gate) Snapshot(ctx context.Context, chunk peer.Chunk) error {
	shard := chunk.Shard
	s := i.shards.FindLocal(shard)
	if s == nil {
		return nil // unknown shard: the transport refuses the snapshot anyway
	}
	size := chunk.Offset + chunk.Bytes
	if status := i.peers.Status(s.Leader().ID); status != nil && chunk.Offset == 0 && !chunk.Last {
		size = max(size, status.Sizes[shard])
	}
	err := i.checkMemory(s.Shard)
	if err == nil {
		if i.backlog.AdmitChunk(s, chunk, size) {
			i.obstacles.Report(taskCopy, shard, nil)
			return nil
		}
		err = i.refuse(taskCopy, shard)
	}
	_ = tick.Sleep(ctx, refusalPause) // the snapshot is refused even if ctx cuts the pause short
	return err
}

// maxStatePercent is the percentage of its memory budget that a node's replicas may use before the node refuses raft
// entries. Leaders normally stop admitting writes much earlier. This limit protects a node that is new to a shard, or
// that has restarted with less memory.
const maxStatePercent = 80

// checkReplicaFits returns an error if this node has too little memory for a shard, at the size that the shard's leader
// has reported. Until there is a report, it checks the current size of the replica.
func (i *Gate) checkReplicaFits(s *shards.Shard) error {
	total, needed := i.memory.Total(), int64(0)
	if status := i.peers.Status(s.Leader().ID); status != nil {
		if status.Memory == nil {
			return nil
		}
		theirs, own := status.Memory.Shards[s.ID], s.Store.Memory()
		if needed = theirs.Usage.Sum() - own.Usage.Sum(); theirs.Applied <= own.Applied || needed <= total/100 {
			// The replica needs little or no extra memory to catch up. Accept the entries: deletions may free memory.
			return nil
		}
	}
	for part := range state.Parts {
		needed += fsm.PoolOf(i.memory, part).Used()
	}
	if needed > total/100*maxStatePercent {
		return fmt.Errorf("its %s of memory are too little for %s of keys, values and offsets: give it more memory",
			usertext.Size(total), usertext.Size(needed))
	}
	return nil
}
