package sim_test

import (
	"strconv"
	"testing"

	"leat/internal/testenv"
	"leat/tests/sim"
	"leat/tests/sim/faults"
)

// TestMajorityThatNeedsASnapshot: after a power cut, a majority becomes ready although one of its nodes needs a
// snapshot. There are no clients, whose writes would sync the commit index. A power cut may leave that intact anyway,
// so there are several runs.
func TestMajorityThatNeedsASnapshot(t *testing.T) {
	fault := faults.Named("snapshot-for-majority")[0]
	for i, nodes := range []int{3, 3, 3, 3, 5, 5}[:testenv.Count(2, 6)] {
		t.Run(strconv.Itoa(i), func(t *testing.T) {
			sim.Test(t, func(t *testing.T, seed uint64) {
				c := sim.Start(t, seed, nodes, fault.Configure)
				heal := fault.Inject(c)
				c.AwaitReady()
				c.Admin.Retry("POST", "/broker/topics", `{"name":"in_all_shards","partitions":5}`)
				heal()
			})
		})
	}
}
