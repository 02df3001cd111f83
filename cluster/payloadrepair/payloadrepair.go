// Package payloadrepair connects a replica to the payload files of its raft log, which hold the records of large
// appends. It repairs a damaged file from the replica's partitions or from other nodes.
package payloadrepair

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"time"

	"leat/cluster/fsm"
	"leat/cluster/host"
	"leat/cluster/proposal"
	"leat/cluster/raftlog"
	"leat/cluster/repair"
	"leat/cluster/state"
	"leat/internal/fault"
	"leat/internal/tick"
	"leat/log"
)

const (
	// maxCopyWait is how long a node that must apply a damaged raft entry waits for an intact copy from another node.
	// After that, it shuts down. The wait is long because the other nodes may be starting too.
	maxCopyWait = 20 * time.Second
	// copyTimeout is the timeout for fetching an intact copy of damaged records from one other node. copyPause is the
	// delay between retries.
	copyTimeout = 5 * time.Second
	copyPause   = 200 * time.Millisecond
)

// Files gives a replica access to the payload files of its raft log, and repairs them. It implements fsm.Payloads.
type Files struct {
	shard, replica uint64
	raftLog        *host.RaftLog
	store          *fsm.Store
	life           context.Context // a context that ends when the node stops
	others         Others          // the other nodes of the cluster; nil if the node has no cluster
	repairs        *repair.Shard
	logger         *slog.Logger
}

// Others are the other nodes of the cluster, which have copies of the records.
type Others interface {
	// Names returns the names of the other nodes, in the order in which they should be asked.
	Names() []string
	// Blocks asks the named node for the encoded records that a raft entry appends to a partition.
	Blocks(ctx context.Context, node string, r *BlocksRequest, blocks *[]byte) error
}

// New returns the payload files of a replica. life ends when the node stops, and others is nil if the node has
// no cluster. Call UseStore before the state machine is opened.
func New(
	life context.Context, shard, replica uint64, raftLog *host.RaftLog, others Others, repairs *repair.Shard,
	logger *slog.Logger,
) *Files {
	return &Files{
		life: life, shard: shard, replica: replica, raftLog: raftLog, others: others, repairs: repairs, logger: logger,
	}
}

// UseStore sets the store of the replica's state machine.
func (p *Files) UseStore(store *fsm.Store) { p.store = store }

// BlocksRequest asks for the encoded records (concatenated log.Blocks) that a raft entry appends to a partition.
type BlocksRequest struct {
	Shard, Index uint64
	Partition    state.PartitionID
	// Payload has the expected size and checksum of the records. Index alone does not identify them, because nodes may
	// have different uncommitted entries at the same index.
	Payload log.Payload
}

// Stored implements fsm.Payloads.
func (p *Files) Stored(index uint64, id state.PartitionID) (*log.Payload, string) {
	return p.raftLog.Stored(p.shard, p.replica, index, id)
}

// Abandon implements fsm.Payloads.
func (p *Files) Abandon(file uint64) { p.raftLog.DB().AbandonPayload(file) }

// Reread implements fsm.Payloads.
func (p *Files) Reread(index uint64) (cmd []byte, lost []state.PartitionID, err error) {
	if !p.raftLog.DB().WasDamaged(p.shard, p.replica, index) {
		return nil, nil, nil
	}
	if _, err := p.repairForApply(p.life, index, index); err != nil {
		return nil, nil, err
	}
	cmd, intact, err := p.raftLog.Proposal(p.shard, p.replica, index)
	if err != nil || intact {
		return cmd, nil, err
	}
	for _, d := range p.damaged(index, index) {
		if !p.mayLose(&d) {
			return nil, nil, d.Err
		}
		lost = append(lost, host.PartitionOf(d.Stream))
	}
	if lost == nil { // the damage was repaired after the entry was read
		return p.Reread(index)
	}
	return cmd, lost, nil
}

func (p *Files) damaged(first, last uint64) []raftlog.Damage {
	return p.raftLog.DB().Damaged(p.shard, p.replica, first, last)
}

// RepairUnapplied repairs the entries that the replica has yet to apply. It is called before raft starts, because a
// leader could neither send nor commit a damaged entry.
func (p *Files) RepairUnapplied(ctx context.Context) error {
	lost, err := p.repairForApply(ctx, p.store.Applied()+1, math.MaxUint64)
	for _, d := range lost {
		p.logger.Error("records are damaged and there is no other copy", "shard", p.shard, "error", d.Err)
	}
	return err
}

// repairForApply repairs the payloads of the raft entries in [first, last] before they are applied. On a node without a
// cluster, it returns the damage that cannot be repaired; those records are lost. In a cluster, it waits for an intact
// copy from another node instead, and fails if none arrives.
func (p *Files) repairForApply(ctx context.Context, first, last uint64) (lost []raftlog.Damage, err error) {
	for _, d := range p.damaged(first, last) {
		err := p.repair(ctx, &d, false)
		if err != nil && p.others != nil {
			err = p.awaitCopy(ctx, &d)
		}
		switch {
		case err == nil:
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case p.mayLose(&d):
			lost = append(lost, d)
		default:
			return nil, fmt.Errorf("entry %d of shard %d cannot be applied: %w; %v", d.Index, p.shard, d.Err, err)
		}
	}
	return lost, nil
}

