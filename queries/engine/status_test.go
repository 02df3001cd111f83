package engine

import (
	"testing"

	"leat/dataflow"
	"leat/queries/engine/activity"
	"leat/queries/engine/eventtime"
	"leat/queries/querytest"
	"leat/queries/stored/checkpoint"
)

// TestWhatTheStatusWaitsFor: partition 0 has reached the event time of one hour, and rows wait for the watermark.
func TestWhatTheStatusWaitsFor(t *testing.T) {
	t.Parallel()
	const hour = dataflow.Time(3_600_000)
	for name, c := range map[string]struct {
		phase      activity.Phase
		other      dataflow.Time // the event time of partition 1
		change     func(s *status)
		hold, lull bool
	}{
		"a partition is behind":         {phase: activity.Working, hold: true},
		"it is behind at rest":          {phase: activity.Resting, hold: true},
		"it has records":                {phase: activity.Working, change: func(s *status) { s.flow.sources.Readers[1].Ready = true }},
		"it will become idle":           {phase: activity.Working, change: func(s *status) { s.flow.sources.Readers[1].Source.IdleTimeout = 5 }},
		"no rows wait":                  {phase: activity.Resting, change: func(s *status) { s.releasableBytes = func() int64 { return 0 } }},
		"results need no watermark":     {phase: activity.Resting, change: func(s *status) { s.emitsEarly = func() bool { return true } }},
		"all records have been read":    {phase: activity.Resting, other: hour, lull: true},
		"the job is still working":      {phase: activity.Working, other: hour},
		"a transaction holds back rows": {phase: activity.Resting, other: hour, change: func(s *status) { s.flow.sources.Readers[1].Withheld = true }},
		"there are no readers yet":      {phase: activity.Restoring, change: func(s *status) { s.flow.sources = nil }},
	} {
		b := querytest.Bus(t, nil, nil)
		p := querytest.Plan(t, b, `{"name":"q","source":{"topic":"in","event_time":"t"},"window":{"tumbling":10},"aggregate":{"n":"count()"}}`)
		saved, from := startSources(t, b, p)
		from.Times[0].SetHighest(0, hour)
		from.Times[1].SetHighest(1, c.other)
		times := eventtime.NewTracker(eventtime.Config{Plan: p, Clock: querytest.Clock{}, HasReader: func() bool { return false }, ReaderWaits: func() bool { return false }})
		times.Open(from, &dataflow.Graph{})
		var got activity.Activity
		s := &status{statusEnv: statusEnv{
			send: func(a activity.Activity) { got = a }, plan: p, flow: &flow{sources: from}, eventTime: times, rows: &saved.Rows, saved: saved,
			skipped:         func() *checkpoint.Checkpoint { return nil },
			cutWait:         func() activity.CutWait { return activity.CutWait{} },
			held:            func() bool { return false },
			emitsEarly:      func() bool { return false },
			releasableBytes: func() int64 { return 1 },
		}}
		if c.change != nil {
			c.change(s)
		}
		s.report(c.phase)
		if got.Phase != c.phase || (got.Hold == activity.Hold{Topic: "in", Partition: 1}) != c.hold ||
			(got.Hold.Topic != "") != c.hold || got.Lull.Waits != c.lull {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
