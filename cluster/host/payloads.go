package host

import (
	"fmt"
	"unsafe"

	pb "github.com/lni/dragonboat/v4/raftpb"

	"leat/cluster/proposal"
	"leat/cluster/raftlog"
	"leat/cluster/state"
	"leat/log"
)

// plain is dragonboat's first byte of a proposal that is not compressed.
const plain = 0

// blocksOf finds the records that an entry appends to partitions.
func blocksOf(e *pb.Entry) (blocks []raftlog.Block) {
	if e.Type != pb.EncodedEntry || len(e.Cmd) == 0 || e.Cmd[0] != plain {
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

// PartitionOf returns the partition whose records are in a stream.
func PartitionOf(s raftlog.Stream) state.PartitionID {
	return state.PartitionID{Topic: s[0], Partition: int32(s[1])}
}

// Stored implements fsm.Payloads.Stored for a replica.
func (s *RaftLog) Stored(shard, replica, index uint64, id state.PartitionID) (*log.Payload, string) {
	return s.DB().Payload(shard, replica, index, streamOf(id)), s.dir
}

// Proposal reads the proposal of an entry that has payloads. intact is false if it has wrong bytes.
func (s *RaftLog) Proposal(shard, replica, index uint64) (p []byte, intact bool, err error) {
	e, ok, err := s.DB().Entry(shard, replica, index)
	if err != nil {
		return nil, false, err
	}
	if !ok || blocksOf(&e) == nil {
		return nil, false, fmt.Errorf("the raft log has no entry %d with records in shard %d", index, shard)
	}
	return e.Cmd[1:], len(raftlog.Sendable([]pb.Entry{e})) == 1, nil
}