// awaitCopy keeps trying to repair the damage d until maxCopyWait has passed.
func (p *Files) awaitCopy(ctx context.Context, d *raftlog.Damage) error {
	p.logger.Warn("a payload file is damaged: waiting for a node that has its records", "shard", p.shard, "error", d.Err)
	ctx, cancel := context.WithTimeout(ctx, maxCopyWait)
	defer cancel()
	err := errNoCopy
	for err != nil && tick.Sleep(ctx, copyPause) == nil {
		err = p.repair(ctx, d, false)
	}
	return err
}

// mayLose reports whether a raft entry may be applied despite the damage d, at the cost of losing the damaged records.
// This is allowed only on a node without a cluster, which has no other copy.
//
// It is never allowed in a compacted partition. Such a partition rejects records without a key, so the outcome of the
// append depends on the lost keys. Guessing the outcome wrong would shift the offsets of all later records.
func (p *Files) mayLose(d *raftlog.Damage) bool {
	compaction, _, _, _ := p.store.Compaction(host.PartitionOf(d.Stream))
	return p.others == nil && fault.KindOf(d.Err) == fault.Corrupt && !compaction.Active()
}

// RepairReported tries to repair the damage that reads have found. It returns the index of the last applied entry that
// may still be damaged, or 0.
func (p *Files) RepairReported(ctx context.Context) (unrepaired uint64) {
	if len(p.damaged(0, math.MaxUint64)) == 0 {
		return 0
	}
	// Verify only the entries that have been applied. Raft may still have intact copies of later entries in memory,
	// which must not be replaced by damaged copies from the disk.
	applied := p.store.Applied()
	p.raftLog.DB().VerifyPayloads(p.shard, p.replica, applied)
	for _, d := range p.damaged(0, math.MaxUint64) {
		err := p.repair(ctx, &d, true)
		if err == nil {
			continue
		}
		if left := p.damaged(0, applied); len(left) > 0 && ctx.Err() == nil {
			unrepaired = left[len(left)-1].Index
			p.logger.Warn("a payload file could not be repaired, so its entries are removed from the raft log",
				"shard", p.shard, "damage", d.Err, "error", err)
		}
		break // the remaining repairs would ask the same nodes, and probably time out too
	}
	return unrepaired
}

var errNoCopy = errors.New("no other copy of the records was found")

// repair makes one attempt to repair the damaged payload d, with records from the local partition or from another node.
// If repairRecords is true and the local partition is damaged too, the partition first repairs or reports its own
// damage. Doing so blocks on the state machine, so calls from within fsm.Machine.Update must pass false.
func (p *Files) repair(ctx context.Context, d *raftlog.Damage, repairRecords bool) error {
	r := &BlocksRequest{Shard: p.shard, Index: d.Index, Partition: host.PartitionOf(d.Stream), Payload: d.Payload}
	blocks := p.FindLocal(r, repairRecords)
	if blocks == nil && p.others != nil {
		blocks = p.fetch(ctx, r)
	}
	if blocks == nil {
		return errNoCopy
	}
	if err := p.raftLog.DB().Repair(d.Payload, blocks); err != nil {
		return err
	}
	p.repairs.Restored(d.Err.Error())
	return nil
}

// FindLocal returns the requested blocks from the local raft log or partition, or nil if neither has them intact.
func (p *Files) FindLocal(r *BlocksRequest, repairRecords bool) []byte {
	var blocks []byte
	if cmd, _, err := p.raftLog.Proposal(p.shard, p.replica, r.Index); err == nil {
		proposal.Appends(cmd, func(a *proposal.Append) {
			if a.Partition == r.Partition {
				blocks = append(blocks, a.Block.Bytes...)
			}
		})
	}
	if partition, _ := p.store.Partition(r.Partition); partition != nil && !r.Payload.Matches(blocks) {
		// Safe to ignore the error: the partition itself reports damage to its files.
		blocks, _ = partition.BlocksAt(log.RaftIndex(r.Index), repairRecords)
	}
	if !r.Payload.Matches(blocks) {
		return nil
	}
	return blocks
}

// fetch returns the requested blocks from another node, or nil if no node sends them.
func (p *Files) fetch(ctx context.Context, r *BlocksRequest) []byte {
	for _, node := range p.others.Names() {
		call, cancel := context.WithTimeout(ctx, copyTimeout)
		var blocks []byte
		err := p.others.Blocks(call, node, r, &blocks)
		cancel()
		if err == nil && r.Payload.Matches(blocks) {
			return blocks
		}
	}
	return nil
}
