package engine

import (
	"fmt"
	"slices"

	"leat/dataflow"
	"leat/internal/fault"
	"leat/log"
	"leat/queries/engine/internal/input"
	"leat/queries/stored/checkpoint"
)

// Retention deletes records between the claim of a new query and its first read, which a pause or a lack of memory can
// postpone for long. The query has not missed these records: created a moment later, it would never have known them. So
// the start of a partition floats until the query reads it, see PartitionProgress.Floating.
//
// Invariants:
//
//  1. A start moves only while the query has read nothing of the partition. It is committed with the first results.
//  2. Once the query has read any record, a start moves only past records that existed at that time.
//  3. Inputs that begin with the same record move together, or not at all.
//  4. The start of a replacement moves only in a topic whose loss of records is accepted, see anchorReplacement.

// errStartDeleted ends a job that could not move a start, but has committed no record. The next job can move it.
var errStartDeleted error = fault.New(fault.Unavailable, "not_ready",
	"the oldest records were deleted while the query began to read")

// beginning moves the starts that float.
type beginning struct {
	flow     *flow
	warnings *warnings
	once     bool // see Config.ReadOnce

	unread bool // the query has read no record, and the job has not tried to
}

// beforeRead moves the starts of a query that has read nothing to the oldest records. It returns those that have moved.
func (b *beginning) beforeRead() (moved []int, _ error) {
	if !b.unread {
		return nil, nil
	}
	b.unread = false
	lanes := b.flow.lanes
	for _, r := range lanes {
		if !r.Floats() || r.Finished() {
			continue
		}
		p, err := b.flow.topics.Partition(r.Topic, r.Partition)
		if err != nil {
			return nil, fmt.Errorf("look at %s: %w", r, err)
		}
		r.FloatUntil(p.Next)
		if p.First > r.Next {
			moved = append(moved, b.move(r, p.First)...)
		}
	}
	for _, r := range lanes {
		if r.Floats() && !r.FloatsTo(r.Next+1) { // no record is left that it could pass
			r.Anchor()
		}
	}
	return moved, nil
}

// afterLoss moves the start of a partition whose next records have been deleted, if it may. It returns the partitions
// that have moved.
func (b *beginning) afterLoss(r *lane) (moved []int) {
	p, err := b.flow.topics.Partition(r.Topic, r.Partition)
	if err != nil || !r.FloatsTo(p.First) { // the caller reports the loss
		return nil
	}
	return b.move(r, p.First)
}

// movesAfterRestart reports whether a job that starts from a checkpoint could move the start of r, which this one could
// not. It may have read the other side of a self-join, for example.
func (b *beginning) movesAfterRestart(r *lane, saved *checkpoint.Checkpoint) bool {
	isFixed := func(other *lane) bool {
		return other.Topic == r.Topic && other.Partition == r.Partition &&
			saved.Sources[other.Input].Partitions[other.Partition].Floating == nil
	}
	return r.Floats() && saved.HasReadNothing() && !slices.ContainsFunc(b.flow.lanes, isFixed)
}

// move moves the start of r, and of the inputs that begin with the same record.
func (b *beginning) move(r *lane, first log.Offset) (moved []int) {
	for source, other := range b.flow.lanes {
		if r.BeginsWith(other.Reader) {
			if !other.Floats() || other.ahead != nil {
				return nil
			}
			moved = append(moved, source)
		}
	}
	moved = slices.DeleteFunc(moved, func(source int) bool { return !b.flow.lanes[source].BeginAt(first) })
	if len(moved) > 0 && !b.once {
		for _, text := range b.flow.plan.MissingBeginnings(b.flow.topics, b.flow.topics) {
			b.warnings.notice(text)
		}
	}
	return moved
}

// anchorReplacement fixes the starts in the first checkpoint of a version that replaces the one at old. If the old
// version has read records of a topic that all still exist, the replacement was accepted on the ground that it can read
// them too. It then has to fail if one is deleted, and leave the old version running.
func anchorReplacement(first, old *checkpoint.Checkpoint) {
	for _, s := range first.Sources {
		for _, was := range old.Sources {
			if was.TopicID == s.TopicID && hasRead(was) && !beginsLater(s, was) {
				input.Anchor(s.Partitions)
			}
		}
	}
}

func hasRead(s checkpoint.SourceProgress) bool {
	return slices.ContainsFunc(s.Partitions, func(p checkpoint.PartitionProgress) bool { return p.Offset > p.From })
}

// beginsLater reports whether s lacks a record that was has read.
func beginsLater(s, was checkpoint.SourceProgress) bool {
	for number, p := range was.Partitions[:min(len(was.Partitions), len(s.Partitions))] {
		if p.Offset > p.From && s.Partitions[number].From > p.From {
			return true
		}
	}
	return false
}

// limitFloating keeps a job that takes over from passing a record that its predecessor has yet to read. Unless a loss
// is allowed, it must not pass one on which the state may depend either. was is the counterpart of the source.
func (h *handover) limitFloating(first, old *checkpoint.Checkpoint, source int, was *checkpoint.SourceProgress) error {
	plan, list := h.flow.plan, first.Sources[source].Partitions
	needsState := !h.from.AllowLoss && len(plan.StatefulNodes()) > 0
	spanMs, bounded := plan.StateSpan(&plan.Sources[source])
	if needsState && !(bounded && h.from.SameTime) {
		input.Anchor(list)
	}
	for number := range list {
		at := &list[number]
		if at.Floating == nil || number >= len(was.Partitions) {
			at.Floating = nil
			continue
		}
		limit := min(*at.Floating, was.Partitions[number].Offset)
		if needsState {
			oldest := dataflow.Time(old.ClosedBefore(0)).Minus(spanMs)
			needed, err := h.flow.topics.OffsetAtTime(plan.Sources[source].Topic, int32(number), int64(oldest))
			if err != nil {
				return fmt.Errorf("look at %s/%d: %w", plan.Sources[source].Topic, number, err)
			}
			limit = min(limit, needed-1)
		}
		at.Floating = nil
		if limit > at.From {
			at.Floating = &limit
		}
	}
	return nil
}
