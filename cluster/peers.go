package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"leat/cluster/control"
	"leat/cluster/disk"
	"leat/cluster/membership"
	"leat/cluster/peer"
	"leat/cluster/reads"
	"leat/internal/fault"
	"leat/internal/links"
	"leat/log/bus"
)

const (
	// pollEvery is the interval at which a node polls the status of the others.
	pollEvery = 500 * time.Millisecond
	// hangsAfter is how old a node's last status and its last raft message must be for the node to count as hung. It is
	// shorter than an election timeout.
	hangsAfter = pollEvery + 150*time.Millisecond
	// neverReached is the number of failed polls after startup before an unreachable node is logged. After fewer polls,
	// it may still be starting.
	neverReached = 5
	// firstProbeTimeout is how long a new node waits for the others to report whether they already know another node
	// with its name.
	firstProbeTimeout = 2 * time.Second
	// maxLag is how many entries a node may be behind to become the leader or a voter. A shard accepts no writes until
	// its new leader has caught up.
	maxLag = 100
)

// peers has the other nodes of the cluster and their status.
type peers struct {
	disk      *disk.Space // the disk of this node
	config    *Config
	identity  *membership.Identity
	shards    *shards
	admission *membership.Admission // nil for a single node without a cluster, as is network
	network   *peer.Network
	intake    *intake
	links     links.Monitor
	health    *health
	version   *clusterVersion
	obstacles *control.Obstacles // of this node; the others report theirs in their status
	current   atomic.Pointer[members]
	using     sync.Mutex     // held while current is replaced
	probes    sync.WaitGroup // those that are left after a refusal end when the network is closed
	tickets   sync.Map       // func() bool by Ticket.Number, of the commands that are being forwarded
	distant   atomic.Bool    // see Topics.Distant
	near      atomic.Bool    // all other nodes are near, see roundTrip.isNear
}

// connect creates the network to the other nodes. With a new data directory, it first asks them whether they know a
// node of this name with another directory. Then this node has lost its directory, and connect returns an error.
func (p *peers) connect(ctx context.Context, isNew bool, handler *service, fail func(error)) error {
	if !p.config.clustered() {
		p.current.Store(&members{})
		return nil
	}
	var err error
	c := p.config
	p.links.Self, p.links.Logger = c.NodeID, c.Logger
	if p.admission, err = membership.NewAdmission(c.settings(), p.identity.Founders, c.Logger, fail); err != nil {
		return err
	}
	p.use(p.identity.Members(c.Members), 0)
	hello := peer.Hello{
		Cluster: p.identity.Cluster, Node: c.NodeID, URL: c.URL,
		Replica: p.identity.ReplicaID, Incarnation: p.identity.Incarnation, Supports: p.version.supported,
	}
	reads.Register()
	p.network, err = peer.New(hello, bus.MetaShard+membership.MaxDataShards, p.admission, c.RaftListener, c.Dialer,
		handler, c.Credentials, c.Logger)
	if err != nil {
		return err
	}
	p.network.LimitIntake(p.intake)
	p.network.UseVersions(p.version)
	p.network.OnDroppedProposal(func(shard, client uint64) { p.shards.of(shard).sessions.noteDropped(client) })
	if !isNew {
		return nil
	}
	return p.probe(ctx, firstProbeTimeout, nil)
}

// close closes the network. Only call it if raft has not started: after that, raft owns the network.
func (p *peers) close() error {
	defer p.probes.Wait()
	if p.network != nil {
		return p.network.Close()
	}
	if l := p.config.RaftListener; l != nil {
		if err := l.Close(); !errors.Is(err, net.ErrClosed) {
			return err
		}
	}
	return nil
}

