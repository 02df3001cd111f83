package engine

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

// catchUp is what a job knows about the passes in which it reads.
type catchUp struct {
	topics  Topics
	readers []*input.Reader // of all source partitions
	cuts    *cuts           // nil if the job follows none

	checkpoint.CatchUp
	active    bool         // the checkpoint has to have a CatchUp
	reading   bool         // a pass is in progress, or the last one has ended where the sources do not belong together
	starting  bool         // no pass has been the last one yet
	unaligned bool         // see isBetweenCuts
	ends      []log.Offset // by source partition: where the current pass ends
	backlog   int64        // at the beginning of that pass, while starting
}

// isConsistent reports whether the job has read its sources to offsets that belong together. Changes are emitted only
// then: this is the one condition for it, besides the interval of "emit".
func (c *catchUp) isConsistent() bool { return !c.reading }

// isBetweenCuts reports whether the job has read records since it was last consistent, or may have before its start.
func (c *catchUp) isBetweenCuts() bool { return c.unaligned }

// beginCatchUp returns the catchUp of a job that starts from a checkpoint. A job that follows cuts catches up even
// without a backlog, because its tables may not be whole.
func beginCatchUp(p *plan.Plan, topics Topics, from *checkpoint.Checkpoint, scope cutScope) (c catchUp, err error) {
	c.topics = topics
	if (!p.Tables || !p.Changes) && !scope.some {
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
	c.Records, c.backlog, c.reading = c.Left, c.Left, c.Left > 0 || scope.some
	c.unaligned = from.HoldsChanges()
	c.active = c.reading && !scope.stream
	c.starting = c.active && !scope.total
	if earlier := from.CatchUp; earlier != nil {
		c.active, c.Records = true, c.Records+earlier.Records-earlier.Left
	}
	return c, nil
}

// setReaders passes in the readers of all source partitions, once they exist.
func (c *catchUp) setReaders(readers []*input.Reader) { c.readers = readers }

// follow makes all passes end at cuts, and begins the first one again. hasRound is that of the checkpoint.
func (c *catchUp) follow(ctx context.Context, cuts *cuts, hasRound bool) error {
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

// takeNewerCuts begins a pass if there is none, and the readers are not at the newest cut. It reports whether it has.
// A pinned moment gets a pass even without records. largeBacklog is as for cuts.takeBacklog.
func (c *catchUp) takeNewerCuts(ctx context.Context, largeBacklog int) (began bool, err error) {
	if c.cuts.takeBacklog(c.ends, largeBacklog) {
		began, c.reading = !c.reading, true
		return began, nil
	}
	if c.reading {
		return false, nil
	}
	before := c.cuts.momentMs()
	if err := c.cuts.take(ctx, c.ends); err != nil {
		return false, err
	}
	c.reading = !c.cuts.areReached() || c.cuts.momentMs() > before
	return c.reading, nil
}

// update is called when records have been read. It reports whether the job has just become consistent.
func (c *catchUp) update(ctx context.Context) (reached bool, err error) {
	for c.reading {
		if c.Left = c.leftIn(); c.Left > 0 {
			return false, nil
		}
		if err := c.cuts.checkGaps(); err != nil {
			return false, err
		}
		gains := false
		if c.starting {
			if gains, err = c.takeEnds(); err != nil {
				return false, err
			}
		}
		if !gains && c.cuts.areReached() {
			c.reading, c.starting, c.unaligned = false, false, false
			c.cuts.endBounded()
			return true, nil
		}
		if err := c.beginPass(ctx); err != nil || c.Left == 0 && !c.cuts.areReached() {
			return false, err
		}
	}
	return false, nil
}

// takeEnds sets ends to the present ends of the partitions. It reports whether there is a backlog that is smaller than
// the one before.
func (c *catchUp) takeEnds() (gains bool, err error) {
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
func (c *catchUp) beginPass(ctx context.Context) error {
	if err := c.cuts.take(ctx, c.ends); err != nil {
		return err
	}
	left := c.leftIn()
	c.Records, c.Left = c.Records-c.Left+left, left
	return nil
}

// leftIn returns the number of records that the current pass has yet to read.
func (c *catchUp) leftIn() (records int64) {
	for i, r := range c.readers {
		if c.starting || r.Limit >= 0 {
			records += max(0, int64(c.ends[i]-r.Next))
		}
	}
	return records
}

// inPass reports whether records of the current pass are left, so that no newer cut is taken.
func (c *catchUp) inPass() bool { return c.reading && c.Left > 0 }

// holdsBack reports whether a reader could not read the next record of its partition, even if it were woken for it.
func (c *catchUp) holdsBack(reader int) bool {
	if c.cuts == nil {
		return false
	}
	m := c.cuts.byReader[reader]
	return m != nil && m.Next >= m.Limit && (c.inPass() || c.cuts.holdsBack(m))
}

// cutChanges is cuts.changes for a job that has nothing to read.
func (c *catchUp) cutChanges(ctx context.Context) (list []<-chan struct{}, most time.Duration, outdated bool, _ error) {
	if c.cuts == nil || c.inPass() {
		return nil, 0, false, nil
	}
	return c.cuts.changes(ctx)
}

// noteRead is called when an epoch has moved a reader forward.
func (c *catchUp) noteRead() { c.unaligned = c.cuts != nil }

// noteEmitted is called when the job has emitted all changes.
func (c *catchUp) noteEmitted() { c.active = false }

// saved returns Checkpoint.CatchUp.
func (c *catchUp) saved() *checkpoint.CatchUp {
	if !c.active {
		return nil
	}
	return new(c.CatchUp)
}

// endedAfter reports whether the job has caught up, and a checkpoint does not say so yet.
func (c *catchUp) endedAfter(last *checkpoint.Checkpoint) bool {
	return !c.active && last.CatchUp != nil
}
