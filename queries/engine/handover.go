package engine

import (
	"context"
	"fmt"
	"slices"
	"time"

	"leat/dataflow"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine/internal/epochstore"
	"leat/queries/engine/internal/input"
	"leat/queries/stored/checkpoint"
)

// In a handover, a new version of a query computes what its predecessor has computed, and then continues in its place.
// Package change describes the whole protocol. The job's part is to follow the predecessor's checkpoint in passes:
//
//  1. It loads that checkpoint, and reads each partition up to the offset there. An input that the predecessor does not
//     have is read to its end.
//  2. It emits what follows from these records, commits, and reports the pass.
//  3. If the predecessor was retired when the pass began, the job takes over: one commit stores the ends of its logs
//     in Checkpoint.TookOver. The rows before these ends are the backfill, and the job is an ordinary one from then on.
//
// The predecessor may have read records whose changes it has not emitted, see PartitionProgress.Emitted. A pass then
// emits its changes at the earlier offsets, and holds the later ones, so that they are not part of the backfill.
//
// Invariants, until the job has taken over:
//
//  1. No reader passes the offset that the predecessor has committed.
//  2. Neither the operators' watermark nor now() passes that of the predecessor. So the backfill has no window that the
//     predecessor has yet to emit.
//  3. Once the predecessor is halting, a pass ends at exactly its watermark. So the backfill has each window that the
//     predecessor has emitted.
//  4. Changes are emitted only at offsets at which the predecessor has emitted its own. These offsets are consistent,
//     so the job follows no cuts.
//  5. A pass stores nothing but ordinary checkpoints. After a crash, the next job begins a new pass.

// Predecessor describes the version of the query that a job takes over from. It is in the same shard.
type Predecessor struct {
	ID string
	// OwnStart has the topics in which the job begins where its plan says, and not where the predecessor began.
	OwnStart []string
	// Backfills has the topics that continue an input of the predecessor from an offset on, because they are the results
	// of a query that has itself been replaced. The predecessor has read the old results to their end.
	Backfills map[string]log.Offset
	// SameTime means that both plans wait for the watermark of the same event times.
	SameTime bool
	// IsHalting reports whether the predecessor has been asked to halt.
	IsHalting func() bool
	// Reached is called on the job's goroutine at the end of each pass. It must not block.
	Reached func(Pass)
}

// Pass says that a job has committed all that follows from a checkpoint of its predecessor.
type Pass struct {
	Version uint64        // of the checkpoint's document
	Halting bool          // the predecessor was halting when the pass began
	Took    time.Duration // from loading the checkpoint to the commit
}

// predecessorCheck is the interval at which a job that has ended a pass looks for a newer checkpoint.
const predecessorCheck = 20 * time.Millisecond

// handover keeps a job behind its predecessor.
type handover struct {
	flow  *flow
	store *epochstore.Store
	from  *Predecessor // nil if the job has none

	pass    Pass
	began   time.Time
	retired bool // the predecessor's checkpoint is its last
	// read has the offsets at which the pass ends, and emitted those at which it emits changes. Both are indexed like
	// the readers.
	read, emitted []log.Offset
	watermark     dataflow.Time  // the highest one that the operators may get
	now           *dataflow.Time // the value of now(); nil if the predecessor has none
	nextCheck     time.Time      // when to look for a newer checkpoint; zero until the pass has ended
	emitting      bool           // the pass is emitting its changes
}

// isActive reports whether the job has yet to take over.
func (h *handover) isActive() bool { return h.from != nil && h.store.Saved.TookOver == nil }

// holdsChanges reports whether the job must not emit changes now.
func (h *handover) holdsChanges() bool { return h.isActive() && !h.emitting }

// watermarkCeiling returns the highest watermark that the operators may get.
func (h *handover) watermarkCeiling() dataflow.Time {
	if !h.isActive() {
		return dataflow.MaxTime
	}
	return h.watermark
}

// fixedNow returns the value of now(), or nil if the job has to ask its sources for it.
func (h *handover) fixedNow() *dataflow.Time {
	if !h.isActive() {
		return nil
	}
	return h.now
}

func (h *handover) load() (checkpoint.Checkpoint, uint64, error) {
	return checkpoint.Load(h.store.Docs, h.store.Shard, h.from.ID)
}

