package checkpoint

import (
	"testing"

	"leat/dataflow"
	"leat/log/bus"
	"leat/queries/output"
)

// TestFrontier: see TestCompleteTimeOfAWriter for the time.
func TestFrontier(t *testing.T) {
	t.Parallel()
	const none, joined = dataflow.MinTime, `"advanced":50,"steps":{"` + output.ResultsStep + `":{"watermark":30}}`
	for _, c := range []struct {
		members   string
		watermark dataflow.Time
		hasRound  bool
	}{
		{`"advanced":50`, 50, false},
		{joined, 30, false},
		{joined + `,"completed":true`, 50, false},
		{`"whole":0,"catch_up":{"records":5,"left":0}`, none, false},
		{`"whole":0,"whole_ms":9`, none, true},
		{`"whole":4,"whole_ms":9,"catch_up":{"records":5,"left":2}`, none, true},
	} {
		saved, err := bus.DecodeDoc[Checkpoint](bus.Doc{Value: []byte("{" + c.members + "}")})
		f := saved.Frontier()
		if err != nil || f.Watermark != c.watermark || saved.HasRound() != c.hasRound {
			t.Errorf("%s: %+v, error %v", c.members, f, err)
		}
	}
}