// probe asks the other nodes whether they would accept this one. It returns the reason if one of them refuses
// permanently, and an error if ctx has ended, because a refusal may then have been missed.
func (p *peers) probe(ctx context.Context, timeout time.Duration, ends map[uint64]uint64) error {
	call, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	others := p.members().others
	refused := make(chan error, len(others))
	for _, other := range others {
		p.probes.Go(func() { refused <- p.network.Probe(call, other.ID, ends) })
	}
	for range others {
		// Ignore other errors: a node may not be running yet, or not know yet that this node was added.
		if err := <-refused; fault.KindOf(err) == fault.Conflict && fault.As(err).Code != "not_a_member" {
			return err
		}
	}
	return ctx.Err()
}

// follow applies changes of the member list and polls the other nodes, until ctx ends. It calls saved after it has
// saved a list, polled after each poll, and fail when this node has been removed from the cluster.
func (p *peers) follow(ctx context.Context, saved func(*members), polled func(), fail func(error)) {
	var polls sync.WaitGroup
	defer polls.Wait()
	ends, version := make(map[uint64]func()), uint64(0)
	meta := p.shards.meta().store
	for ctx.Err() == nil {
		changed := meta.DocsChanged()
		// Until this node has caught up with the metadata shard, the list there may be older than the saved one.
		caughtUp := p.shards.meta().caughtUp.Load()
		p.refresh()
		p.version.learn(p.version.stored())
		m := p.members()
		if caughtUp {
			if version = p.save(version); version >= m.version {
				saved(m)
			}
		}
		others := p.members().others
		for replica, other := range others {
			if ends[replica] == nil {
				life, end := context.WithCancel(ctx)
				ends[replica] = end
				polls.Go(func() { p.poll(life, other, polled) })
			}
		}
		for replica, end := range ends {
			if others[replica] == nil {
				end()
				delete(ends, replica)
			}
		}
		if meta.Closed() { // raft closes the state machine of a removed replica
			fail(membership.ErrRemoved(p.config.NodeID, p.identity.ReplicaID))
			changed = nil
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-time.After(pollEvery): // a replica may have been removed from its shard
		}
	}
	for _, end := range ends {
		end()
	}
}

// poll asks a node for its status until ctx ends.
func (p *peers) poll(ctx context.Context, other *remote, polled func()) {
	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	defer p.links.Forget(other.ID)
	reached := false
	for polls := 1; ctx.Err() == nil; polls++ {
		began := time.Now()
		err := p.ask(ctx, other)
		if err != nil {
			p.links.Failed(other.ID, began, p.suspectsLink(other.ID, err))
		}
		if reached = reached || err == nil; !reached && polls == neverReached && ctx.Err() == nil {
			address, _ := p.admission.Address(other.ID)
			p.config.Logger.Warn("a node has not been reached since the start",
				"node", other.ID, "address", address, "error", err)
		}
		polled()
		select {
		case <-ctx.Done():
		case <-tick.C:
		}
	}
}

// ask asks a node for its status.
func (p *peers) ask(ctx context.Context, other *remote) error {
	status, err := p.fetchStatus(ctx, other)
	other.diskHangs.Store(reportsHangingDisk(err))
	if err == nil || errors.Is(err, context.DeadlineExceeded) {
		other.ended.Store(false)
	}
	if err != nil {
		for _, s := range p.shards.all() {
			s.hearOfLeader(other.ReplicaID, 0, 0)
		}
		now := time.Now()
		other.silent.CompareAndSwap(nil, &now)
		if other.status.Swap(nil) != nil {
			p.config.Logger.Warn("a node is no longer reachable", "node", other.ID, "error", err)
		}
		return err
	}
	other.silent.Store(nil)
	p.links.Answered(other.ID, status.Links)
	if status.Memory != nil {
		status.Memory.arrived = time.Now()
	}
	other.memory.Store(status.Memory)
	other.services.Store(&status.Services)
	p.admission.NoteApplied(other.ReplicaID, status.Applied)
	other.replicas.Store(int32(status.Replicas))
	status.own, status.asked = p.shards.applied(), p.config.Clock()
	for _, s := range p.shards.all() {
		leader := status.Follows[s.id]
		if term, leads := status.Leads[s.id]; leads {
			leader = Leader{other.ReplicaID, term}
		}
		s.hearOfLeader(other.ReplicaID, leader.Member, leader.Term)
	}
	if other.status.Swap(status) == nil {
		p.config.Logger.Info("a node is reachable", "node", other.ID)
	}
	return nil
}

