package runner

import (
	"cmp"

	"leat/internal/memory"
	"leat/queries/engine/admission"
	"leat/queries/engine/feeds"
)

const (
	// Busy jobs get 1/jobShare of the pool, and busy sinks 1/sinkShare. The rest is for idle ones, for shared records and
	// for the local stores.
	jobShare, sinkShare = 2, 8
	// minBufferBytes is the lowest bound that Config.StateBytes puts on the buffers of jobs.
	minBufferBytes = 32 << 20
	maxFeedBytes   = 64 << 20
)

// buffers divides the pool memory.QueryBuffers. Sinks have their own part, so that they do not wait for jobs.
type buffers struct {
	pool        *memory.Pool
	jobs, sinks *admission.Controller
	feeds       *feeds.Cache
}

// newBuffers also bounds the buffers by the limit for state, because a node with a low one is meant to be small.
func newBuffers(c *Config) buffers {
	pool, limit := c.Memory.Pool(memory.QueryBuffers), max(cmp.Or(c.StateBytes, memory.Unlimited), minBufferBytes)
	return buffers{
		pool:  pool,
		jobs:  admission.NewController(pool, jobShare, limit, c.Node.Clock),
		sinks: admission.NewController(pool, sinkShare, limit/2, c.Node.Clock),
		feeds: feeds.New(min(limit/8, maxFeedBytes), pool, c.Node.Clock),
	}
}
