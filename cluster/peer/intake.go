package peer

import (
	"context"
	"slices"

	pb "github.com/lni/dragonboat/v4/raftpb"
)

// Intake decides whether a node has disk space and memory for what others replicate to it. It is safe for concurrent
// use.
type Intake interface {
	// HasMemory reports whether the replica of a shard has memory for entries of this size. committed is the last
	// raft index before them that is committed. HasMemory may wait briefly. It is called once for each shard
	// in a batch of messages, because raft gets none of them before the last call has returned.
	HasMemory(shard, committed uint64, bytes int) bool
	// Entries reports whether raft entries of this size can be stored, and counts them as stored if so. Urgent
	// entries may be deletions, and get the last of the space.
	Entries(bytes int, urgent bool) bool
	// Snapshot returns an error if the rest of a snapshot cannot be stored and unpacked. It is called before each
	// chunk is stored.
	Snapshot(ctx context.Context, chunk Chunk) error
}

// Chunk describes a piece of a snapshot.
type Chunk struct {
	Shard  uint64
	Index  uint64 // raft index of the last entry that the state machine in the snapshot has applied
	Offset int64  // bytes of the snapshot before this chunk
	Bytes  int64
	Last   bool // raft unpacks the snapshot after this chunk
}

// smallEntries is the size up to which the entries of a message are urgent, because deletions have to reach a full
// node.
const smallEntries = 4 << 10

// LimitIntake makes the network drop entries and refuse snapshots for which there is no disk space. Call it before
// Start.
func (n *Network) LimitIntake(intake Intake) { n.intake = intake }

// dropExcess removes the entries from a batch that do not fit on the disk or in memory. Raft treats them as lost and
// sends them again.
func (n *Network) dropExcess(batch *pb.MessageBatch) {
	if n.intake == nil {
		return
	}
	dropped, hasMemory := false, make(map[uint64]bool)
	for i := range batch.Requests {
		if m := &batch.Requests[i]; m.Type == pb.Replicate && len(m.Entries) > 0 {
			if _, asked := hasMemory[m.ShardID]; !asked {
				bytes := replicatedBytes(batch.Requests[i:], m.ShardID)
				hasMemory[m.ShardID] = n.intake.HasMemory(m.ShardID, min(m.Commit, m.LogIndex), bytes)
			}
			if !hasMemory[m.ShardID] {
				m.Entries = nil
			}
			if m.Entries = n.fitting(m.Entries); len(m.Entries) == 0 {
				m.Type, dropped = pb.NoOP, true
			}
		}
	}
	if dropped {
		batch.Requests = slices.DeleteFunc(batch.Requests, func(m pb.Message) bool { return m.Type == pb.NoOP })
	}
}

// replicatedBytes returns the size of the entries that messages replicate to a shard.
func replicatedBytes(messages []pb.Message, shard uint64) (bytes int) {
	for i := range messages {
		if m := &messages[i]; m.Type == pb.Replicate && m.ShardID == shard {
			bytes += sizeOf(m.Entries)
		}
	}
	return bytes
}

// fitting returns a prefix of the entries for which there is space. It may be empty.
func (n *Network) fitting(entries []pb.Entry) []pb.Entry {
	for whole := true; len(entries) > 0; entries, whole = entries[:len(entries)/2], false {
		bytes := 0
		for i := range entries {
			bytes += len(entries[i].Cmd)
		}
		if n.intake.Entries(bytes, whole && bytes <= smallEntries) {
			break
		}
	}
	return entries
}
