package queries

import (
	"context"
	"encoding/json"
	"fmt"

	"leat/internal/fault"
	"leat/queries/catalogue"
	"leat/queries/engine"
)

// maxTasks is how many tasks of other nodes a node computes at the same time. Each uses all processors.
const maxTasks = 2

// task is work of a job for another node. It has the version of the query, so that both nodes compile the same plan,
// even if one of them has not seen the latest catalogue.
type task struct {
	Name    string            `json:"name"`
	Version catalogue.Version `json:"version"`
	Work    json.RawMessage   `json:"work"` // see engine.Compute
}

// queryPeers implements engine.Peers by adding the version of one query to its work.
type queryPeers struct {
	engine.Peers
	query *catalogue.Query
}

func (c *ManagerConfig) peersOf(q *catalogue.Query) engine.Peers {
	if c.Peers == nil || q.Crashes != nil { // a query that may have crashed a node must not crash others
		return nil
	}
	return queryPeers{c.Peers, q}
}

// Compute implements engine.Peers.
func (p queryPeers) Compute(ctx context.Context, node string, work []byte) ([]byte, error) {
	encoded, err := json.Marshal(task{Name: p.query.Name, Version: p.query.Version, Work: work})
	if err != nil {
		return nil, fmt.Errorf("encode a task: %w", err)
	}
	return p.Peers.Compute(ctx, node, encoded)
}

// Compute computes a task of a query that runs on another node. It fails at once if maxTasks are in progress.
func (m *Manager) Compute(ctx context.Context, encoded []byte) (result []byte, err error) {
	if !m.tasks.TryAcquire(1) {
		return nil, fault.New(fault.Unavailable, "overloaded", "the node is computing %d other tasks", maxTasks)
	}
	defer m.tasks.Release(1)
	var t task
	if err := json.Unmarshal(encoded, &t); err != nil {
		return nil, fmt.Errorf("decode a task: %w", err)
	}
	c := &m.config
	defer c.node().Recover(fmt.Sprintf("query %q", t.Name), &err)
	p, err := m.catalogue.Compile(ctx, catalogue.Parse(catalogue.Entry{Name: t.Name, Version: t.Version}))
	if err != nil {
		return nil, err
	}
	return engine.Compute(ctx, engine.Config{Plan: p, Topics: c.Topics, Clock: c.Clock, Options: c.Options}, t.Work)
}
