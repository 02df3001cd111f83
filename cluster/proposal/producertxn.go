package proposal

import (
	"leat/cluster/internal/wire"
	"leat/cluster/state"
)

// TxnAction is what a TxnStep does in each of its partitions.
type TxnAction uint8

const (
	TxnOpen    TxnAction = 0 // let the producer append records
	TxnOffsets TxnAction = 1 // open the transaction, and store the offset of a group in it
	TxnCommit  TxnAction = 2
	TxnAbort   TxnAction = 3
	// TxnPrepare makes the moments from now on wait for the outcome. The codes of the result are followed by the log time.
	TxnPrepare TxnAction = 4
)

// Ends reports whether the action ends the transaction.
func (a TxnAction) Ends() bool { return a == TxnCommit || a == TxnAbort }

// Adds reports whether the action adds a partition or an offset to the transaction.
func (a TxnAction) Adds() bool { return a == TxnOpen || a == TxnOffsets }

// TxnStep takes a producer's transaction one step further in partitions of a shard. It can be repeated. Each target
// succeeds or fails by itself, so that a partition that moves does not delay the others. The result has one Code for
// each target.
type TxnStep struct {
	Txn     state.TxnRef
	Action  TxnAction
	Targets []TxnTarget
	// CommitMs is the time at which a TxnCommit takes effect in all shards. With 0, it takes effect when it is applied.
	CommitMs int64
}

// TxnTarget is a partition of a TxnStep. Only TxnOffsets uses more than ID.PartitionID.
type TxnTarget struct {
	state.Commit
	Fence *Fence // nil = unconditional
}

// TxnTargets returns the targets for an action other than TxnOffsets.
func TxnTargets(partitions ...state.PartitionID) []TxnTarget {
	targets := make([]TxnTarget, len(partitions))
	for i, id := range partitions {
		targets[i].ID.PartitionID = id
	}
	return targets
}

// Encode appends the command to a proposal.
func (c *TxnStep) Encode(dst []byte) []byte {
	start := len(dst)
	if c.CommitMs != 0 || c.Action == TxnPrepare {
		dst = wire.AppendUint(begin(dst, KindTimedStep), c.CommitMs)
	} else {
		dst = begin(dst, KindTxnStep)
	}
	dst = append(state.AppendTxnRef(dst, c.Txn), byte(c.Action))
	dst = wire.AppendUint(dst, len(c.Targets))
	for _, t := range c.Targets {
		if c.Action != TxnOffsets {
			dst = state.AppendPartitionID(dst, t.ID.PartitionID)
			continue
		}
		dst = wire.AppendBool(state.AppendCommit(dst, t.Commit), t.Fence != nil)
		if t.Fence != nil {
			dst = wire.AppendUint(wire.AppendBytes(dst, t.Fence.Key), t.Fence.Version)
		}
	}
	return end(dst, start)
}

// DecodeTxnStep reads the body of a KindTxnStep or a KindTimedStep.
func DecodeTxnStep(r *wire.Reader, kind Kind) (c TxnStep) {
	if kind == KindTimedStep {
		c.CommitMs = r.Int()
	}
	c.Txn, c.Action = state.ReadTxnRef(r), TxnAction(r.Byte())
	for range r.Count() {
		var t TxnTarget
		if c.Action != TxnOffsets {
			t.ID.PartitionID = state.ReadPartitionID(r)
		} else {
			t.Commit = state.ReadCommit(r)
			if r.Bool() {
				t.Fence = new(DecodeFence(r))
			}
		}
		c.Targets = append(c.Targets, t)
	}
	return c
}
