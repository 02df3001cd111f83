package checkpoint

import (
	"slices"

	"leat/log"
)

// MomentEnd is the end of the round that has read the inputs of a query up to a moment.
type MomentEnd struct {
	Ms      int64      `json:"ms"`
	End     log.Offset `json:"end"`                // in the results
	ClockMs int64      `json:"clock_ms,omitempty"` // see Checkpoint.WholeMs
}

// EndAt returns the element of Moments for a moment, or nil.
func (c *Checkpoint) EndAt(momentMs int64) *MomentEnd {
	if i := slices.IndexFunc(c.Moments, func(m MomentEnd) bool { return m.Ms == momentMs }); i >= 0 {
		return &c.Moments[i]
	}
	return nil
}

// FollowsSource reports whether the query has rounds that follow the transactions of a database.
func (c *Checkpoint) FollowsSource() bool { return c.Whole != nil && !c.WithoutSource }

// HasRound reports whether the results before Whole show a state of the inputs. Empty results do so only if the first
// round has ended without any rows.
func (c *Checkpoint) HasRound() bool {
	return c.Whole != nil && (*c.Whole > 0 || c.CatchUp == nil || c.EmptyRound)
}

// EndsRound reports whether the results before Whole follow from exactly the records that the query has read.
func (c *Checkpoint) EndsRound() bool {
	return c.Whole != nil && c.CatchUp == nil && !c.Draining && !c.HoldsChanges()
}