// askAll asks all other members for their status. Those that do not answer have none afterwards.
func (p *peers) askAll(ctx context.Context) {
	var asking sync.WaitGroup
	for _, other := range p.members().everyOther {
		asking.Go(func() { _ = p.ask(ctx, other) })
	}
	asking.Wait()
}

// fetchStatus returns the status of a node. It fails if the node's release is too old.
func (p *peers) fetchStatus(ctx context.Context, other *remote) (*Status, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*pollEvery)
	defer cancel()
	status, began := new(Status), time.Now()
	if err := p.network.Call(ctx, other.ID, "Stand", 0, status); err != nil {
		return nil, err
	}
	other.roundTrip.add(time.Since(began))
	if err := p.version.checkStatus(other, status); err != nil {
		return nil, err
	}
	return status, nil
}

// noteEnded records that the process of a node has ended.
func (p *peers) noteEnded(node string) {
	for _, other := range p.members().others {
		if other.ID == node {
			other.ended.Store(true)
		}
	}
}

// leaderStatus returns the last status of a shard's leader. It is nil if there is no leader, or if it is this node.
func (p *peers) leaderStatus(s *shard) *Status {
	return p.status(s.leader.Load().id)
}

// status returns the last status of another member, nil if it is not reachable.
func (p *peers) status(member uint64) *Status {
	if other := p.members().others[member]; other != nil {
		return other.status.Load()
	}
	return nil
}

// hangs reports whether another node seems to hang: it has not answered the last poll, and has sent no raft message
// meanwhile. The poll alone does not tell, because it is often late on a busy machine.
func (p *peers) hangs(replica uint64) bool {
	if status := p.status(replica); status != nil && p.config.Clock().Sub(status.asked) <= hangsAfter {
		return false
	}
	return !p.network.HeardWithin(p.name(replica), hangsAfter)
}

// hasCaughtUp reports whether another node was at most maxLag entries behind this one in a shard at the last poll.
func (p *peers) hasCaughtUp(replica uint64, s *shard) bool {
	status := p.status(replica)
	if status == nil {
		return false
	}
	applied, keeps := status.Applied[s.id]
	wanted, _ := p.members().ReplicaIn(replica, s.id)
	keeps = keeps && status.Numbers[s.id] == wanted // it may still have a replica that was removed
	return keeps && applied+maxLag >= status.own[s.id]
}

// unreachable returns a text with the names of the unreachable members, to be appended to a message; "" if there are
// none.
func (p *peers) unreachable() string {
	var names []string
	for _, other := range p.members().others {
		if other.status.Load() == nil {
			names = append(names, other.ID)
		}
	}
	if len(names) == 0 {
		return ""
	}
	slices.Sort(names)
	return fmt.Sprintf("; not reached: %s", strings.Join(names, ", "))
}

// agreedMs returns the median of the wall clocks of this node and of all reachable nodes. For an even number of clocks,
// it is the earlier of the two middle ones. As long as fewer than half of the clocks are wrong, the result is not ahead
// of the correct ones. ok is false if there are other nodes but none has answered.
func (p *peers) agreedMs(now time.Time) (ms int64, ok bool) {
	all := []int64{now.UnixMilli()}
	m := p.members()
	for _, other := range m.others {
		if status := other.status.Load(); status != nil && status.WallMs != 0 {
			all = append(all, status.WallMs+now.Sub(status.asked).Milliseconds())
		}
	}
	slices.Sort(all)
	return all[(len(all)-1)/2], len(all) > 1 || len(m.others) == 0
}
