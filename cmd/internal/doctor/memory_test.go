package doctor

import (
	"testing"

	"leat/api"
)

func TestDoctorOfMemory(t *testing.T) {
	t.Parallel()
	const usage = "node a uses 230.0 MB of its budget of 500.0 MB (200.0 MB for keys, 30.0 MB for caches)"
	for _, c := range []struct {
		limit, refusedAgoMs int64
		status, problem     string
	}{
		{250e6, 300_000, StatusOK, ""},
		{240e6, 300_000, statusWarn, "; the limit for keys is 240.0 MB"},
		{250e6, 7_000, statusWarn, "; it refused memory for statements 7 s ago"},
	} {
		state := &api.MemoryState{BudgetBytes: 500e6, Uses: []api.MemoryUse{
			{Description: "caches", Bytes: 30e6, LimitBytes: 30e6},
			{Description: "statements", RefusedAgoMs: &c.refusedAgoMs},
			{Description: "keys", Retained: true, Bytes: 200e6, LimitBytes: c.limit},
		}}
		got := checkMemory([]string{"node a", "node b"}, []visit{{memory: state}, {}})
		if len(got) != 1 || got[0].Status != c.status || got[0].Message != usage+c.problem {
			t.Errorf("%+v: %+v", c, got)
		}
	}
}
