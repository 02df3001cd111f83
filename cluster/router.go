package cluster

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"leat/cluster/batch"
	"leat/cluster/disk"
	"leat/cluster/internal/raftfault"
	"leat/cluster/membership"
	"leat/cluster/peer"
	"leat/cluster/proposal"
	"leat/cluster/state"
	"leat/internal/arrival"
	"leat/internal/fault"
	"leat/internal/tick"
)

var (
	errNoLeader  = errors.New("the shard has no leader")
	errNoAddress = errors.New("where clients reach the leader is not known yet")
)

// router sends commands to the leaders of their shards.
type router struct {
	shards   *shards
	peers    *peers
	disk     *disk.Space
	freezes  *arrival.Freezes
	forwards bool // forward commands to the leader; otherwise return NotLeader with its address
}

// command is a command that the leader of a shard has to propose.
type command struct {
	size   int // upper bound for the bytes that encode appends
	encode func([]byte) []byte
	copies int    // bytes that a node writes in addition when it applies the command
	grows  bool   // the command is refused if a replica lacks the disk space or the memory for it
	keyed  *Keyed // the command has an idempotency key and can be repeated; nil = it has none
	ticket Ticket // zero unless another node has forwarded the command

	// At most one of these is set. It has what encode appends, so that growth need not copy a large command.
	append *proposal.Append
	txn    *proposal.Txn
	body   []byte
}

// call executes a command that needs no disk space; see do.
func (r *router) call(ctx context.Context, s *shard, size int, encode func([]byte) []byte) (batch.Result, error) {
	return r.do(ctx, s, command{size: size, encode: encode})
}

// add executes a command that needs disk space; see do.
func (r *router) add(ctx context.Context, s *shard, size int, encode func([]byte) []byte) (batch.Result, error) {
	return r.do(ctx, s, command{size: size, encode: encode, grows: true})
}

// do sends a command to the leader of a shard and waits for the result. If the command certainly had no effect, for
// example because the shard has no leader, or if it has an idempotency key, do retries until ctx ends.
func (r *router) do(ctx context.Context, s *shard, c command) (result batch.Result, err error) {
	var unknown error // the result of an attempt that may have had an effect
	err = r.shards.retry(ctx, s.id, func(s *shard, _ uint64) (err error) {
		result, err = r.attempt(ctx, s, c)
		if c.keyed != nil && fault.CodeOf(err) == raftfault.CodeUnknownOutcome {
			unknown, err = err, raftfault.NoQuorum(err)
		}
		return err
	})
	if err != nil && unknown != nil && fault.KindOf(err) != fault.NotLeader { // a client repeats the call at the leader
		return result, unknown
	}
	return result, err
}

// attempt sends a command to the present leader of a shard, unless its request is stale.
func (r *router) attempt(ctx context.Context, s *shard, c command) (batch.Result, error) {
	lead := s.leader.Load()
	if lead.id != s.self && lead.id != 0 {
		if r.forwards {
			return r.forward(ctx, s, lead, c)
		}
		return batch.Result{}, r.notLeader(lead.id) // also for a stale request: only a client that still waits follows
	}
	if err := r.checkFresh(ctx, s, lead); err != nil {
		return batch.Result{}, err
	}
	if lead.id == 0 {
		return batch.Result{}, r.peers.errNoLeader(s.id)
	}
	return r.doHere(ctx, s, lead.term, c)
}

// doHere executes a command in a term in which this node leads the shard. Only the leader can refuse a write for lack
// of disk space or memory, because followers have to store every committed entry. And only it is sure to know all
// idempotency keys.
func (r *router) doHere(ctx context.Context, s *shard, term uint64, c command) (batch.Result, error) {
	if c.grows {
		if err := r.admit(ctx, s, c.size+c.copies); err != nil {
			return batch.Result{}, err
		}
		growth, err := memoryAdmission{r.peers, s}.admit(ctx, &c)
		if err != nil {
			return batch.Result{}, err
		}
		defer s.growing.release(growth)
	}
	if err := cmp.Or(checkClient(ctx), r.peers.checkTicket(ctx, c.ticket), s.admit(c.keyed)); err != nil {
		return batch.Result{}, err
	}
	done, err := s.callIn(ctx, term, c.size, c.encode)
	s.contents.Promise(done.Outcome.Index)
	return done, err
}

