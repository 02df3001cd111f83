package host

import (
	"unsafe"

	pb "github.com/lni/dragonboat/v4/raftpb"

	"leat/cluster/proposal"
	"leat/cluster/raftlog"
	"leat/cluster/state"
	"leat/log"
)

// AllowPayloads lets the raft log write large appends to payload files from now on. Once it has done so, release 0.4
// refuses the data directory.
func (s *RaftLog) AllowPayloads() { s.payloads.Store(true) }

// blocks implements raftlog.Options.Blocks. It finds the records that an entry appends to partitions.
func (s *RaftLog) blocks(e *pb.Entry) (blocks []raftlog.Block) {
	const plain = 0 // dragonboat's first byte of a proposal that is not compressed
	if !s.payloads.Load() || e.Type != pb.EncodedEntry || len(e.Cmd) == 0 || e.Cmd[0] != plain {
		return nil
	}
	proposal.Appends(e.Cmd[1:], func(a *proposal.Append) {
		b := a.Block.Bytes
		if len(b) == 0 {
			return
		}
		start := int(uintptr(unsafe.Pointer(&b[0])) - uintptr(unsafe.Pointer(&e.Cmd[0])))
		if start >= 0 && start+len(b) <= len(e.Cmd) { // the block is a view of the command
			blocks = append(blocks, raftlog.Block{Stream: streamOf(a.Partition), Start: start, End: start + len(b)})
		}
	})
	return blocks
}

func streamOf(id state.PartitionID) raftlog.Stream {
	return raftlog.Stream{id.Topic, uint64(id.Partition)}
}

// Stored returns the function for fsm.Config.Stored of a replica.
func (s *RaftLog) Stored(shard, replica uint64) func(uint64, state.PartitionID) (*log.Payload, string) {
	return func(index uint64, id state.PartitionID) (*log.Payload, string) {
		if db := s.db.Load(); db != nil {
			return db.Payload(shard, replica, index, streamOf(id)), s.dir
		}
		return nil, ""
	}
}
