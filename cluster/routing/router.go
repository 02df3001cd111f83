// Package routing sends each write to the leader of its shard, by forwarding the command or by redirecting the client.
// It retries when that is safe, and rejects stale requests, which the client may already have retried elsewhere. It can
// also wait until other nodes have applied a write.
package routing

import (
	"cmp"
	"context"
	"errors"
	"sync"

	"leat/cluster/admission"
	"leat/cluster/batch"
	"leat/cluster/fsm"
	"leat/cluster/internal/raftfault"
	"leat/cluster/logtime"
	"leat/cluster/members"
	"leat/cluster/proposal"
	"leat/cluster/shards"
	"leat/cluster/state"
	"leat/internal/arrival"
	"leat/internal/fault"
)

var errNoAddress = errors.New("the client address of the leader is not known yet")

// Router sends commands to the leaders of their shards.
type Router struct {
	shards   *shards.Set
	peers    *members.Peers
	admitter *admission.Admitter
	freezes  *arrival.Freezes
	clock    *logtime.NodeClock
	// tickets tracks the forwarded commands that are in flight. It maps Ticket.Number to a func() bool that reports
	// whether the leader should still execute the command.
	tickets  *sync.Map
	forwards bool // whether to forward commands to the leader, instead of returning NotLeader with its address
}

// NewRouters returns the two routers of a node. They differ in how they handle a shard whose leader is another node.
// The direct router fails with NotLeader, while the forwarding router sends the command to the leader.
func NewRouters(
	set *shards.Set, peers *members.Peers, admitter *admission.Admitter, freezes *arrival.Freezes,
	clock *logtime.NodeClock,
) (direct, forwarding *Router) {
	r := Router{shards: set, peers: peers, admitter: admitter, freezes: freezes, clock: clock, tickets: new(sync.Map)}
	direct = new(r)
	r.forwards = true
	return direct, &r
}

// Forwards reports whether the router forwards a command when another node leads its shard, instead of failing with
// NotLeader.
func (r *Router) Forwards() bool { return r.forwards }

// Command is a command that the leader of a shard has to propose.
type Command struct {
	Size   int // upper bound for the bytes that Encode appends
	Encode func([]byte) []byte
	Copies int    // disk bytes, in addition to Size, that each replica writes when it applies the command
	Grows  bool   // whether the command needs disk space or memory, and so is refused if a replica lacks them
	Keyed  *Keyed // the idempotency key, which makes retries safe; nil if there is none
	ticket Ticket // lets the leader detect a stale forwarded command; zero if not forwarded

	// At most one of the following fields is set. It holds the same command that Encode writes, and is used to estimate
	// the command's memory usage without an extra call of Encode.
	Append *proposal.Append
	Txn    *proposal.Txn
	body   []byte
}

// Call is like Do, for a command that must be accepted even if a disk is full.
func (r *Router) Call(
	ctx context.Context, s *shards.Shard, size int, encode func([]byte) []byte,
) (batch.Result, error) {
	return r.Do(ctx, s, Command{Size: size, Encode: encode})
}

// CallGrowing executes a command that needs disk space and memory on every replica. See Do.
func (r *Router) CallGrowing(
	ctx context.Context, s *shards.Shard, size int, encode func([]byte) []byte,
) (batch.Result, error) {
	return r.Do(ctx, s, Command{Size: size, Encode: encode, Grows: true})
}

// Do sends a command to the leader of a shard and waits for the result. It retries until ctx ends, but only when a
// retry is safe. A retry is safe if the command has an idempotency key, or if the failed attempt certainly had no
// effect, for example because the shard had no leader.
func (r *Router) Do(ctx context.Context, s *shards.Shard, c Command) (result batch.Result, err error) {
	var unknown error // the error of an attempt whose outcome is unknown: it may have taken effect
	err = r.shards.Retry(ctx, s.ID, func(s *shards.Shard, _ uint64) (err error) {
		result, err = r.attempt(ctx, s, c)
		if c.Keyed != nil && fault.CodeOf(err) == raftfault.CodeUnknownOutcome {
			unknown, err = err, raftfault.NoQuorum(err)
		}
		return err
	})
	// If an earlier attempt had an unknown outcome, return that attempt's error, because the command may have taken
	// effect. A NotLeader error takes precedence, because it redirects the client to the leader.
	if err != nil && unknown != nil && fault.KindOf(err) != fault.NotLeader {
		return result, unknown
	}
	return result, err
}

