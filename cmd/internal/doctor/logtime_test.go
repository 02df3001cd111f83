package doctor

import (
	"testing"

	"leat/api"
)

func TestCheckLogTime(t *testing.T) {
	t.Parallel()
	offsets := func(ms ...int64) visit {
		seen := new(api.ClusterState)
		for _, one := range ms {
			seen.Shards = append(seen.Shards, api.ShardState{LogTimeOffsetMs: one})
		}
		return visit{seen: seen}
	}
	for _, c := range []struct {
		a, b visit
		want string
		warn bool
	}{
		{offsets(0, 2000), visit{}, "within 2s of the clock", false},
		{offsets(0), offsets(-5000, 3_600_000, 0), "log time is 1h0m0s ahead of the clock of node b", true},
		{offsets(-12_100), offsets(3000), "log time is 12s behind the clock of node a, and 3s ahead of the clock of node b", true},
	} {
		got := checkLogTime([]string{"node a", "node b"}, []visit{c.a, c.b})
		if len(got) != 1 || got[0].Message != c.want || (got[0].Status == statusWarn) != c.warn {
			t.Errorf("got %v, want %q", got, c.want)
		}
	}
	if got := checkLogTime([]string{"node a"}, []visit{{}}); got != nil {
		t.Errorf("without an answer: %v", got)
	}
}
