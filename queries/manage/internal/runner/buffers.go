package runner

import (
	"cmp"

	"leat/internal/memory"
	"leat/queries/engine"
	"leat/queries/node/admission"
)

const (
	// Busy jobs may use 1/jobShare of the node's query buffer pool, and busy sinks 1/sinkShare. The rest is for idle
	// jobs and sinks, for feeds, and for the on-disk state stores.
	jobShare, sinkShare = 2, 8
	// Job buffers are limited to Config.StateBytes or minBufferBytes, whichever is larger.
	minBufferBytes = 32 << 20
	maxFeedBytes   = 64 << 20
)

// buffers divides the pool memory.QueryBuffers among jobs, sinks and feeds. Sinks have a separate share, so that they
// never wait for jobs to release memory.
type buffers struct {
	pool        *memory.Pool
	jobs, sinks *admission.Controller
	feeds       *engine.Feeds
}

// newBuffers divides the buffer pool of c.Memory. It also caps the buffers according to c.StateBytes, because a node
// with a low state limit is meant to use little memory.
func newBuffers(c *Config) buffers {
	pool, limit := c.Memory.Pool(memory.QueryBuffers), max(cmp.Or(c.StateBytes, memory.Unlimited), minBufferBytes)
	return buffers{
		pool:  pool,
		jobs:  admission.NewController(pool, jobShare, limit, c.Node.Clock),
		sinks: admission.NewController(pool, sinkShare, limit/2, c.Node.Clock),
		feeds: engine.NewFeeds(min(limit/8, maxFeedBytes), pool, c.Node.Clock),
	}
}
