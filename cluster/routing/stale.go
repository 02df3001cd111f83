package routing

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"leat/cluster/internal/raftfault"
	"leat/cluster/shards"
	"leat/internal/arrival"
	"leat/internal/fault"
)

// A client that times out retries its write at another node, and sends its later writes there too. The original request
// is then stale: executing it could overwrite newer data. These invariants prevent stale writes:
//
//  1. A leader appends a queued command to the raft log only in the term in which it queued the command. See
//     shards.Shard.Propose.
//  2. A request can be marked as valid only for the raft term in which it arrived (see arrival.Stamp). After that term,
//     the node neither queues nor forwards the request's commands.
//  3. A node that resumes after its process was suspended does not forward requests that arrived earlier. It executes
//     them only if it has led their shard since they arrived. In that case, no other leader can have accepted a retry.
//  4. If a forwarded command arrives late, the leader asks the forwarding node before queuing it. That node must
//     confirm that the request is still in flight and is not stale.
//  5. If a request was delayed and its client has disconnected, the node neither queues nor forwards its commands.
//     Commands that are already queued are safe, because they are ordered before the client's next write.

// errTermEnded rejects a request that was valid only for the raft term in which it arrived, after that term has ended.
// The command was not executed.
var errTermEnded = fault.New(fault.NotLeader, "not_leader", "The leader has changed since the request arrived")

// checkClient returns an error if the client of a request has abandoned it.
func checkClient(ctx context.Context) error {
	if arrival.Abandoned(ctx) {
		return raftfault.Abandoned()
	}
	return nil
}

// checkFresh returns an error if the client request in ctx is stale, that is, if the client may have given up and
// retried at another node. The request's command must then not be sent to the shard's leader, because it could
// overwrite newer data. The rules are at the top of this file.
func (r *Router) checkFresh(ctx context.Context, s *shards.Shard, lead *shards.Leadership) error {
	stamp := arrival.FromContext(ctx)
	if stamp == nil {
		return nil
	}
	changed := lead.Began.After(stamp.At)
	switch stamp.Shard {
	case 0:
	case s.ID, arrival.EachShard:
		if changed {
			return errTermEnded
		}
	default:
		if !r.shards.Get(stamp.Shard).HasTermSince(stamp.At) {
			return errTermEnded
		}
	}
	if lead.ID == s.Self && !changed {
		return nil // doLocal checks for a disconnected client later, after any wait for disk space or memory
	}
	if stamp.At.Before(r.freezes.Cutoff()) {
		return fault.New(fault.Unavailable, raftfault.CodeNoQuorum, "%w", raftfault.ErrFrozen)
	}
	return checkClient(ctx)
}

// stillWanted returns the staleness check for a command that is about to be forwarded. The check returns true if the
// command should still be executed. IsWanted runs the check when the leader asks about a command that arrived late.
func (r *Router) stillWanted(ctx context.Context, s *shards.Shard, lead *shards.Leadership) func() bool {
	sent := time.Now()
	return func() bool {
		// The leader suspects that the command is late. Record a delay only if this node's clock agrees; otherwise the
		// cause is clock skew.
		if time.Since(sent) >= lateAfter {
			arrival.NoteDelay(ctx)
		}
		return r.checkFresh(ctx, s, lead) == nil
	}
}

// lateAfter is the transit time at which a forwarded command counts as late. Before the leader executes a late command,
// it asks the sender whether the command is still wanted.
const lateAfter = 500 * time.Millisecond

// Ticket accompanies a forwarded command, so that the leader can detect a late command and ask the sender whether to
// still execute it.
type Ticket struct {
	Sender, Number uint64
	SentMs         int64 // the send time, converted to the leader's clock and never overestimated; 0 if unknown
}

// NewTicket returns the ticket for a command that is about to be forwarded to leader. It registers wanted as the
// callback that IsWanted runs for this ticket. Calling release unregisters the callback.
func (r *Router) NewTicket(leader uint64, wanted func() bool) (t Ticket, release func()) {
	t = Ticket{Sender: r.peers.Identity.ReplicaID, Number: rand.Uint64()}
	t.SentMs = r.peers.TimeMsAt(leader)
	r.tickets.Store(t.Number, wanted)
	return t, func() { r.tickets.Delete(t.Number) }
}

// IsWanted reports whether the leader should still execute a command that this node has forwarded.
func (r *Router) IsWanted(number uint64) bool {
	wanted, waiting := r.tickets.Load(number)
	return waiting && wanted.(func() bool)()
}

// checkTicket returns an error if a forwarded command arrived late and its sender does not confirm it. Clock skew or a
// slow network can make a valid command look late, but that only costs one more round trip.
func (r *Router) checkTicket(ctx context.Context, t Ticket) error {
	if t.Sender == 0 || r.clock.Now().Sub(time.UnixMilli(t.SentMs)).Abs() < lateAfter {
		return nil
	}
	// The sender's confirmation can itself be delayed, and so be outdated. In that case, ask again. After maxCalls slow
	// confirmations, assume that the network is just slow, and accept the command.
	const maxCalls = 3
	for range maxCalls {
		asked := time.Now()
		var wanted bool
		if err := r.peers.Network.Call(ctx, r.peers.Name(t.Sender), "Wanted", t.Number, &wanted); err != nil {
			return raftfault.NoQuorum(err)
		}
		if !wanted {
			return raftfault.NoQuorum(errors.New("the command reached the leader too late"))
		}
		if time.Since(asked) < 2*lateAfter {
			break
		}
	}
	return nil
}
