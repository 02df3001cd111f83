package cluster

import (
	"errors"
	"net/rpc"
	"testing"

	"leat/internal/testenv"
)

// TestTasksOfRelease04: a node of release 0.4 gives parts of a backlog only to nodes that report its own Program. If a
// task is under way during a restart, it needs an error as the answer, and then reads the records itself.
func TestTasksOfRelease04(t *testing.T) { virtual(t, testTasksOfRelease04) }
func testTasksOfRelease04(t *testing.T) {
	g := startGroup(t, 2)
	network := g.nodes[0].peers.network
	var status struct {
		Program string
		WallMs  int64
	}
	testenv.Succeeds(t, "b answers", func() error { return network.Call(t.Context(), "b", "Stand", 0, &status) })
	if status.Program != "" || status.WallMs == 0 {
		t.Errorf("release 0.4 reads the status as %+v", status)
	}
	task := struct {
		Program string
		Body    []byte
	}{"0.4", []byte("{}")}
	err := network.CallLarge(t.Context(), "b", "Compute", &task, new([]byte))
	if _, answered := errors.AsType[rpc.ServerError](err); !answered {
		t.Errorf("a task ends with %v", err)
	}
	must(t, network.CallLarge(t.Context(), "b", "Stand", 0, &status))
}
