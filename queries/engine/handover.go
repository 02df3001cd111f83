package engine

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"leat/dataflow"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine/internal/epochstore"
	"leat/queries/engine/internal/input"
	"leat/queries/output"
	"leat/queries/plan"
	"leat/queries/stored/checkpoint"
	"leat/queries/stored/moments"
)

// In a handover, a new version of a query computes what its predecessor has computed, and then continues in its place.
// Package change describes the whole protocol. The job's part is to follow the predecessor's checkpoint in passes:
//
//  1. It loads that checkpoint, and reads each partition up to the offset there. handovergoals.go has the offsets for
//     the inputs that the predecessor does not have.
//  2. It emits what follows from these records, commits, and reports the pass.
//  3. If the predecessor was retired when the pass began, the job takes over: one commit stores the ends of its logs
//     in Checkpoint.TookOver. The rows before these ends are the backfill, and the job is an ordinary one from then on.
//
// The predecessor may have read records whose changes it has not emitted, see PartitionProgress.Emitted. A pass then
// emits its changes at the earlier offsets, and holds the later ones, so that they are not part of the backfill.
//
// Invariants, until the job has taken over:
//
//  1. No reader passes the offset that the predecessor has committed, unless that has failed at a late row; see readOn.
//  2. Neither the operators' watermark nor now() passes that of the predecessor. So the backfill has no window that the
//     predecessor has yet to emit.
//  3. Once the predecessor is halting, a pass ends at exactly its watermark. So the backfill has each window that the
//     predecessor has emitted.
//  4. Changes are emitted only at offsets at which the predecessor has emitted its own. These offsets are consistent,
//     so the job follows no cuts. A seeded table may be ahead of them, and the difference then has its changes.
//  5. A bounded run emits the rows that its end releases only if the predecessor has ended too.
//  6. A pass stores nothing but ordinary checkpoints. After a crash, the next job begins a new pass.

