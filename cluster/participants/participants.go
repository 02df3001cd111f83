// Package participants executes the steps of a transaction (open, prepare, commit or abort) in the shards of its
// partitions. It is the participant side of the two-phase commit that package transactions coordinates.
package participants

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"leat/cluster/internal/raftfault"
	"leat/cluster/internal/wire"
	"leat/cluster/proposal"
	"leat/cluster/routing"
	"leat/cluster/shards"
	"leat/cluster/state"
	"leat/internal/fault"
	"leat/log/bus"
)

// Partitions executes the steps of a transaction in its partitions, on behalf of the coordinator. Each call sends one
// command to the leader of each shard, in parallel, and retries if a partition has moved to another shard. A call that
// fails may have taken effect in some partitions, and can be repeated.
type Partitions struct {
	shards *shards.Set
	router *routing.Router // forwards commands to the shard's leader
	host   Host
}

// Host is the interface through which Partitions reaches the topics and consumer groups of its node.
type Host interface {
	// AdmitGroup returns an error if storing an offset for the consumer group id would exceed the shard's quota.
	AdmitGroup(ctx context.Context, s *shards.Shard, id state.GroupID) error
	// AdmitMetadata returns an error if the metadata of a committed offset would exceed the quota of its shard.
	AdmitMetadata(ctx context.Context, g bus.GroupOffset, metadata string) error
	// FinishCreation completes the interrupted creation of a topic, by creating its missing partitions in their shards.
	FinishCreation(ctx context.Context, topic string) error
}

// New returns the Partitions of a node. The router must be one that forwards commands to the leader, instead of failing
// with NotLeader.
func New(set *shards.Set, forwarding *routing.Router, host Host) *Partitions {
	return &Partitions{shards: set, router: forwarding, host: host}
}

// Open lets a transaction append records to partitions. Errors: NotFound "unknown_topic", bus.CodeProducerFenced,
// bus.CodeTransactionState if the transaction has ended, Exhausted "quota_exceeded", DiskFull.
func (p *Partitions) Open(ctx context.Context, txn state.TxnRef, partitions []state.PartitionID) error {
	step := proposal.TxnStep{Txn: txn, Action: proposal.TxnOpen, Targets: proposal.TxnTargets(partitions...)}
	return cmp.Or(p.run(ctx, step)...)
}

// StoreOffsets adds consumer group offsets to a transaction; they take effect when it commits. Each offsets[i] belongs
// to partitions[i]. StoreOffsets opens the transaction in that partition if necessary. It returns one result for each
// offset: nil, one of the errors of Open, or Conflict "fenced".
func (p *Partitions) StoreOffsets(
	ctx context.Context, txn state.TxnRef, partitions []state.PartitionID, offsets []bus.PendingCommit,
) []error {
	errs, step := make([]error, len(offsets)), proposal.TxnStep{Txn: txn, Action: proposal.TxnOffsets}
	var admitted []int
	for i := range offsets {
		var target proposal.TxnTarget
		if target, errs[i] = p.admitOffset(ctx, partitions[i], &offsets[i]); errs[i] == nil {
			step.Targets, admitted = append(step.Targets, target), append(admitted, i)
		}
	}
	for i, err := range p.run(ctx, step) {
		errs[admitted[i]] = err
	}
	return errs
}

// admitOffset checks that a consumer group offset is within the quotas of its shard. The check is made when the offset
// is added to the transaction, because the transaction's commit must not fail.
func (p *Partitions) admitOffset(
	ctx context.Context, id state.PartitionID, o *bus.PendingCommit,
) (t proposal.TxnTarget, err error) {
	_, s, err := p.shards.Locate(o.Place.Topic, o.Place.Partition)
	if err != nil {
		return t, err
	}
	t.ID, t.Offset = state.GroupID{PartitionID: id, Group: o.Place.Group}, o.Commit.Offset
	if o.Fence != nil {
		t.Fence = &proposal.Fence{Key: o.Fence.Key, Version: o.Fence.Version}
	}
	if note := (state.Note{Metadata: o.Commit.Metadata, Negative: o.Commit.Negative}); note != (state.Note{}) {
		t.Note = &note
		if err := p.host.AdmitMetadata(ctx, o.Place, note.Metadata); err != nil {
			return t, err
		}
	}
	return t, p.host.AdmitGroup(ctx, s, t.ID)
}

