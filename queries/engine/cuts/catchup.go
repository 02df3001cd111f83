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

// A job reads its partitions one after the other. While it has a backlog, one table may therefore be far ahead of
// another, and their join has rows that were never true: an order seems to lack its lines. So a job whose result is a
// table emits nothing until it has caught up. Its changes wait in the operators, where they can be moved to disk.
//
// Every job begins like that, because a pause, a failure or a partition that is read again leaves a backlog too. It
// first reads to the ends that the partitions have at its start, which are never before those of an earlier job. New
// records arrive meanwhile, and a short partition gets ahead again. So it takes the present ends and repeats that,
// until nothing is left or the backlog has stopped shrinking.
//
// If the job follows cuts, a pass ends at the cut that it has taken at its beginning. It is repeated until that is
// whole, and every later cut is read in a pass too: see cuts and rounds. If the cut has all partitions, the first pass
// is enough. A job whose rows are a stream reads in passes too, but never counts as catching up.
//
// Invariants:
//
//  1. A job is consistent only between passes: it has read all records that its partitions had at its start, and all
//     readers that follow cuts are at whole cuts.
//  2. The ends of a pass do not move until the job has read to them. So a steady load cannot keep a pass from ending.
//  3. Records - Left never decreases while the job catches up, also across restarts.
//  4. The checkpoint has a CatchUp until the changes of the backlog have been emitted, not only read.

// CatchUp is what a job knows about the passes in which it reads.
type CatchUp struct {
	topics  input.Topics
	readers []*input.Reader // of all source partitions
	cuts    *Follower       // nil if the job follows none

	checkpoint.CatchUp
	active    bool         // the checkpoint has to have a CatchUp
	reading   bool         // a pass is in progress, or the last one has ended where the sources do not belong together
	starting  bool         // no pass has been the last one yet
	unaligned bool         // see isBetweenCuts
	ends      []log.Offset // by source partition: where the current pass ends
	backlog   int64        // at the beginning of that pass, while starting
}

// IsConsistent reports whether the job has read its sources to offsets that belong together. Changes are emitted only
// then: this is the one condition for it, besides the interval of "emit".
func (c *CatchUp) IsConsistent() bool { return !c.reading }

// IsBetweenCuts reports whether the job has read records since it was last consistent, or may have before its start.
func (c *CatchUp) IsBetweenCuts() bool { return c.unaligned }

// BeginCatchUp returns the CatchUp of a job that starts from a checkpoint. A job that follows cuts catches up even
// without a backlog, because its tables may not be whole.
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

// SetReaders passes in the readers of all source partitions, once they exist.
func (c *CatchUp) SetReaders(readers []*input.Reader) { c.readers = readers }

// Follow makes all passes end at cuts, and begins the first one again. hasRound is that of the checkpoint.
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

// TakeNewerCuts begins a pass if there is none, and the readers are not at the newest cut. It reports whether it has.
// A pinned moment gets a pass even without records. largeBacklog is as for Follower.takeBacklog.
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

// Update is called when records have been read. It reports whether the job has just become consistent.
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

// takeEnds sets ends to the present ends of the partitions. It reports whether there is a backlog that is smaller than
// the one before.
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

// beginPass begins a pass to the newest cuts, and to ends in the other partitions.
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

// inPass reports whether records of the current pass are left, so that no newer cut is taken.
func (c *CatchUp) inPass() bool { return c.reading && c.Left > 0 }

// HoldsBack reports whether a reader could not read the next record of its partition, even if it were woken for it.
func (c *CatchUp) HoldsBack(reader int) bool {
	if c.cuts == nil {
		return false
	}
	m := c.cuts.byReader[reader]
	return m != nil && m.Next >= m.Limit && (c.inPass() || c.cuts.holdsBack(m))
}

// CutChanges is Follower.changes for a job that has nothing to read.
func (c *CatchUp) CutChanges(ctx context.Context) (list []<-chan struct{}, most time.Duration, outdated bool, _ error) {
	if c.cuts == nil || c.inPass() {
		return nil, 0, false, nil
	}
	return c.cuts.changes(ctx)
}

// NoteRead is called when an epoch has moved a reader forward.
func (c *CatchUp) NoteRead() { c.unaligned = c.cuts != nil }

// NoteEmitted is called when the job has emitted all changes.
func (c *CatchUp) NoteEmitted() { c.active = false }

// Saved returns Checkpoint.CatchUp.
func (c *CatchUp) Saved() *checkpoint.CatchUp {
	if !c.active {
		return nil
	}
	return new(c.CatchUp)
}

// EndedAfter reports whether the job has caught up, and a checkpoint does not say so yet.
func (c *CatchUp) EndedAfter(last *checkpoint.Checkpoint) bool {
	return !c.active && last.CatchUp != nil
}