// Predecessor describes the version of the query that a job takes over from. It is in the same shard.
type Predecessor struct {
	ID string
	// OwnStart has the topics in which the job begins where its plan says, and not where the predecessor began.
	OwnStart []string
	// Backfills has the topics that continue an input of the predecessor from an offset on, because they are the results
	// of a query that has itself been replaced. The predecessor has read the old results to their end.
	Backfills map[string]log.Offset
	// Counterparts has the index in the predecessor's sources for each source of the job, or -1. If it is nil, the
	// sources that read the same topic correspond in their order.
	Counterparts []int
	// NewTables means that the database tables have changed, so that their rows at the predecessor's offsets do not fit
	// the job's plan. They count as new inputs.
	NewTables bool
	// LastCut returns the last cut at which the predecessor has emitted its changes; nil if that is not known.
	LastCut func() *moments.Cut
	// SameTime means that both plans wait for the watermark of the same event times.
	SameTime bool
	// AllowLoss means that the user accepts a state that lacks deleted records.
	AllowLoss bool
	// Alarms has, by plan.Alarm.Step, the number of the operator in the predecessor's state whose alarms that step
	// continues, or -1.
	Alarms map[string]int
	// Seeds has the tables that start with the rows of the predecessor, see seed.go.
	Seeds plan.Seeds
	// FailedAtLateRow reports whether the predecessor's job with a generation has failed with CodeLateRow. It may be nil.
	FailedAtLateRow func(generation uint64) (bool, error)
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
	// Incomplete means that the job cannot take over there, because a new table is still being copied.
	Incomplete bool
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
	old     checkpoint.Checkpoint // of the predecessor
	retired bool                  // that checkpoint is its last
	// read has the offsets at which the pass ends, and emitted those at which it emits changes. Both are indexed like
	// the readers.
	read, emitted []log.Offset
	watermark     dataflow.Time  // the highest one that the operators may get
	now           *dataflow.Time // the value of now(); nil if the predecessor has none
	nextCheck     time.Time      // when to look for a newer checkpoint; zero until the pass has ended
	silent        bool           // the offsets of the pass do not belong together, so it emits no changes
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

// postponesEnd reports whether the operators must not learn yet that all inputs have ended.
func (h *handover) postponesEnd() bool { return h.isActive() && !h.old.HasEnded() }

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

// inheritStart makes the first checkpoint of the job begin where the predecessor began, or at the oldest record.
func (h *handover) inheritStart(first *checkpoint.Checkpoint) error {
	old, _, err := h.load()
	if err != nil {
		return err
	}
	for i := range first.Sources {
		was, topic := h.counterpart(&old, first, i), h.flow.plan.Sources[i].Topic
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
		if err := h.limitFloating(first, &old, i, was); err != nil {
			return err
		}
	}
	anchorReplacement(first, &old)
	first.Seeding = len(h.from.Seeds) > 0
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
	if err != nil || version == h.pass.Version && halting == h.pass.Halting && !h.pass.Incomplete {
		h.nextCheck = h.flow.clock.Now().Add(predecessorCheck)
		return err
	}
	return h.begin(&old, Pass{Version: version, Halting: halting})
}

// begin begins a pass to the checkpoint old.
func (h *handover) begin(old *checkpoint.Checkpoint, pass Pass) error {
	h.pass, h.began, h.nextCheck, h.retired = pass, h.flow.clock.Now(), time.Time{}, old.Ends != nil
	h.old, h.watermark, h.now = *old, dataflow.MaxTime, nil
	if h.from.SameTime {
		// A predecessor that has just been restarted may not have passed its watermark to its operators yet.
		h.watermark = dataflow.Time(max(old.ClosedBefore(0), h.store.Saved.ClosedBefore(0)))
	}
	if old.Now != nil {
		h.now = &old.Now.Settled
	}
	if err := h.setGoals(); err != nil {
		return err
	}
	if h.mayEmit() {
		h.limitTo(h.emitted)
	} else {
		h.limitTo(h.read)
	}
	return nil
}

// lacksRound reports whether the predecessor follows cuts, and has yet to emit its first rows.
func (h *handover) lacksRound() bool { return h.old.Whole != nil && !h.old.HasRound() }

// mayEmit reports whether the pass has offsets at which it emits its changes, and no reader has passed them.
func (h *handover) mayEmit() bool {
	for i, r := range h.flow.sources.Readers {
		if r.Next > h.emitted[i] {
			return false
		}
	}
	return !h.silent && !h.lacksRound()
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
// if the predecessor has a shorter delay, or has had idle markers of its own. The end of a bounded run is not passed
// on, because it would make all further records late.
func (h *handover) raiseWatermarks() {
	if h.watermark == dataflow.MaxTime || !h.pass.Halting && !h.retired {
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

// takeOver records the end of the backfill, which is also the end of the job's first round. No commit may be pending.
func (j *Job) takeOver(ctx context.Context) error {
	if err := j.flow.topics.Barrier(ctx, j.store.Shard); err != nil {
		return fmt.Errorf("wait for the log to catch up: %w", err)
	}
	ends, err := logEnds(j.flow.topics, j.store.ID)
	if err != nil {
		return err
	}
	if err := j.correctAlarms(ctx); err != nil {
		return err
	}
	next, h := j.store.Saved, &j.handover
	next.Epoch, next.TookOver = next.Epoch+1, ends
	if start := j.flow.plan.OldestOpen(next.ResultsWatermark(), next.OldestSession); start != math.MinInt64 {
		next.OpenAtTakeover = &start
	}
	if err := j.claimer.setRounds(&next, j.claimer.ownScope()); err != nil {
		return err
	}
	switch {
	case next.Whole == nil:
	case h.lacksRound():
		next.CatchUp = h.old.CatchUp
	default:
		next.WholeFrom, next.WholeMs, next.WholeTables = *next.Whole, h.old.WholeMs, j.alignment.tables
	}
	if err := j.store.Commit(ctx, next, endSegments(j.store.ID, ends)); err != nil {
		return err
	}
	for _, r := range j.flow.sources.Readers {
		r.Handover = nil
	}
	return nil
}

// endSegments returns a transaction that keeps later rows out of the segments of the backfill, whose space can then be
// freed on its own. ends has the end of each log of the version.
func endSegments(id string, ends map[output.Log]log.Offset) (t bus.Txn) {
	for _, of := range slices.Sorted(maps.Keys(ends)) {
		if ends[of] > 0 {
			t.Trims = append(t.Trims, bus.Trim{Topic: of.Topic(id), Before: -1})
		}
	}
	return t
}

// followPredecessor takes the next step of the handover, after the readers have reached their limits.
func (j *Job) followPredecessor(ctx context.Context) error {
	h := &j.handover
	if !h.nextCheck.IsZero() {
		return h.check()
	}
	if err := h.readOn(); err != nil {
		return err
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
	if err := j.takeOver(ctx); err != nil {
		return err
	}
	if j.isAskedToHalt() {
		return ErrHalted
	}
	if j.claimer.ownScope().Some { // only a claim can begin the rounds
		return j.grow(ctx)
	}
	return nil
}