// attempt makes one attempt to send a command to the current leader of a shard. It fails if the request is stale, that
// is, if its client may have given up and retried at another node (see checkFresh).
func (r *Router) attempt(ctx context.Context, s *shards.Shard, c Command) (batch.Result, error) {
	lead := s.Leader()
	if lead.ID != s.Self && lead.ID != 0 {
		if r.forwards {
			return r.forward(ctx, s, lead, c)
		}
		// Skip the staleness check: a client that has abandoned the request ignores the redirect anyway.
		return batch.Result{}, r.NotLeader(lead.ID)
	}
	if err := r.checkFresh(ctx, s, lead); err != nil {
		return batch.Result{}, err
	}
	if lead.ID == 0 {
		return batch.Result{}, r.peers.ErrNoLeader(s.ID)
	}
	return r.doLocal(ctx, s, lead.Term, c)
}

// doLocal executes a command on this node, which must lead the shard in the given raft term.
//
// Admission control runs here, on the leader. Followers cannot reject a committed entry, and they may not know all
// idempotency keys.
func (r *Router) doLocal(ctx context.Context, s *shards.Shard, term uint64, c Command) (batch.Result, error) {
	if c.Grows {
		if err := r.checkDisk(ctx, s, c.Size+c.Copies); err != nil {
			return batch.Result{}, err
		}
		growth, err := r.reserveMemory(ctx, s, &c)
		if err != nil {
			return batch.Result{}, err
		}
		defer s.Growth.Release(growth)
	}
	if err := cmp.Or(checkClient(ctx), r.checkTicket(ctx, c.ticket), admitKey(s, c.Keyed)); err != nil {
		return batch.Result{}, err
	}
	done, err := s.CallInTerm(ctx, term, c.Size, c.Encode)
	s.Reader.Promise(done.Outcome.Index)
	return done, err
}

// Submit queues a command in a shard that this node leads, and does not wait for the result. It makes the same
// admission checks as CallGrowing.
func (r *Router) Submit(ctx context.Context, s *shards.Shard, lead *shards.Leadership, c Command) error {
	if err := r.checkFresh(ctx, s, lead); err != nil {
		return err
	}
	if err := admitKey(s, c.Keyed); err != nil {
		return err
	}
	if err := r.checkDisk(ctx, s, c.Size); err != nil {
		return err
	}
	growth, err := r.reserveMemory(ctx, s, &c)
	if err != nil {
		return err
	}
	// The reservation is released before the command is applied. That is acceptable, because commands passed to Submit add
	// only a few idempotency keys to the state.
	defer s.Growth.Release(growth)
	if err := checkClient(ctx); err != nil {
		return err
	}
	return s.Coalescer.Submit(ctx, lead.Term, c.Size, c.Encode)
}

// reserveMemory reserves memory for a command. If it succeeds, the caller has to pass the result to s.Growth.Release.
func (r *Router) reserveMemory(ctx context.Context, s *shards.Shard, c *Command) (fsm.Growth, error) {
	if c.Txn != nil { // try a cheap upper bound first, which needs no lookup of the values being replaced
		if g := fsm.MaxGrowth(c.Txn); g.Added > 0 && r.admitter.ReserveUnlessQueued(ctx, s.Growth, g) == nil {
			return g, nil
		}
	}
	g := c.growth(s.Store)
	err := r.admitter.Reserve(ctx, s.Growth, g)
	if err != nil && g.Cause.Part() == state.Idempotency { // producers need no other memory
		r.noteRefusal(s)
	}
	return g, err
}

// growth estimates the memory that the command takes in a replica.
func (c *Command) growth(store *fsm.Store) fsm.Growth {
	e := store.Estimator()
	switch {
	case c.Append != nil:
		return e.Append(c.Append)
	case c.Txn != nil:
		return e.Txn(c.Txn)
	case c.body != nil:
		return e.Command(c.body)
	default:
		return e.Command(c.Encode(make([]byte, 0, c.Size)))
	}
}

// admitKey returns an error if storing the new idempotency key k would evict a recently used key. k may be nil.
func admitKey(s *shards.Shard, k *Keyed) error {
	if k == nil || k.Lasting {
		return nil
	}
	id := state.PartitionID{Topic: k.Topic, Partition: k.Partition}
	return s.Keys.Admit(s.Store, s.Clock.NowMs(), id, k.Key)
}

// NotLeader returns a NotLeader error with the address of the leader.
func (r *Router) NotLeader(leader uint64) error {
	name, url := r.peers.Name(leader), r.peers.URL(leader)
	if url == "" {
		return raftfault.NoQuorum(errNoAddress)
	}
	return fault.New(fault.NotLeader, "not_leader", "This request has to go to the leader, node %q", name).
		With("leader", url).With("leader_id", name)
}

// Keyed is the idempotency key of an append, with its partition.
type Keyed struct {
	Topic     uint64
	Partition int32
	Key       state.KeyHash
	Lasting   bool // see proposal.Append
}
