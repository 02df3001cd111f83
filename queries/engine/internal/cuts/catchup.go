package cuts

import (
	"context"
	"fmt"
	"time"

	"leat/log"
	"leat/log/bus"
	"leat/queries/engine/internal/input"
	"leat/queries/plan"
	"leat/queries/stored/checkpoint"
)

// A job reads its partitions one after the other. During a backlog, one table may therefore be far ahead of another,
// and their join has rows that never existed, such as an order without its lines. A job whose result is a table
// therefore emits nothing until it has caught up. Its changes wait in the operators, which can spill them to disk.
//
// Every job begins by catching up, because a pause, a failure or a rewound partition also leaves a backlog. The job
// reads in passes, each of which ends at fixed offsets. The first pass reads to the end offsets that the partitions
// have when the job starts. New records arrive meanwhile, so a partition with a short backlog gets ahead again. The job
// therefore starts another pass to the new end offsets, until nothing is left or the backlog stops shrinking.
//
// Some jobs read their inputs only up to a cut. Such a job chooses a cut at the start of each pass, and ends the pass
// there. It repeats passes until it reaches a cut at which no table is still being copied. If that cut covers all
// partitions, the job is then caught up, whatever backlog remains. Afterwards, the job reads to each new cut in one
// pass. A job whose result is a stream also reads in passes, but never counts as catching up.
//
// Invariants:
//
//  1. The inputs are consistent only between passes.
//  2. A job with consistent inputs has read every record that existed when it started, and thus every record that an
//     earlier job has read. If the job uses cuts, it is also at a complete cut.
//  3. The end offsets of a pass do not move until the job has reached them, so a steady load cannot prolong a pass.
//  4. The reported progress, CatchUp.Records - CatchUp.Left, never decreases, not even across restarts.
//  5. Checkpoint.CatchUp stays set until the job has read the backlog and emitted the resulting changes.

// CatchUp decides when a job may emit changes: only when it has read its inputs to mutually consistent offsets. The job
// gets there in passes, each of which reads up to end offsets that are fixed in advance.
type CatchUp struct {
	topics  bus.Topics
	readers []*input.Reader // one partition reader for each input partition
	cuts    *Follower       // chooses the cuts at which the job stops reading; nil if the job does not use cuts

	checkpoint.CatchUp
	active    bool         // the job has yet to emit the changes of its initial backlog
	reading   bool         // the job has yet to reach offsets at which its inputs are consistent
	starting  bool         // the job is still reading its initial backlog
	unaligned bool         // the job has read records since its inputs were last consistent
	ends      []log.Offset // the offset that the job is currently reading up to, for each partition
	backlog   int64        // the number of unread records at the start of the pass; only for the initial backlog
}

// IsConsistent reports whether the job has read its inputs to offsets that are consistent with each other. The job may
// then emit changes, as soon as the query's "emit" interval allows.
func (c *CatchUp) IsConsistent() bool { return !c.reading }

// IsBetweenCuts reports whether the job has read records since its inputs were last consistent. It is also true after a
// restart, if the previous job may have stopped between two cuts.
func (c *CatchUp) IsBetweenCuts() bool { return c.unaligned }

// BeginCatchUp returns the CatchUp for a job that starts at the given checkpoint. A job that uses cuts has to catch up
// even without a backlog, because a source may still be copying its input tables.
func BeginCatchUp(p *plan.Plan, topics bus.Topics, from *checkpoint.Checkpoint, scope Scope) (c CatchUp, err error) {
	c.topics = topics
	if (!p.Tables || !p.Changes) && !scope.Some {
		return c, nil
	}
	for i := range from.Sources {
		for number, at := range from.Sources[i].Partitions {
			now, err := topics.Partition(p.Sources[i].Topic, int32(number))
			if err != nil {
				return c, fmt.Errorf("look at %s/%d: %w", p.Sources[i].Topic, number, err)
			}
			end := now.Next
			if at.Stop != nil {
				end = min(end, *at.Stop)
			}
			c.ends, c.Left = append(c.ends, end), c.Left+max(0, int64(end-at.Offset))
		}
	}
	c.Records, c.backlog, c.reading = c.Left, c.Left, c.Left > 0 || scope.Some
	c.unaligned = from.HoldsChanges()
	c.active = c.reading && !scope.Stream
	c.starting = c.active && !scope.Total
	if earlier := from.CatchUp; earlier != nil {
		c.active, c.Records = true, c.Records+earlier.Records-earlier.Left
	}
	return c, nil
}

// SetReaders sets the job's partition readers, one for each input partition. The job calls it once they exist.
func (c *CatchUp) SetReaders(readers []*input.Reader) { c.readers = readers }

// Follow limits the job's reads to the cuts that the given Follower chooses, and chooses the first cut. hasRound says
// whether the query has ever finished a round.
func (c *CatchUp) Follow(ctx context.Context, cuts *Follower, hasRound bool) error {
	c.cuts = cuts
	for _, r := range c.readers {
		if _, err := r.Refresh(c.topics); err != nil {
			return err
		}
	}
	if !hasRound {
		cuts.skipPinsBeforeTrims()
	}
	return c.beginPass(ctx)
}

