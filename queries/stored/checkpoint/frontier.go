package checkpoint

import (
	"leat/dataflow"
	"leat/log"
	"leat/queries/output"
)

// Frontier says how far the results of a query are at one of its checkpoints. The jobs that read these results take
// their watermark and their value of now() from it. It is derived from the checkpoint and is not stored.
//
// A frontier describes the results that were committed up to its checkpoint. So a reader may act on the watermark and
// on the time only when it has read those results.
type Frontier struct {
	// Watermark is the event time up to which the results are complete; MinTime before the first.
	Watermark dataflow.Time
	// OldestSession is Checkpoint.OldestSession; MaxTime if there is none.
	OldestSession dataflow.Time
	// Completed means that no more results will come. Retired means that the reason is a rebuild, so that the results may
	// end anywhere.
	Completed, Retired bool

	// The results follow from the records before Read, which is by source and partition. So they are complete up to the
	// time to which these sources are complete there, but not beyond TimeLimit.
	Read      [][]Position
	TimeLimit dataflow.Time
	LogTime   LogTimeProgress
}

// Frontier returns how far the results of the checkpoint are.
func (c *Checkpoint) Frontier() Frontier {
	f := Frontier{
		Watermark: c.OutputWatermark(), OldestSession: dataflow.MaxTime, Completed: c.Completed, Retired: c.Ends != nil,
		Read: c.emittedPositions(), TimeLimit: c.timeLimit(), LogTime: c.LogTime,
	}
	if c.OldestSession != nil {
		f.OldestSession = dataflow.Time(*c.OldestSession)
	}
	return f
}

// OutputWatermark returns Frontier.Watermark.
func (c *Checkpoint) OutputWatermark() dataflow.Time {
	if c.Advanced != nil && c.Completed {
		return dataflow.Time(*c.Advanced)
	}
	return c.ResultsWatermark()
}

// ResultsWatermark returns the watermark that has reached the results.
func (c *Checkpoint) ResultsWatermark() dataflow.Time {
	if c.Advanced == nil {
		return dataflow.MinTime
	}
	if w := c.Steps[output.ResultsStep].Watermark; w != nil { // joins hold it back
		return dataflow.Time(min(*c.Advanced, *w))
	}
	return dataflow.Time(*c.Advanced)
}

// emittedPositions returns Frontier.Read.
func (c *Checkpoint) emittedPositions() [][]Position {
	at := make([][]Position, len(c.Sources))
	for i, s := range c.Sources {
		at[i] = make([]Position, len(s.Partitions))
		for number, p := range s.Partitions {
			at[i][number] = Position{Next: p.Offset, Finished: p.Finished()}
			if p.Emitted != nil {
				at[i][number] = Position{Next: *p.Emitted}
			}
		}
	}
	return at
}

// timeLimit returns Frontier.TimeLimit.
func (c *Checkpoint) timeLimit() dataflow.Time {
	switch {
	case !c.HasPartition(func(p PartitionProgress) bool { return !p.Finished() }): // it is writing its last rows
		return dataflow.MinTime
	case c.Now != nil && c.HoldsChanges():
		return c.Now.Settled
	case c.Now != nil && c.Now.Due != nil: // a row will enter or leave then
		return dataflow.Time(*c.Now.Due)
	}
	return dataflow.MaxTime
}

// Position is how far a query has read a partition.
type Position struct {
	Next     log.Offset
	Finished bool // it reads no further
}
