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

// A client that gets no answer repeats its write at another node, and continues there. If the first node executed the
// write later, it would overwrite newer data. These invariants prevent that:
//
//  1. A command is appended to the raft log only by the leader that queued it, and only in the same term. See
//     shards.Shard.Propose.
//  2. If a request depends on a term, its commands are neither queued nor forwarded once that term has ended.
//  3. After the process was frozen, the commands of a request that arrived earlier are not forwarded. They are queued
//     only if this node has led their shard all the time, because then the client cannot have written there in between.
//  4. A forwarded command that reaches the leader late is queued only if its sender still waits for it, and would still
//     send it.
//  5. The commands of a delayed request are neither queued nor forwarded once its client has disconnected. Commands
//     that are already queued precede whatever the client writes next.

// errTermEnded is the error for a command whose request depends on a term that has ended. It was not executed.
var errTermEnded = fault.New(fault.NotLeader, "not_leader", "The leader has changed since the request arrived")

// checkClient returns an error if the client of a request has abandoned it.
func checkClient(ctx context.Context) error {
	if arrival.Abandoned(ctx) {
		return raftfault.Abandoned()
	}
	return nil
}

// checkFresh returns an error if the client request in ctx is stale: the client may have repeated it at another node
// since. Its command must then not be sent to lead, the leader of s. The rules are at the top of this file.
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
		return nil // doLocal calls checkClient later, after the admission checks, which may wait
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
		if time.Since(sent) >= lateAfter { // otherwise the command was on time, and the leader asked because of clock skew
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

// NewTicket returns the ticket for a command that is about to be forwarded to leader. Until release is called, IsWanted
// answers questions about that ticket by calling the function wanted.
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
	// A confirmation that arrives late may be outdated too, so ask again. If several in a row are late, the network is
	// merely slow.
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
