package proposal

import (
	"leat/cluster/internal/wire"
	"leat/cluster/state"
	"leat/log"
)

// EncodeOpenImport appends a command that opens partitions for records of another shard, and sets their first offsets.
func EncodeOpenImport(dst []byte, first []state.Trim) []byte {
	start := len(dst)
	dst = wire.AppendUint(begin(dst, KindOpenImport), len(first))
	for _, t := range first {
		dst = wire.AppendUint(state.AppendPartitionID(dst, t.ID), t.First)
	}
	return end(dst, start)
}

// DecodeOpenImport reads the body of a KindOpenImport.
func DecodeOpenImport(r *wire.Reader) (first []state.Trim) {
	for range r.Count() {
		first = append(first, state.Trim{ID: state.ReadPartitionID(r), First: log.Offset(r.Uint())})
	}
	return first
}

// EncodeSetMoveState appends a command that sets the state.MoveState of partitions.
func EncodeSetMoveState(dst []byte, to state.MoveState, ids []state.PartitionID) []byte {
	start := len(dst)
	return end(appendPartitions(append(begin(dst, KindSetMoveState), byte(to)), ids), start)
}

// EncodeRemovePartitions appends a command that removes partitions from a shard.
func EncodeRemovePartitions(dst []byte, ids []state.PartitionID) []byte {
	start := len(dst)
	return end(appendPartitions(begin(dst, KindRemovePartitions), ids), start)
}

func appendPartitions(dst []byte, ids []state.PartitionID) []byte {
	dst = wire.AppendUint(dst, len(ids))
	for _, id := range ids {
		dst = state.AppendPartitionID(dst, id)
	}
	return dst
}

// DecodePartitions reads the partitions at the end of the body of a KindSetMoveState or KindRemovePartitions.
func DecodePartitions(r *wire.Reader) (ids []state.PartitionID) {
	for range r.Count() {
		ids = append(ids, state.ReadPartitionID(r))
	}
	return ids
}

// Reassign changes the shard of partitions in the topic table from one to another. It has no effect on partitions that
// are in a third one.
type Reassign struct {
	From, To   uint64
	Partitions []state.PartitionID
}

// Encode appends the command to a proposal.
func (c *Reassign) Encode(dst []byte) []byte {
	start := len(dst)
	return end(c.encodeBody(begin(dst, KindReassign)), start)
}

func (c *Reassign) encodeBody(dst []byte) []byte {
	return appendPartitions(wire.AppendUint(wire.AppendUint(dst, c.From), c.To), c.Partitions)
}

// DecodeReassign reads the body of a KindReassign.
func DecodeReassign(r *wire.Reader) Reassign {
	return Reassign{From: r.Uint(), To: r.Uint(), Partitions: DecodePartitions(r)}
}

// EncodeImportState appends a command that applies the operations of a state.View.Export, if the partition is
// importing.
func EncodeImportState(dst []byte, id state.PartitionID, ops []byte) []byte {
	start := len(dst)
	return end(append(state.AppendPartitionID(begin(dst, KindImportState), id), ops...), start)
}

// EncodeSetSlots appends a command that takes slots to their next state. The shard sets the versions that it knows.
func EncodeSetSlots(dst []byte, c state.SetSlots) []byte {
	start := len(dst)
	return end(c.AppendFields(begin(dst, KindSetSlots)), start)
}

// ImportDocs applies operations on documents, unless clients use the slot in the shard or it has another attempt.
type ImportDocs struct {
	Slot    int
	Attempt uint64
	Ops     []byte
}

// Encode appends the command to a proposal.
func (c *ImportDocs) Encode(dst []byte) []byte {
	start := len(dst)
	return end(append(wire.AppendUint(wire.AppendUint(begin(dst, KindImportDocs), c.Slot), c.Attempt), c.Ops...), start)
}

// DecodeImportDocs reads the body of a KindImportDocs.
func DecodeImportDocs(r *wire.Reader) ImportDocs {
	c := ImportDocs{Slot: int(r.Uint()), Attempt: r.Uint()}
	c.Ops = r.Rest
	return c
}

// Import adds records of another shard to a partition, with their offsets and times. Records that the partition has are
// skipped.
type Import struct {
	Partition state.PartitionID
	Runs      []Run
}

// Run is a sequence of records with the same append time and no gap between them.
type Run struct {
	Base   log.Offset
	TimeMs int64
	Block  log.Block
}

// Encode appends the command to a proposal.
func (c *Import) Encode(dst []byte) []byte {
	start := len(dst)
	dst = wire.AppendUint(state.AppendPartitionID(begin(dst, KindImport), c.Partition), len(c.Runs))
	for i := range c.Runs {
		r := &c.Runs[i]
		dst = wire.AppendUint(wire.AppendUint(wire.AppendUint(dst, r.Base), r.TimeMs), r.Block.Count)
		dst = wire.AppendBytes(dst, r.Block.Bytes)
	}
	return end(dst, start)
}

// SizeBytes returns an upper bound for the number of bytes that Encode appends.
func (c *Import) SizeBytes() int {
	size := 64
	for i := range c.Runs {
		size += len(c.Runs[i].Block.Bytes) + 48
	}
	return size
}

// DecodeImport reads the body of a KindImport.
func DecodeImport(r *wire.Reader) Import {
	c := Import{Partition: state.ReadPartitionID(r)}
	for range r.Count() {
		run := Run{Base: log.Offset(r.Uint()), TimeMs: r.Int()}
		run.Block.Count = int(r.Uint())
		run.Block.Bytes = r.View()
		c.Runs = append(c.Runs, run)
	}
	return c
}
