package cluster

import (
	"context"
	"time"

	"leat/cluster/control"
)

// Workers lets nodes compute tasks of each other's queries. It does not know what a task is.
type Workers struct {
	peers   *peers
	control *control.Controller
	compute func(ctx context.Context, task []byte) ([]byte, error)
}

// taskTimeout is how long a node waits for the result of a task.
const taskTimeout = 3 * time.Second

// Serve sets the function that computes the tasks of other nodes. Call it before Node.Run.
func (w *Workers) Serve(compute func(ctx context.Context, task []byte) (result []byte, err error)) {
	w.compute = compute
}

// Keepers returns the other nodes that can compute tasks over a partition, and whether this node keeps it. Only nodes
// that could lead its shard qualify, so nodes of a lower priority get no work. They must also run the same program as
// this node, because two versions could give different results.
func (w *Workers) Keepers(topic string, partition int32) (others []string, here bool) {
	p := w.peers
	_, s, err := p.shards.locate(topic, partition)
	if err != nil {
		return nil, false
	}
	if p.network == nil || p.config.Program == "" {
		return nil, s.isHere()
	}
	m := p.members()
	able, _ := w.control.Candidates(p.list(), s.id)
	for _, member := range able {
		other := m.others[member]
		if other == nil || p.hangs(member) || !p.hasCaughtUp(member, s) {
			continue
		}
		if status := other.status.Load(); status != nil && status.Program == p.config.Program {
			others = append(others, other.ID)
		}
	}
	return others, s.isHere()
}

// Compute asks one of the Keepers to compute a task.
func (w *Workers) Compute(ctx context.Context, node string, task []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, taskTimeout)
	defer cancel()
	result := new([]byte) // may still be written after an error
	t := &Task{Program: w.peers.config.Program, Body: task, TimeoutMs: timeoutMs(ctx)}
	if err := w.peers.network.CallLarge(ctx, node, "Compute", t, result); err != nil {
		return nil, err
	}
	return *result, nil
}