// submit is like doHere for a command that needs disk space, but does not wait for the result.
func (r *router) submit(ctx context.Context, s *shard, lead *leadership, c command) error {
	if err := r.checkFresh(ctx, s, lead); err != nil {
		return err
	}
	if err := s.admit(c.keyed); err != nil {
		return err
	}
	if err := r.admit(ctx, s, c.size); err != nil {
		return err
	}
	growth, err := memoryAdmission{r.peers, s}.admit(ctx, &c)
	if err != nil {
		return err
	}
	defer s.growing.release(growth) // early, but the queue holds few idempotency keys
	if err := checkClient(ctx); err != nil {
		return err
	}
	return s.coalescer.Submit(ctx, lead.term, c.size, c.encode)
}

// admit returns an error if the shard would forget a recent idempotency key for a new one.
func (s *shard) admit(k *Keyed) error {
	if k == nil {
		return nil
	}
	id := state.PartitionID{Topic: k.Topic, Partition: k.Partition}
	return s.keys.Admit(s.store, s.clock.NowMs(), id, k.Key)
}

// notLeader returns a NotLeader error with the address of the leader.
func (r *router) notLeader(leader uint64) error {
	name, url := r.peers.name(leader), r.peers.url(leader)
	if url == "" {
		return raftfault.NoQuorum(errNoAddress)
	}
	return fault.New(fault.NotLeader, "not_leader", "Node %q leads what this would change", name).
		With("leader", url).With("leader_id", name)
}

// timeoutMs returns the timeout for a call to another node: the time until the deadline of ctx.
func timeoutMs(ctx context.Context) int64 {
	if deadline, ok := ctx.Deadline(); ok {
		return time.Until(deadline).Milliseconds()
	}
	return proposeTimeout.Milliseconds()
}

// forward sends a command to the leader, and waits until this node has applied it too.
func (r *router) forward(ctx context.Context, s *shard, lead *leadership, c command) (batch.Result, error) {
	ticket, release := r.peers.newTicket(lead.id, r.stillWanted(ctx, s, lead))
	defer release()
	// The order matters: a freeze that begins after this check makes the ticket late.
	if err := r.checkFresh(ctx, s, lead); err != nil {
		return batch.Result{}, err
	}
	request := Command{Shard: s.id, Body: c.encode(make([]byte, 0, c.size)), Adds: c.grows, TimeoutMs: timeoutMs(ctx),
		Keyed: c.keyed, Ticket: ticket}
	var a Answer
	leading, stop := r.whileLeads(ctx, s, lead.id)
	err := r.peers.network.CallLarge(leading, r.peers.name(lead.id), "Do", &request, &a)
	stop()
	switch {
	case errors.Is(err, peer.ErrNotSent):
		return batch.Result{}, raftfault.NoQuorum(err)
	case err != nil:
		return batch.Result{}, raftfault.UnknownOutcome(err)
	}
	if a.Refusal.Code == raftfault.CodeShuttingDown { // the leader has not executed it: retry with the next leader
		return batch.Result{}, raftfault.NoQuorum(errNotLeading)
	}
	if err := a.Refusal.err(); err != nil {
		return batch.Result{}, err
	}
	if !s.isBehind() {
		s.store.AwaitApplied(ctx, a.Outcome.Index) // the command is committed even if ctx ends first
	}
	s.contents.Promise(a.Outcome.Index) // after the wait, during which it would send all reads to the leader
	return batch.Result{Code: proposal.Code(a.Code), Body: a.Body, Outcome: a.Outcome}, nil
}

// whileLeads returns a context for a call to the leader of a shard. It ends after another leader has been elected: at
// once if the old one hangs, else after twice outcomeTimeout. The old leader answers the calls that it has received,
// but may itself wait outcomeTimeout for their results.
func (r *router) whileLeads(ctx context.Context, s *shard, leader uint64) (context.Context, context.CancelFunc) {
	leading, end := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		for {
			now := r.shards.of(s.id)
			lead := now.leader.Load()
			if lead.id != leader && lead.id != 0 {
				break
			}
			select {
			case <-lead.changed:
			case <-now.replaced:
			case <-leading.Done():
				return
			}
		}
		if !r.peers.hangs(leader) {
			_ = tick.Sleep(leading, 2*outcomeTimeout) // an error means that the call has returned
		}
		end(errNotLeading)
	})
	return leading, func() {
		end(nil)
		watching.Wait()
	}
}