// Prepare runs the prepare phase of a transaction with records in the given partitions. It returns the transaction's
// commit time, which is later than the log time of all shards involved. A prepared shard blocks reads of these
// partitions at later moments until it learns the transaction's outcome. Prepare is a no-op and returns 0 if the
// partitions cannot span shards (see MaySpanShards).
//
// If skipsDown is true, shards that are down are left out, so that they do not keep the others from committing.
func (p *Partitions) Prepare(
	ctx context.Context, txn state.TxnRef, partitions []state.PartitionID, skipsDown bool,
) (commitMs int64, err error) {
	if !p.MaySpanShards(partitions) {
		return 0, nil
	}
	for left := slices.Clone(partitions); ; {
		left = slices.DeleteFunc(left, func(id state.PartitionID) bool {
			_, shard := p.shards.LocateID(id)
			return skipsDown && shard != 0 && p.shards.Get(shard).IsDown()
		})
		attempt, cancel := context.WithTimeout(ctx, prepareTimeout)
		step := proposal.TxnStep{Txn: txn, Action: proposal.TxnPrepare, Targets: proposal.TxnTargets(left...)}
		errs, times := p.runTimed(attempt, step)
		timedOut := attempt.Err() != nil
		cancel()
		for _, ms := range times {
			commitMs = max(commitMs, ms+1)
		}
		if err := cmp.Or(errs...); err == nil || !timedOut || ctx.Err() != nil {
			return commitMs, err
		}
	}
}

// prepareTimeout is how long Prepare waits for shards before it checks again whether they are down.
const prepareTimeout = time.Second

// MaySpanShards reports whether the partitions are in more than one shard, or could be after a move that is in
// progress.
func (p *Partitions) MaySpanShards(partitions []state.PartitionID) bool {
	if len(partitions) < 2 {
		return false
	}
	_, first := p.shards.LocateID(partitions[0])
	return slices.ContainsFunc(p.shards.Data(), p.shards.IsFilling) ||
		slices.ContainsFunc(partitions[1:], func(id state.PartitionID) bool {
			_, shard := p.shards.LocateID(id)
			return shard != first
		})
}

// End commits or aborts a transaction. The caller passes every partition in which the transaction may have records or
// offsets. Afterwards, these partitions fence off producer epochs below txn.Epoch. commitMs is the commit time that
// Prepare returned. End succeeds even on a full disk, and for topics that have been deleted.
func (p *Partitions) End(
	ctx context.Context, txn state.TxnRef, commit bool, commitMs int64, partitions []state.PartitionID,
) error {
	step := proposal.TxnStep{Txn: txn, Action: proposal.TxnAbort, Targets: proposal.TxnTargets(partitions...)}
	if commit {
		step.Action, step.CommitMs = proposal.TxnCommit, commitMs
	}
	return cmp.Or(p.run(ctx, step)...)
}

// run applies step.Action, such as prepare, commit or abort, to each partition in step.Targets. It returns one error
// for each target, which is nil on success.
func (p *Partitions) run(ctx context.Context, step proposal.TxnStep) []error {
	errs, _ := p.runTimed(ctx, step)
	return errs
}

