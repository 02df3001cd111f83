package engine

import (
	"fmt"

	"leat/log"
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

// CatchUp says how far a query over tables is with the records that it reads before it writes anything.
type CatchUp struct {
	// Records is the size of the backlog, by offsets. It grows if new records arrive.
	Records int64 `json:"records"`
	// Left is the part of Records that has not been read. It is 0 while the first rows are being written.
	Left int64 `json:"left"`
}

// catchUp is what a job knows about its CatchUp.
type catchUp struct {
	active bool // the checkpoint has to have a CatchUp
	CatchUp
	ends    []log.Offset // by source partition: where the current pass ends; nil after the last pass
	backlog int64        // at the beginning of that pass
}

// isConsistent reports whether the job has read its sources to offsets that belong together. Changes are emitted only
// then: this is the one condition for it, besides the interval of "emit".
func (j *Job) isConsistent() bool { return j.catchUp.ends == nil }

// beginCatchUp returns the catchUp of a job that starts from a checkpoint.
func beginCatchUp(p *plan.Plan, topics Topics, from *Checkpoint) (c catchUp, err error) {
	if !p.Tables || !p.Changes {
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
	if c.Records, c.backlog, c.active = c.Left, c.Left, c.Left > 0; !c.active {
		c.ends = nil
	}
	if earlier := from.CatchUp; earlier != nil {
		c.active, c.Records = true, c.Records+earlier.Records-earlier.Left
	}
	return c, nil
}

// update is called when records have been read. It reports whether the job has just caught up.
func (c *catchUp) update(readers []*partitionReader, topics Topics) (reached bool, err error) {
	if c.ends == nil {
		return false, nil
	}
	if c.Left = c.leftIn(readers); c.Left > 0 {
		return false, nil
	}
	for i, r := range readers {
		if _, err := r.hasRows(topics); err != nil {
			return false, err
		}
		c.ends[i] = r.next + log.Offset(r.backlog())
	}
	left := c.leftIn(readers)
	if left == 0 || left >= c.backlog {
		c.ends = nil
		return true, nil
	}
	c.Records, c.Left, c.backlog = c.Records+left, left, left
	return false, nil
}

// leftIn returns the number of records that the current pass has yet to read.
func (c *catchUp) leftIn(readers []*partitionReader) (records int64) {
	for i, r := range readers {
		records += max(0, int64(c.ends[i]-r.next))
	}
	return records
}

// saved returns Checkpoint.CatchUp.
func (c *catchUp) saved() *CatchUp {
	if !c.active {
		return nil
	}
	return new(c.CatchUp)
}

// owesCatchUpCommit reports whether the job has caught up, and the checkpoint does not say so yet.
func (j *Job) owesCatchUpCommit() bool { return !j.catchUp.active && j.store.saved.CatchUp != nil }
