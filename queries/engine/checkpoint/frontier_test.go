package checkpoint

import (
	"testing"

	"leat/dataflow"
	"leat/log/bus"
	"leat/queries/plan"
)

// TestFrontier: see TestCompleteTimeOfAWriter for the time.
func TestFrontier(t *testing.T) {
	t.Parallel()
	const none, joined = dataflow.MinTime, `"advanced":50,"steps":{"` + plan.SinkInput + `":{"watermark":30}}`
	for _, c := range []struct {
		members   string
		watermark dataflow.Time
		end       int
		whole     bool
		clockMs   int64
	}{
		{`"advanced":50`, 50, 0, true, 0},
		{joined, 30, 0, true, 0},
		{joined + `,"completed":true`, 50, 0, true, 0},
		{`"whole":0,"catch_up":{"records":5,"left":0}`, none, 0, false, 0},
		{`"whole":0,"whole_ms":9`, none, 0, true, 9},
		{`"whole":4,"whole_ms":9,"catch_up":{"records":5,"left":2}`, none, 4, true, 9},
	} {
		saved, err := bus.DecodeDoc[Checkpoint](bus.Doc{Value: []byte("{" + c.members + "}")})
		f := saved.Frontier()
		cut := f.Cut(1)
		if at := cut.Topics[1]; err != nil || f.Watermark != c.watermark || int(at.End) != c.end || at.Whole != c.whole || cut.ClockMs != c.clockMs {
			t.Errorf("%s: %+v, error %v", c.members, f, err)
		}
	}
}