// counterpart returns the progress in old that corresponds to a source in own, or nil if old does not read its topic.
// Sources that read the same topic correspond in their order.
func counterpart(old, own *checkpoint.Checkpoint, source int) (found *checkpoint.SourceProgress) {
	topic, before := own.Sources[source].TopicID, 0
	for _, s := range own.Sources[:source] {
		if s.TopicID == topic {
			before++
		}
	}
	for i := 0; i < len(old.Sources) && before >= 0; i++ {
		if old.Sources[i].TopicID == topic {
			found, before = &old.Sources[i], before-1
		}
	}
	return found
}

// inheritStart makes the first checkpoint of the job begin where the predecessor began, or at the oldest record.
func (h *handover) inheritStart(first *checkpoint.Checkpoint) error {
	old, _, err := h.load()
	if err != nil {
		return err
	}
	for i := range first.Sources {
		was, topic := counterpart(&old, first, i), h.flow.plan.Sources[i].Topic
		if was == nil {
			continue
		}
		for number := range first.Sources[i].Partitions {
			p, err := h.flow.topics.Partition(topic, int32(number))
			if err != nil {
				return fmt.Errorf("look at %s/%d: %w", topic, number, err)
			}
			at, start := &first.Sources[i].Partitions[number], p.First
			switch {
			case number >= len(was.Partitions):
			case slices.Contains(h.from.OwnStart, topic):
				start = max(start, min(at.Offset, was.Partitions[number].Offset))
			case was.Partitions[number].From > 0: // otherwise the rows of a trimmed view, which precede offset 0, count too
				start = max(start, was.Partitions[number].From)
			}
			at.Offset, at.From = start, start
		}
	}
	return nil
}

// resume begins the first pass of newly built readers, unless the job has taken over.
func (h *handover) resume() error {
	if !h.isActive() {
		return nil
	}
	halting := h.from.IsHalting()
	old, version, err := h.load()
	if err != nil {
		return err
	}
	return h.begin(&old, Pass{Version: version, Halting: halting})
}

// check begins another pass if the predecessor has changed since the last one.
func (h *handover) check() error {
	halting := h.from.IsHalting()
	old, version, err := h.load()
	if err != nil || version == h.pass.Version && halting == h.pass.Halting {
		h.nextCheck = h.flow.clock.Now().Add(predecessorCheck)
		return err
	}
	return h.begin(&old, Pass{Version: version, Halting: halting})
}

// begin begins a pass to the checkpoint old.
func (h *handover) begin(old *checkpoint.Checkpoint, pass Pass) error {
	h.pass, h.began, h.nextCheck, h.retired = pass, h.flow.clock.Now(), time.Time{}, old.Ends != nil
	h.watermark, h.now = dataflow.MaxTime, nil
	if h.from.SameTime {
		// A predecessor that has just been restarted may not have passed its watermark to its operators yet.
		h.watermark = dataflow.Time(max(old.ClosedBefore(0), h.store.Saved.ClosedBefore(0)))
	}
	if old.Now != nil {
		h.now = &old.Now.Settled
	}
	h.read, h.emitted = nil, nil
	for _, r := range h.flow.sources.Readers {
		read, emitted, err := h.goalOf(r, old)
		if err != nil {
			return err
		}
		h.read, h.emitted = append(h.read, read), append(h.emitted, emitted)
	}
	if h.mayEmit() {
		h.limitTo(h.emitted)
	} else {
		h.limitTo(h.read)
	}
	return nil
}

// goalOf returns the elements of h.read and h.emitted for a reader.
func (h *handover) goalOf(r *input.Reader, old *checkpoint.Checkpoint) (read, emitted log.Offset, err error) {
	own := &h.store.Saved
	was := counterpart(old, own, r.Input)
	switch end, continues := h.from.Backfills[r.Topic]; {
	case continues:
		return max(r.Next, end), max(r.Next, end), nil
	case was == nil && len(old.Sources) > 0 && !h.retired: // a new input
		_, err = r.Refresh(h.flow.topics)
		return max(r.Next, r.End), max(r.Next, r.End), err
	case was == nil || int(r.Partition) >= len(was.Partitions):
		return r.Next, r.Next, nil
	}
	at := &was.Partitions[r.Partition]
	read = max(at.Offset, r.Next)
	if at.Again != nil {
		read = max(read, *at.Again)
	}
	if at.Emitted == nil || at.Again != nil || !h.flow.plan.Changes {
		return read, read, nil
	}
	return read, max(*at.Emitted, own.Sources[r.Input].Partitions[r.Partition].From), nil
}

