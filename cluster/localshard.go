package cluster

import (
	"sync/atomic"

	"leat/cluster/fsm"
	"leat/cluster/repair"
)

// localShard is a shard of which this node keeps a replica. It has the parts that only exist in that case, so code that
// needs them does not compile with a shard that may be absent. Get one from shards.here, shards.findHere or
// shard.local.
//
// Code that serves clients has to work for any shard: it reads through shard.contents and writes through the router.
type localShard struct {
	*shard
	machine  *fsm.Machine
	repairs  *repair.Shard
	payloads *payloads
	received atomic.Int64 // bytes of entries, see buffers.drain
	stalled  atomic.Bool  // see buffers.acceptsEntries
}

// local returns the shard with its replica. ok is false if this node keeps none.
func (s *shard) local() (local *localShard, ok bool) { return s.kept, s.kept != nil }
