package querytest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
)

// Peers are other nodes that keep random partitions, and fail now and then: before they compute, or after it.
type Peers struct {
	Nodes   int
	Seed    uint64
	Trouble float64 // chance of a task to fail
	// Work is what a node does with a task.
	Work func(ctx context.Context, task []byte) ([]byte, error)

	Computed atomic.Int64 // tasks whose results were returned

	mu     sync.Mutex
	random *rand.Rand
}

// Keepers implements engine.Peers.
func (p *Peers) Keepers(_ string, partition int32) (others []string, here bool) {
	random := rand.New(rand.NewPCG(p.Seed, uint64(partition)))
	for node := range p.Nodes {
		if random.IntN(4) > 0 {
			others = append(others, fmt.Sprint("node ", node))
		}
	}
	return others, random.IntN(2) == 0
}

// Compute implements engine.Peers.
func (p *Peers) Compute(ctx context.Context, _ string, task []byte) ([]byte, error) {
	p.mu.Lock()
	if p.random == nil {
		p.random = rand.New(rand.NewPCG(p.Seed, p.Seed))
	}
	luck := p.random.Float64()
	p.mu.Unlock()
	if luck < p.Trouble/2 {
		return nil, errors.New("the node is down")
	}
	result, err := p.Work(ctx, task)
	if err != nil || luck < p.Trouble {
		return nil, errors.Join(errors.New("the node has not answered"), err)
	}
	p.Computed.Add(1)
	return result, nil
}