// forwardTransfer asks the leader of a shard to transfer the leadership. The error is NotLeader if that node is no
// longer the leader.
func (r *router) forwardTransfer(ctx context.Context, leader, shard, replica uint64) error {
	m := Move{Shard: shard, Replica: replica, TimeoutMs: timeoutMs(ctx)}
	var refusal Refusal
	if err := r.peers.network.Call(ctx, r.peers.name(leader), "Transfer", &m, &refusal); err != nil {
		return raftfault.NoQuorum(err)
	}
	return refusal.err()
}

// awaitEvery is the pause between two calls to a node that does not answer or has not applied the entry.
const awaitEvery = 100 * time.Millisecond

// awaitEverywhere waits until every voting member has applied a committed entry.
func (r *router) awaitEverywhere(ctx context.Context, s *shard, index uint64) error {
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	now := r.peers.members()
	others := slices.DeleteFunc(now.Voting(), func(m membership.Member) bool {
		return m.ReplicaID == s.self || !now.Keeps(m.ReplicaID, s.id)
	})
	missing := r.awaitAtAll(ctx, others, Place{Shard: s.id, Index: index})
	if len(missing) == 0 {
		return nil
	}
	slices.Sort(missing)
	return fault.New(fault.Timeout, "unknown_outcome",
		"The write is committed, but not yet on every node: it is missing on %s",
		strings.Join(missing, ", ")).With("committed", true).With("missing", missing)
}

// awaitReachable waits until the reachable members that keep a shard have applied what this node has. It returns the
// names of those that have not when ctx ends.
func (r *router) awaitReachable(ctx context.Context, s *shard) (missing []string) {
	now := r.peers.members()
	others := slices.DeleteFunc(slices.Clone(now.Members), func(m membership.Member) bool {
		return m.ReplicaID == s.self || !now.Keeps(m.ReplicaID, s.id) || r.peers.status(m.ReplicaID) == nil
	})
	return r.awaitAtAll(ctx, others, Place{Shard: s.id, Index: s.store.Applied()})
}

// metadataTimeout is how long awaitMetadata waits for a node.
const metadataTimeout = time.Second

// awaitMetadata waits until the other nodes have applied the metadata that this one has. An append does not confirm the
// metadata, which would cost a round trip each time. So a change on which appends depend, such as the number of
// partitions, calls awaitMetadata before it is acknowledged.
//
// It skips the nodes that are not reachable, and those that have not yet applied a change for which it waited in vain.
func (r *router) awaitMetadata(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, metadataTimeout)
	defer cancel()
	meta := r.shards.meta()
	place := Place{Shard: meta.id, Index: meta.store.Applied()}
	var waits sync.WaitGroup
	for _, other := range r.peers.members().others {
		status := other.status.Load()
		if status == nil && r.peers.links.Detour(other.ID) == "" {
			continue
		}
		if status != nil && status.Applied[meta.id] < other.missed.Load() {
			continue
		}
		waits.Go(func() {
			if !r.awaitAt(ctx, other.ID, place) {
				other.missed.Store(place.Index)
			}
		})
	}
	waits.Wait()
}

// awaitAtAll calls awaitAt for several members at once. It returns the names of those that lack the entry.
func (r *router) awaitAtAll(ctx context.Context, members []membership.Member, place Place) (missing []string) {
	lacks := make(chan string, len(members))
	for _, m := range members {
		go func() { // the loop below waits for its result
			if r.awaitAt(ctx, m.ID, place) {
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

// awaitAt reports whether a node applies an entry before ctx ends. If the node does not answer, it may be starting, so
// awaitAt calls it again.
func (r *router) awaitAt(ctx context.Context, node string, place Place) bool {
	for {
		place.TimeoutMs = timeoutMs(ctx)
		if r.peers.callAwait(ctx, node, place) {
			return true
		}
		if tick.Sleep(ctx, awaitEvery) != nil {
			return false
		}
	}
}
