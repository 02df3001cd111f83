package routing

import (
	"context"
	"errors"
	"sync"
	"time"

	"leat/cluster/batch"
	"leat/cluster/internal/raftfault"
	"leat/cluster/peer"
	"leat/cluster/proposal"
	"leat/cluster/shards"
	"leat/internal/tick"
)

// Forwarded is a command that a node forwards to the leader.
type Forwarded struct {
	Shard     uint64
	Body      []byte // the encoded command
	Adds      bool
	TimeoutMs int64
	Keyed     *Keyed // nil if the command has no idempotency key
	Ticket    Ticket
}

// Reply is the result of a Forwarded command, or the reason why it was refused.
type Reply struct {
	Code    uint8
	Body    []byte
	Outcome batch.Outcome
	Refusal raftfault.Refusal
}

// forward sends a command to the leader, and waits until this node has applied it too.
func (r *Router) forward(
	ctx context.Context, s *shards.Shard, lead *shards.Leadership, c Command,
) (batch.Result, error) {
	ticket, release := r.NewTicket(lead.ID, r.stillWanted(ctx, s, lead))
	defer release()
	// The ticket timestamps the command, and must be created before the staleness check below. If this process is
	// suspended after the check, the old timestamp lets the leader detect that the command is stale.
	if err := r.checkFresh(ctx, s, lead); err != nil {
		return batch.Result{}, err
	}
	request := Forwarded{
		Shard: s.ID, Body: c.Encode(make([]byte, 0, c.Size)), Adds: c.Grows, TimeoutMs: shards.TimeoutMs(ctx),
		Keyed: c.Keyed, Ticket: ticket,
	}
	var a Reply
	leading, stop := r.WhileLeader(ctx, s, lead.ID)
	err := r.peers.Network.CallLarge(leading, r.peers.Name(lead.ID), "Do", &request, &a)
	stop()
	switch {
	case errors.Is(err, peer.ErrNotSent):
		return batch.Result{}, raftfault.NoQuorum(err)
	case err != nil:
		return batch.Result{}, raftfault.UnknownOutcome(err)
	}
	if a.Refusal.Code == raftfault.CodeShuttingDown { // the leader did not execute the command, so a retry is safe
		return batch.Result{}, raftfault.NoQuorum(raftfault.ErrNotLeading)
	}
	if err := a.Refusal.Err(); err != nil {
		return batch.Result{}, err
	}
	if !s.IsBehind() {
		s.Store.AwaitApplied(ctx, a.Outcome.Index) // a timeout is harmless: raft has already committed the command
	}
	// Guarantee read-your-writes on this node. Do so only after the wait above. Otherwise concurrent reads would find the
	// local replica stale, and would go to the leader.
	s.Reader.Promise(a.Outcome.Index)
	return batch.Result{Code: proposal.Code(a.Code), Body: a.Body, Outcome: a.Outcome}, nil
}

// WhileLeader returns a context for a remote call to the given leader of a shard. The context is cancelled after
// another leader has been elected: immediately if the old leader is unresponsive, otherwise after
// 2*shards.OutcomeTimeout. The delay lets the old leader answer, since it may itself wait up to OutcomeTimeout for the
// command's result.
func (r *Router) WhileLeader(
	ctx context.Context, s *shards.Shard, leader uint64,
) (context.Context, context.CancelFunc) {
	leading, end := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		for {
			now := r.shards.Get(s.ID)
			lead := now.Leader()
			if lead.ID != leader && lead.ID != 0 {
				break
			}
			select {
			case <-lead.Changed:
			case <-now.Replaced:
			case <-leading.Done():
				return
			}
		}
		if !r.peers.IsHung(leader) {
			_ = tick.Sleep(leading, 2*shards.OutcomeTimeout) // fails only if the remote call has ended meanwhile
		}
		end(raftfault.ErrNotLeading)
	})
	return leading, func() {
		end(nil)
		watching.Wait()
	}
}

// Execute executes a command that another node has forwarded, if this node leads its shard.
func (r *Router) Execute(c *Forwarded) Reply {
	if !r.shards.Leads(c.Shard) {
		return Reply{Refusal: raftfault.RefusalOf(raftfault.NoQuorum(raftfault.ErrNotLeading))}
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(c.TimeoutMs)*time.Millisecond)
	defer cancel()
	s := r.shards.Get(c.Shard)
	result, err := r.doLocal(ctx, s, s.Leader().Term, Command{
		Size: len(c.Body), Encode: func(dst []byte) []byte { return append(dst, c.Body...) }, Grows: c.Adds, Keyed: c.Keyed,
		body: c.Body, ticket: c.Ticket,
	})
	if err != nil {
		return Reply{Refusal: raftfault.RefusalOf(err)}
	}
	return Reply{Code: uint8(result.Code), Body: result.Body, Outcome: result.Outcome}
}