// runTimed executes a transaction step in all partitions of step.Targets, and returns one result for each. For the
// prepare phase, it also returns the log time of each partition's shard.
func (p *Partitions) runTimed(ctx context.Context, step proposal.TxnStep) (errs []error, times []int64) {
	errs, times = make([]error, len(step.Targets)), make([]int64, len(step.Targets))
	left := make([]int, len(step.Targets))
	for i := range left {
		left[i] = i
	}
	// Retry the partitions that are moving between shards. The result can be ignored, because errs has all errors.
	_, _ = bus.RetryMoving(ctx, func() (none struct{}, again error) {
		byShard := make(map[uint64][]int)
		for _, i := range left {
			_, shard := p.shards.LocateID(step.Targets[i].ID.PartitionID)
			byShard[shard] = append(byShard[shard], i)
		}
		var sending sync.WaitGroup
		for shard, indexes := range byShard {
			sending.Go(func() {
				logMs := p.runIn(ctx, shard, step, indexes, errs)
				for _, i := range indexes {
					times[i] = logMs
				}
			})
		}
		sending.Wait()
		if left = slices.DeleteFunc(left, func(i int) bool { return !bus.IsMoving(errs[i]) }); len(left) > 0 {
			again = errs[left[0]]
		}
		return none, again
	})
	return errs, times
}

// runIn executes a transaction step in one shard, for the targets with the given indexes, and sets their elements of
// errs. For a TxnPrepare, it returns the log time of the shard.
func (p *Partitions) runIn(
	ctx context.Context, shard uint64, step proposal.TxnStep, indexes []int, errs []error,
) (logMs int64) {
	part := proposal.TxnStep{Txn: step.Txn, Action: step.Action, CommitMs: step.CommitMs}
	for _, i := range indexes {
		part.Targets = append(part.Targets, step.Targets[i])
	}
	codes, err := p.send(ctx, shard, &part)
	if len(codes) > len(indexes) {
		codes, logMs = codes[:len(indexes)], (&wire.Reader{Rest: codes[len(indexes):]}).Int()
	}
	if slices.Contains(codes, byte(proposal.NotOpen)) {
		// Bring this node's topic metadata up to date. Otherwise End could mistake a partition that has moved for a
		// deleted one, and leave the transaction open there forever.
		err = p.shards.Confirm(ctx, bus.MetaShard)
	}
	for n, i := range indexes {
		switch {
		case err != nil:
			errs[i] = fmt.Errorf("continue transaction %q in its partitions: %w", step.Txn.ID, err)
		case proposal.Code(codes[n]) == proposal.NotOpen:
			errs[i] = p.ExplainNotOpen(ctx, step.Action, step.Targets[i].ID.PartitionID, shard)
		default:
			errs[i] = raftfault.RefusedTxnStep(proposal.Code(codes[n]), step.Txn.Producer)
		}
	}
	return logMs
}

// send proposes a transaction step in a shard, and returns its result, which begins with a proposal.Code for each
// target.
func (p *Partitions) send(ctx context.Context, shard uint64, step *proposal.TxnStep) ([]byte, error) {
	if shard == 0 {
		return slices.Repeat([]byte{byte(proposal.NotOpen)}, len(step.Targets)), nil
	}
	encoded := step.Encode(nil)
	r, err := p.router.Do(ctx, p.shards.Get(shard), routing.Command{
		Size: len(encoded), Encode: func(dst []byte) []byte { return append(dst, encoded...) }, Grows: step.Action.Adds(),
	})
	if err != nil {
		return nil, err
	}
	return r.Body, nil
}

// ExplainNotOpen returns the error, if any, for a transaction step that did not find its partition in the shard it was
// sent to. The partition has moved, has been deleted, or has not been created yet. Telling these cases apart requires
// current topic metadata. After the step fails, the caller must therefore first call Set.Confirm on the metadata shard.
func (p *Partitions) ExplainNotOpen(
	ctx context.Context, action proposal.TxnAction, id state.PartitionID, in uint64,
) error {
	switch topic, shard := p.shards.LocateID(id); {
	case topic != nil && shard != in:
		return raftfault.Moving()
	case !action.Adds():
		return nil
	case topic == nil:
		return fault.New(fault.NotFound, raftfault.CodeUnknownTopic, "A topic of the transaction has been deleted")
	default:
		return cmp.Or[error](p.host.FinishCreation(ctx, topic.Name), raftfault.Moving())
	}
}
