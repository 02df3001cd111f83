package cuts

import (
	"context"
	"fmt"
	"time"

	"leat/log"
	"leat/queries/engine/checkpoint"
	"leat/queries/engine/input"
	"leat/queries/plan"
)

// A job reads its partitions one after the other. During a backlog, one table may therefore be far ahead of another,
// and their join has rows that were never true, such as an order without its lines. A job whose result is a table
// therefore emits nothing until it has caught up. Its changes wait in the operators, which can spill them to disk.
//
// Every job begins by catching up, because a pause, a failure or a reread also leaves a backlog. It reads in passes.
// The first pass reads to the end offsets that the partitions have at the start, which are never below those of an
// earlier job. New records arrive meanwhile, and a short partition gets ahead again. The job therefore starts another
// pass to the new ends, until nothing is left or the backlog stops shrinking.
//
// If the job follows cuts, each pass ends at the cut that the job chose when the pass began. Passes repeat until that
// cut is complete, and every later cut is read in a pass too, see Follower and Rounds. If the cut covers all
// partitions, the first pass is enough. A job whose result is a stream also reads in passes, but never counts as
// catching up.
//
// Invariants:
//
//  1. A job is consistent only between passes. It has then read all records that its partitions had at its start, and
//     all readers that follow cuts are at complete cuts.
//  2. The end offsets of a pass do not move until the job has reached them, so a steady load cannot prolong a pass.
//  3. Records - Left never decreases while the job catches up, not even across restarts.
//  4. The checkpoint has a CatchUp until the changes of the backlog have been emitted, not merely read.

// CatchUp tracks the passes of a job, and says when the job may emit changes.
type CatchUp struct {
	topics  input.Topics
	readers []*input.Reader // one reader for each source partition
	cuts    *Follower       // nil if the job follows no cuts

	checkpoint.CatchUp
	active    bool         // the checkpoint has to say that the job is catching up
	reading   bool         // a pass is in progress, or the last pass ended at inconsistent offsets
	starting  bool         // the job is still in the passes over its initial backlog
	unaligned bool         // records have been read since the job was last consistent
	ends      []log.Offset // by source partition: where the current pass ends
	backlog   int64        // the number of unread records when the pass began; used only while starting
}

// IsConsistent reports whether the job has read its sources to offsets that are consistent with each other. That is the
// only condition for emitting changes, apart from the interval of "emit".
func (c *CatchUp) IsConsistent() bool { return !c.reading }

// IsBetweenCuts reports whether the job has read records since it was last consistent. It is also true if the previous
// job may have done so.
func (c *CatchUp) IsBetweenCuts() bool { return c.unaligned }

// BeginCatchUp returns the CatchUp of a job that starts from the checkpoint from. A job that follows cuts has to catch
// up even without a backlog, because its tables may be incomplete.
func BeginCatchUp(p *plan.Plan, topics input.Topics, from *checkpoint.Checkpoint, scope Scope) (c CatchUp, err error) {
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

// SetReaders gives c the readers of all source partitions. The job calls it after it has created them.
func (c *CatchUp) SetReaders(readers []*input.Reader) { c.readers = readers }

// Follow makes every pass end at a cut, and restarts the first pass accordingly. hasRound says whether the query has
// ever finished a round.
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

// TakeNewerCuts begins a pass to the next cut, unless a pass is in progress or there is no newer cut. It reports
// whether it began a pass. A pinned moment gets a pass even if it has no new records. If the job's result is a stream
// and more than largeBacklog records are unread, the job reads on without stopping at cuts.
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

// Update is called after records have been read. It begins the next pass if one is needed, and reports whether the job
// has just become consistent.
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

// takeEnds sets c.ends to the current end offsets of the partitions. It reports whether the backlog has shrunk since
// the previous pass but is not yet empty.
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

// beginPass begins a pass. Readers that follow cuts read to the next cut, and the others to their offset in c.ends.
func (c *CatchUp) beginPass(ctx context.Context) error {
	if err := c.cuts.take(ctx, c.ends); err != nil {
		return err
	}
	left := c.leftIn()
	c.Records, c.Left = c.Records-c.Left+left, left
	return nil
}

// leftIn returns the number of records that the current pass has yet to read.
func (c *CatchUp) leftIn() (records int64) {
	for i, r := range c.readers {
		if c.starting || r.Limit >= 0 {
			records += max(0, int64(c.ends[i]-r.Next))
		}
	}
	return records
}

// inPass reports whether the current pass has records left. No newer cut is chosen until they have been read.
func (c *CatchUp) inPass() bool { return c.reading && c.Left > 0 }

// HoldsBack reports whether a reader is stopped at a cut, so that a new record in its partition need not wake the job.
func (c *CatchUp) HoldsBack(reader int) bool {
	if c.cuts == nil {
		return false
	}
	m := c.cuts.byReader[reader]
	return m != nil && m.Next >= m.Limit && (c.inPass() || c.cuts.holdsBack(m))
}

// CutChanges tells a job with nothing to read how to wait for the next cut. The job should wait until a channel in list
// is closed. If the duration most is not 0, it limits the wait. If outdated is true, there may be a newer cut already.
func (c *CatchUp) CutChanges(ctx context.Context) (list []<-chan struct{}, most time.Duration, outdated bool, _ error) {
	if c.cuts == nil || c.inPass() {
		return nil, 0, false, nil
	}
	return c.cuts.changes(ctx)
}

// NoteRead records that the job has read records, and so has left the last cut.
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
