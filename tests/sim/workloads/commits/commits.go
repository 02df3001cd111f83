// Package commits commits and reads the offsets of groups over HTTP.
package commits

import (
	"time"

	"leat/tests/history"
	"leat/tests/sim"
)

// Workload checks that a group's offset is linearizable, and never goes back.
func Workload() sim.Workload { return sim.Workload{Name: "commits", Start: start} }

func start(c *sim.Cluster) (check func()) {
	c.CreateTopic("commits", 1)
	commits := history.NewCommits("commits")
	for range 3 {
		c.GoRecorder("commits/client", 300*time.Millisecond, commits.Step)
	}
	return func() {
		c.Complete("all groups are read", commits.ReadAll)
		operations, err := commits.Check()
		c.Must(err)
		c.Logf("commits: %d operations", operations)
	}
}
