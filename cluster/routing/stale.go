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

// A client that gets no answer retries its write at another node, and continues there. If the first node executed the
// write later, it would overwrite newer data. These invariants prevent that:
//
//  1. A command is appended to the raft log only by the leader that queued it, and only in the same term. See
//     shards.Shard.Propose.
//  2. A request can be bound to the raft term in which it arrived (see arrival.Stamp). Once that term has ended, its
//     commands are neither queued nor forwarded.
//  3. After the process was suspended, requests that arrived before the suspension are not forwarded. They are queued
//     only if this node has led their shard throughout, so that no retry can have succeeded under another leader.
//  4. If a forwarded command reaches the leader late, the leader queues it only after the forwarding node has confirmed
//     that the request is still pending and satisfies these rules.
//  5. The commands of a delayed request are neither queued nor forwarded once its client has disconnected. Commands
//     that are already queued precede whatever the client writes next.

// errTermEnded means that a request was bound to the raft term in which it arrived, and that this term has ended. The
// command was not executed.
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

// stillWanted returns a function that reports whether a command that is about to be forwarded should still be executed.
// If the command arrives late, the leader calls back to this node, and IsWanted runs the function.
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
// still execute it. Nodes of release 0.5 and earlier send the zero Ticket.
type Ticket struct {
	Sender, Number uint64
	SentMs         int64 // a lower bound of the send time, by the leader's clock; 0 if unknown
}

// NewTicket returns the ticket for a command that is about to be forwarded to leader. It registers wanted as the
// callback that IsWanted runs for this ticket. Calling release unregisters the callback.
func (r *Router) NewTicket(leader uint64, wanted func() bool) (t Ticket, release func()) {
	t = Ticket{Sender: r.peers.Identity.ReplicaID, Number: rand.Uint64()}
	t.SentMs = r.peers.WallMsAt(leader)
	r.tickets.Store(t.Number, wanted)
	return t, func() { r.tickets.Delete(t.Number) }
}

// IsWanted reports whether the leader should still execute a command that this node has forwarded.
func (r *Router) IsWanted(number uint64) bool {
	wanted, waiting := r.tickets.Load(number)
	return waiting && wanted.(func() bool)()
}

// checkTicket returns an error if a forwarded command is late, unless its sender confirms that it is still wanted. So a
// wrong clock or a slow network only costs an extra call.
func (r *Router) checkTicket(ctx context.Context, t Ticket) error {
	if t.Sender == 0 || r.clock().Sub(time.UnixMilli(t.SentMs)).Abs() < lateAfter {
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
