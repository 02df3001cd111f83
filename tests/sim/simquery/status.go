// Package simquery has the clients that the simulations of continuous queries share. They write input exactly once,
// follow results, and read the status of a query.
package simquery

import (
	"encoding/json"
	"fmt"

	"leat/internal/testenv"
	"leat/tests/sim"
)

// Status is a part of the status of a query.
type Status struct {
	State, Error, Node string
	Restoring          bool
	Rows               struct {
		In, Late, Out int
		Dead          int `json:"dead_lettered"`
		Failed        int `json:"failed_panes"`
	}
	Partitions   []Partition
	Sinks        []struct{ Written int }
	Spec         json.RawMessage
	Rebuild      json.RawMessage
	ResultsFrom  int                   `json:"results_from"`
	ResultsBytes int64                 `json:"results_bytes"`
	LateBytes    int64                 `json:"late_bytes"`
	StateBytes   int64                 `json:"state_bytes"`
	DiskBytes    int64                 `json:"state_disk_bytes"`
	Misses       int64                 `json:"state_misses"`
	Spilled      bool                  `json:"state_spilled"`
	Copy         struct{ Bytes int64 } `json:"state_copy"`
	Checkpoint   struct {
		Generation int64
		LogBytes   int64 `json:"state_log_bytes"`
	}
}

// Partition is the status of a partition that a query reads.
type Partition struct {
	Offset      int64
	Holds, Idle bool
}

// Create starts a query. members is its spec without the braces and the name.
func Create(c *sim.Cluster, name, members string) {
	c.Admin.Retry("POST", "/queries", fmt.Sprintf(`{"name":%q,%s}`, name, members))
}

// Await returns the first status of a query for which a condition holds. The simulation fails if the query does.
func Await(c *sim.Cluster, name, what string, holds func(Status) bool) (s Status) {
	c.T.Helper()
	testenv.Succeeds(c.T, name+" "+what, func() error {
		s = Status{}
		r := c.Admin.Call("GET", "/queries/"+name, "")
		if err := r.Decode(&s); err != nil {
			return err
		}
		if s.State == "failed" {
			c.Fatalf("%s has failed: %s", name, s.Error)
		}
		if !holds(s) {
			return fmt.Errorf("%s", r.Body)
		}
		return nil
	})
	return s
}
