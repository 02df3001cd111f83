package routing

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"leat/cluster/membership"
	"leat/cluster/shards"
	"leat/internal/fault"
	"leat/internal/tick"
)

// Entry is the argument of a remote call that waits until the called node has applied the raft entry at Index in Shard.
type Entry struct {
	Shard, Index uint64
	TimeoutMs    int64
}

// EntryAt is the argument of the remote call AwaitAt. That call asks an intermediary to wait until Node has applied a
// raft entry, for a caller that cannot reach Node directly.
type EntryAt struct {
	Node  string
	Place Entry // the raft entry to wait for; do not rename, because gob encodes field names
}

// awaitEvery is the retry interval while waiting for another node to apply a raft entry.
const awaitEvery = 100 * time.Millisecond

// AwaitVoters waits until every voting replica of a shard has applied the committed entry at index.
func (r *Router) AwaitVoters(ctx context.Context, s *shards.Shard, index uint64) error {
	ctx, cancel := context.WithTimeout(ctx, shards.ProposeTimeout)
	defer cancel()
	now := r.peers.Members()
	others := slices.DeleteFunc(now.Voting(), func(m membership.Member) bool {
		return m.ReplicaID == s.Self || !now.Keeps(m.ReplicaID, s.ID)
	})
	missing := r.awaitOnAll(ctx, others, Entry{Shard: s.ID, Index: index})
	if len(missing) == 0 {
		return nil
	}
	slices.Sort(missing)
	return fault.New(fault.Timeout, "unknown_outcome",
		"The write is committed, but has not reached all nodes yet: it is missing on %s",
		strings.Join(missing, ", ")).With("committed", true).With("missing", missing)
}

// AwaitReachable waits until the reachable replicas of a shard have applied everything that this node has applied. It
// returns the names of the members that are still behind when ctx ends.
func (r *Router) AwaitReachable(ctx context.Context, s *shards.Shard) (missing []string) {
	now := r.peers.Members()
	others := slices.DeleteFunc(slices.Clone(now.Members), func(m membership.Member) bool {
		return m.ReplicaID == s.Self || !now.Keeps(m.ReplicaID, s.ID) || r.peers.Status(m.ReplicaID) == nil
	})
	return r.awaitOnAll(ctx, others, Entry{Shard: s.ID, Index: s.Store.Applied()})
}

// metadataTimeout is how long AwaitMetadata waits for a node.
const metadataTimeout = time.Second

// AwaitMetadata waits until the other nodes have applied the same metadata as this node. To save a round trip, appends
// use their node's local topic metadata, which may be stale. So a request that changes such metadata, for example the
// number of partitions, calls AwaitMetadata before it replies.
//
// AwaitMetadata skips unreachable nodes. It also skips a node for which an earlier call has timed out, until that node
// has applied the earlier change.
func (r *Router) AwaitMetadata(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, metadataTimeout)
	defer cancel()
	meta := r.shards.Meta()
	entry := Entry{Shard: meta.ID, Index: meta.Store.Applied()}
	var waits sync.WaitGroup
	for _, other := range r.peers.Members().Others {
		status := other.Status()
		if status == nil && r.peers.Links.Detour(other.ID) == "" {
			continue
		}
		if status != nil && status.Applied[meta.ID] < other.MissedIndex.Load() {
			continue
		}
		waits.Go(func() {
			if !r.awaitOn(ctx, other.ID, entry) {
				other.MissedIndex.Store(entry.Index)
			}
		})
	}
	waits.Wait()
}

// awaitOnAll waits until the given members have applied a raft entry, or until ctx ends. It returns the names of those
// that have not applied it.
func (r *Router) awaitOnAll(ctx context.Context, members []membership.Member, entry Entry) (missing []string) {
	lacks := make(chan string, len(members))
	for _, m := range members {
		go func() { // does not leak: the loop below receives one result per goroutine
			if r.awaitOn(ctx, m.ID, entry) {
				lacks <- ""
				return
			}
			lacks <- m.ID
		}()
	}
	for range members {
		if id := <-lacks; id != "" {
			missing = append(missing, id)
		}
	}
	return missing
}

// awaitOn reports whether a node applies an entry before ctx ends. If the node does not answer, it may be starting, so
// awaitOn calls it again.
func (r *Router) awaitOn(ctx context.Context, node string, entry Entry) bool {
	for {
		entry.TimeoutMs = shards.TimeoutMs(ctx)
		if r.callAwait(ctx, node, entry) {
			return true
		}
		if tick.Sleep(ctx, awaitEvery) != nil {
			return false
		}
	}
}

// callAwait makes the remote call Await on a node. If the link to the node is down, it relays the call through another
// node. Await needs a relay because it targets one specific node; most other calls go to a leader or to any replica.
func (r *Router) callAwait(ctx context.Context, node string, entry Entry) (applied bool) {
	// The reply is on the heap, because a late answer may write to it after callAwait has returned.
	reply := new(bool)
	if via := r.peers.Links.Detour(node); via != "" {
		return r.peers.Network.Call(ctx, via, "AwaitAt", &EntryAt{node, entry}, reply) == nil && *reply
	}
	return r.peers.Network.Call(ctx, node, "Await", &entry, reply) == nil && *reply
}
