package engine

import (
	"fmt"
	"testing"

	"leat/dataflow"
	"leat/queries/engine/activity"
)

// TestWhatTheStatusWaitsFor: partition 0 has reached the event time of one hour, and rows wait for the watermark.
func TestWhatTheStatusWaitsFor(t *testing.T) {
	t.Parallel()
	const hour = dataflow.Time(3_600_000)
	for name, c := range map[string]struct {
		phase      activity.Phase
		other      dataflow.Time // the event time of partition 1
		change     func(s *status)
		filtered   bool // the record of partition 0 does not reach the window
		hold, lull bool
	}{
		"a partition is behind":         {phase: activity.Working, hold: true},
		"it is behind at rest":          {phase: activity.Resting, hold: true},
		"it has records":                {phase: activity.Working, change: func(s *status) { s.flow.sources.Readers[1].Ready = true }},
		"it will become idle":           {phase: activity.Working, change: func(s *status) { s.flow.sources.Readers[1].Source.IdleTimeout = 5 }},
		"no rows wait":                  {phase: activity.Resting, filtered: true},
		"results need no watermark":     {phase: activity.Resting, change: func(s *status) { s.flow.plan.PairsOnArrival = true }},
		"all records have been read":    {phase: activity.Resting, other: hour, lull: true},
		"the job is still working":      {phase: activity.Working, other: hour},
		"a transaction holds back rows": {phase: activity.Resting, other: hour, change: func(s *status) { s.flow.sources.Readers[1].Withheld = true }},
		"there are no readers yet":      {phase: activity.Restoring, change: func(s *status) { s.flow.sources = nil }},
	} {
		withOpenJob(t, "", Options{}, func(r *commitRig) {
			v := 1
			if c.filtered {
				v = 0
			}
			r.read(fmt.Sprintf(`{"t":%d,"v":%d}`, hour, v))
			r.flow.sources.Times[1].SetHighest(1, c.other)
			var got activity.Activity
			r.status.send = func(a activity.Activity) { got = a }
			if c.change != nil {
				c.change(&r.status)
			}
			r.status.report(c.phase)
			if got.Phase != c.phase || (got.Hold == activity.Hold{Topic: "in", Partition: 1}) != c.hold ||
				(got.Hold.Topic != "") != c.hold || got.Lull.Waits != c.lull {
				r.t.Errorf("%s: %+v", name, got)
			}
		})
	}
}