// TakeNewerCuts lets the job start reading toward the next cut, and reports whether it has started. It does nothing if
// the job has yet to reach the current cut, or there is no newer one. The cut of a pinned moment counts as newer even
// if it adds no records.
//
// If the job's result is a stream and more than largeBacklog records are unread, the job skips the cuts and reads to
// the ends of its partitions.
func (c *CatchUp) TakeNewerCuts(ctx context.Context, largeBacklog int) (began bool, err error) {
	if c.cuts.takeBacklog(c.ends, largeBacklog) {
		began, c.reading = !c.reading, true
		return began, nil
	}
	if c.reading {
		return false, nil
	}
	before := c.cuts.MomentMs()
	if err := c.cuts.take(ctx, c.ends); err != nil {
		return false, err
	}
	c.reading = !c.cuts.IsReached() || c.cuts.MomentMs() > before
	return c.reading, nil
}

// Update advances the catch-up after the job has read records. It reports whether the inputs have just become
// consistent. If the job has reached its target offsets and the inputs are still inconsistent, Update sets new targets.
func (c *CatchUp) Update(ctx context.Context) (reached bool, err error) {
	for c.reading {
		if c.Left = c.leftIn(); c.Left > 0 {
			return false, nil
		}
		if err := c.cuts.checkGaps(); err != nil {
			return false, err
		}
		shrinks := false
		if c.starting {
			if shrinks, err = c.takeEnds(); err != nil {
				return false, err
			}
		}
		if !shrinks && c.cuts.IsReached() {
			c.reading, c.starting, c.unaligned = false, false, false
			c.cuts.endBounded()
			return true, nil
		}
		if err := c.beginPass(ctx); err != nil || c.Left == 0 && !c.cuts.IsReached() {
			return false, err
		}
	}
	return false, nil
}

// takeEnds sets c.ends to the current end offsets of the partitions. It reports whether the backlog is smaller than
// when it was last measured, but not yet empty.
func (c *CatchUp) takeEnds() (shrinks bool, err error) {
	before := c.backlog
	c.backlog = 0
	for i, r := range c.readers {
		if _, err := r.Refresh(c.topics); err != nil {
			return false, err
		}
		c.ends[i] = r.End
		if r.Stop >= 0 {
			c.ends[i] = min(r.End, r.Stop)
		}
		c.backlog += max(0, int64(c.ends[i]-r.Next))
	}
	return c.backlog > 0 && c.backlog < before, nil
}

// beginPass chooses the job's next target offsets, and updates the progress counters. If a cut covers a partition, the
// target is the next cut. Other partitions keep their target in c.ends.
func (c *CatchUp) beginPass(ctx context.Context) error {
	if err := c.cuts.take(ctx, c.ends); err != nil {
		return err
	}
	left := c.leftIn()
	c.Records, c.Left = c.Records-c.Left+left, left
	return nil
}

// leftIn returns the number of records that the job has yet to read to reach the offsets in c.ends.
func (c *CatchUp) leftIn() (records int64) {
	for i, r := range c.readers {
		if c.starting || r.Limit >= 0 {
			records += max(0, int64(c.ends[i]-r.Next))
		}
	}
	return records
}

// inPass reports whether the job is still reading toward the offsets in c.ends. No newer cut is chosen meanwhile.
func (c *CatchUp) inPass() bool { return c.reading && c.Left > 0 }

// HoldsBack reports whether the partition reader with the given index is stopped at a cut. If so, a new record in its
// partition need not wake the job.
func (c *CatchUp) HoldsBack(reader int) bool {
	if c.cuts == nil {
		return false
	}
	m := c.cuts.byReader[reader]
	return m != nil && m.Next >= m.Limit && (c.inPass() || c.cuts.holdsBack(m))
}

// CutChanges returns the channels and the timeout with which an idle job waits for the next cut. The job should wake
// when any channel is closed or the timeout expires. A timeout of 0 means none. If outdated is true, a newer cut may
// already exist.
func (c *CatchUp) CutChanges(
	ctx context.Context,
) (list []<-chan struct{}, timeout time.Duration, outdated bool, _ error) {
	if c.cuts == nil || c.inPass() {
		return nil, 0, false, nil
	}
	return c.cuts.changes(ctx)
}

// NoteRead notes that the job has read more input, and is therefore past the last cut.
func (c *CatchUp) NoteRead() { c.unaligned = c.cuts != nil }

// NoteEmitted records that the job has emitted all changes, which ends the catch-up.
func (c *CatchUp) NoteEmitted() { c.active = false }

// Saved returns the value for Checkpoint.CatchUp, which is nil once the job has caught up.
func (c *CatchUp) Saved() *checkpoint.CatchUp {
	if !c.active {
		return nil
	}
	return new(c.CatchUp)
}

// EndedAfter reports whether the job has caught up since the given checkpoint was written.
func (c *CatchUp) EndedAfter(last *checkpoint.Checkpoint) bool {
	return !c.active && last.CatchUp != nil
}