// mayEmit reports whether no reader has passed the offset at which the pass emits its changes.
func (h *handover) mayEmit() bool {
	for i, r := range h.flow.sources.Readers {
		if r.Next > h.emitted[i] {
			return false
		}
	}
	return true
}

func (h *handover) limitTo(offsets []log.Offset) {
	for i, r := range h.flow.sources.Readers {
		r.Handover = &offsets[i]
	}
}

// isAt reports whether all readers have reached the given offsets.
func (h *handover) isAt(offsets []log.Offset) bool {
	for i, r := range h.flow.sources.Readers {
		if r.Next < offsets[i] && !r.Finished() {
			return false
		}
	}
	return true
}

// isDue reports whether Job.followPredecessor has work to do.
func (h *handover) isDue() bool {
	if !h.isActive() {
		return false
	}
	if !h.nextCheck.IsZero() {
		return !h.flow.clock.Now().Before(h.nextCheck)
	}
	isBehind := func(r *input.Reader) bool { return !r.AwaitsHandover() && !r.Finished() }
	return !slices.ContainsFunc(h.flow.sources.Readers, isBehind)
}

// timer fires when it is time to look for a newer checkpoint; nil during a pass.
func (h *handover) timer() <-chan time.Time {
	if !h.isActive() || h.nextCheck.IsZero() {
		return nil
	}
	return h.flow.clock.After(max(0, h.nextCheck.Sub(h.flow.clock.Now())))
}

// raiseWatermarks gives an idle marker to each partition whose watermark is below that of the predecessor. That happens
// if the predecessor has a shorter delay, or has had idle markers of its own.
func (h *handover) raiseWatermarks() {
	if !h.from.SameTime || !h.pass.Halting && !h.retired {
		return
	}
	s := h.flow.sources
	for i, r := range s.Readers {
		if !r.Source.Apart && s.Times[i].Watermark(i) < h.watermark {
			r.Marker = &checkpoint.IdleMarker{Offset: r.Next, Watermark: h.watermark}
			s.Times[i].SetMark(i, h.watermark)
		}
	}
}

// takeOver records the end of the backfill. No commit may be pending.
func (h *handover) takeOver(ctx context.Context) error {
	if err := h.flow.topics.Barrier(ctx, h.store.Shard); err != nil {
		return fmt.Errorf("wait for the log to catch up: %w", err)
	}
	ends, err := logEnds(h.flow.topics, h.store.ID)
	if err != nil {
		return err
	}
	next := h.store.Saved
	next.Epoch, next.TookOver = next.Epoch+1, ends
	if err := h.store.Commit(ctx, next, bus.Txn{}); err != nil {
		return err
	}
	for _, r := range h.flow.sources.Readers {
		r.Handover = nil
	}
	return nil
}

// followPredecessor takes the next step of the handover, after the readers have reached their limits.
func (j *Job) followPredecessor(ctx context.Context) error {
	h := &j.handover
	if !h.nextCheck.IsZero() {
		return h.check()
	}
	isEnd := h.isAt(h.read)
	j.deferral.mustSave = true // a recomputation could not derive the idle markers from the records
	if isEnd {
		h.raiseWatermarks()
	}
	if err := j.watermarks.advanceAll(ctx); err != nil {
		return err
	}
	h.emitting = h.mayEmit()
	err := j.flushAtOnce(ctx)
	h.emitting = false
	if err != nil || !isEnd {
		h.limitTo(h.read)
		return err
	}
	if err := j.commitDurably(ctx); err != nil {
		return err
	}
	if !h.retired {
		now := j.clock.Now()
		h.pass.Took, h.nextCheck = now.Sub(h.began), now.Add(predecessorCheck)
		h.from.Reached(h.pass)
		return nil
	}
	if err := h.takeOver(ctx); err != nil {
		return err
	}
	if j.isAskedToHalt() {
		return ErrHalted
	}
	if j.claimer.currentScope().Some { // only a claim can begin the rounds
		return j.grow(ctx)
	}
	return nil
}
