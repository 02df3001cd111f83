// Package members tracks the other nodes of the cluster. It watches the member list, and polls each member for its
// status, reachability and latency. Package membership stores the list, and package peer manages the connections.
package members

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/rpc"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"leat/cluster/fsm"
	"leat/cluster/internal/raftfault"
	"leat/cluster/logtime"
	"leat/cluster/membership"
	"leat/cluster/peer"
	"leat/internal/fault"
	"leat/internal/feature"
	"leat/internal/links"
	"leat/log/bus"
)

const (
	// PollEvery is the interval at which a node polls the status of the others.
	PollEvery = 500 * time.Millisecond
	// hungAfter is the timeout after which a node counts as hung if it has sent neither a status nor a raft message. It is
	// shorter than an election timeout.
	hungAfter = PollEvery + 150*time.Millisecond
	// unreachedWarningPolls is the number of failed polls before Peers warns about a node that has never answered. This
	// grace period gives the node time to start.
	unreachedWarningPolls = 5
	// maxLag is the largest replication lag, in raft entries, at which a node may become the leader or a voter. It is
	// small because a shard accepts no writes until its new leader has caught up.
	maxLag = 100
)

// Config has the settings of Peers. cluster.Config describes them.
type Config struct {
	Settings    *membership.Settings
	URL         string
	Listener    net.Listener
	Dialer      peer.Dialer
	Credentials *peer.Credentials
	Replicas    int
	Clock       *logtime.NodeClock
	Logger      *slog.Logger
}

// LocalShards is what Peers needs from the shards of this node.
type LocalShards interface {
	// MetaStore returns this node's replica of the metadata shard.
	MetaStore() *fsm.Store
	// MetaCaughtUp reports whether the local replica of the metadata shard has caught up with its leader since the node
	// started.
	MetaCaughtUp() bool
	// Applied returns the applied raft index of each local replica, by shard.
	Applied() map[uint64]uint64
	// HearOfLeaders passes on a member's status after each poll, so that this node learns who leads each shard. The
	// status is nil if the poll failed.
	HearOfLeaders(member uint64, status *Status)
}

// Versions is what Peers needs from the tracker of the cluster version.
type Versions interface {
	// NoteStatus is called with each status of a member.
	NoteStatus(other *Remote, status *Status)
	// Refresh reads the cluster version from the local replica of the metadata shard.
	Refresh()
}

// Peers tracks the other nodes of the cluster and their last status, and holds the connections to them. It is safe for
// concurrent use after Connect.
type Peers struct {
	Identity  *membership.Identity  // this node's identity
	Admission *membership.Admission // decides which nodes may connect; nil without a cluster
	Ledger    *membership.Ledger    // the progress that the members have reported; nil without a cluster
	Network   *peer.Network         // the connections to the other nodes; nil without a cluster
	Links     links.Monitor

	config   Config
	shards   LocalShards
	versions Versions
	current  atomic.Pointer[View]
	useMu    sync.Mutex // serializes updates of the field current
	// probes tracks the goroutines that Probe and CollectHellos start. They end when the network is closed.
	probes sync.WaitGroup
}

// New returns Peers that are not connected yet. identity has to be loaded before Connect is called.
func New(config Config, identity *membership.Identity) *Peers {
	return &Peers{config: config, Identity: identity}
}

// IsLone reports whether the node runs without a cluster. It is only valid after Connect.
func (p *Peers) IsLone() bool { return p.Network == nil }

// NodeName returns the name of this node.
func (p *Peers) NodeName() string { return p.config.Settings.NodeID }

// Connect creates the network to the other nodes, unless this node has no cluster. handler serves their remote
// procedure calls. supported is the highest cluster version that this node supports. fail is called if the other nodes
// refuse this node permanently.
func (p *Peers) Connect(
	shards LocalShards, versions Versions, supported feature.Version, handler any, fail func(error),
) (err error) {
	p.shards, p.versions = shards, versions
	c := &p.config
	if !c.Settings.Clustered() {
		p.current.Store(&View{})
		return nil
	}
	p.Links.Self, p.Links.Logger = p.NodeName(), c.Logger
	if p.Admission, err = membership.NewAdmission(c.Settings, p.Identity.Founders, c.Logger, fail); err != nil {
		return err
	}
	if p.Ledger, err = membership.OpenLedger(c.Settings); err != nil {
		c.Logger.Warn("the saved progress of the members is unreadable, and will be replaced: check the disk", "error", err)
	}
	p.Use(p.Identity.Members(c.Settings.Nodes), 0)
	hello := peer.Hello{
		Cluster: p.Identity.Cluster, Node: p.NodeName(), URL: c.URL,
		Replica: p.Identity.ReplicaID, Incarnation: p.Identity.Incarnation, Supports: supported,
	}
	p.Network, err = peer.New(hello, bus.MetaShard+membership.MaxDataShards, p.Admission, c.Listener, c.Dialer,
		handler, c.Credentials, c.Logger)
	return err
}

// Close closes the network. Only call it if raft has not started: after that, raft owns the network.
func (p *Peers) Close() error {
	defer p.probes.Wait()
	if !p.IsLone() {
		return p.Network.Close()
	}
	if l := p.config.Listener; l != nil {
		if err := l.Close(); !errors.Is(err, net.ErrClosed) {
			return err
		}
	}
	return nil
}

// Probe asks the other nodes whether they would accept this node as a member. lastIndexes holds this node's last
// durable raft index for each shard, and may be nil. If a node refuses permanently, Probe returns that node's reason.
// Probe also fails if ctx has ended, because it may then have missed a refusal.
func (p *Peers) Probe(ctx context.Context, timeout time.Duration, lastIndexes map[uint64]uint64) error {
	call, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	others := p.Members().Others
	refused := make(chan error, len(others))
	for _, other := range others {
		p.probes.Go(func() { refused <- p.Network.Probe(call, other.ID, lastIndexes) })
	}
	for range others {
		// Ignore other errors: a node may not be running yet, or not know yet that this node was added.
		if err := <-refused; fault.KindOf(err) == fault.Conflict && fault.As(err).Code != "not_a_member" {
			return err
		}
	}
	return ctx.Err()
}

// Follow applies changes of the member list and polls the other nodes, until ctx ends. It calls onSaved once the
// current list has been written to this node's identity file. It calls onPoll after each poll. It calls fail if this
// node has been removed from the cluster.
func (p *Peers) Follow(ctx context.Context, onSaved func(*View), onPoll func(), fail func(error)) {
	var polls sync.WaitGroup
	defer polls.Wait()
	ends, version := make(map[uint64]func()), uint64(0)
	meta := p.shards.MetaStore()
	for ctx.Err() == nil {
		changed := meta.DocsChanged()
		// Do not save the member list until this node has caught up with the metadata shard: before that, the shard's
		// list may be older than the one in the identity file.
		caughtUp := p.shards.MetaCaughtUp()
		p.Refresh()
		p.versions.Refresh()
		m := p.Members()
		if caughtUp {
			if version = p.save(version); version >= m.Version {
				onSaved(m)
			}
		}
		others := p.Members().Others
		for replica, other := range others {
			if ends[replica] == nil {
				life, end := context.WithCancel(ctx)
				ends[replica] = end
				polls.Go(func() { p.pollLoop(life, other, onPoll) })
			}
		}
		for replica, end := range ends {
			if others[replica] == nil {
				end()
				delete(ends, replica)
			}
		}
		if meta.Closed() { // raft closes the state machine of a removed replica
			fail(membership.ErrRemoved(p.NodeName(), p.Identity.ReplicaID))
			changed = nil
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-time.After(PollEvery): // recheck periodically, in case raft has removed a replica
		}
	}
	for _, end := range ends {
		end()
	}
}

// pollLoop asks a node for its status until ctx ends.
func (p *Peers) pollLoop(ctx context.Context, other *Remote, onPoll func()) {
	tick := time.NewTicker(PollEvery)
	defer tick.Stop()
	defer p.Links.Forget(other.ID)
	reached := false
	for polls := 1; ctx.Err() == nil; polls++ {
		began := time.Now()
		err := p.Poll(ctx, other)
		if err != nil {
			p.Links.Failed(other.ID, began, p.suspectsLink(other.ID, err))
		}
		if reached = reached || err == nil; !reached && polls == unreachedWarningPolls && ctx.Err() == nil {
			address, _ := p.Admission.Address(other.ID)
			p.config.Logger.Warn("a node has not been reached since the start",
				"node", other.ID, "address", address, "error", err)
		}
		onPoll()
		select {
		case <-ctx.Done():
		case <-tick.C:
		}
	}
}

// Poll asks a node for its status, and records the result. After an error the node counts as unreachable.
func (p *Peers) Poll(ctx context.Context, other *Remote) error {
	asked := p.config.Clock.Uptime()
	status, err := p.fetchStatus(ctx, other)
	other.diskHangs.Store(reportsHangingDisk(err))
	if err == nil || errors.Is(err, context.DeadlineExceeded) {
		other.exited.Store(false)
	}
	if err != nil {
		p.shards.HearOfLeaders(other.ReplicaID, nil)
		now := time.Now()
		other.silentSince.CompareAndSwap(nil, &now)
		if other.status.Swap(nil) != nil {
			p.config.Logger.Warn("a node is no longer reachable", "node", other.ID, "error", err)
		}
		return err
	}
	other.silentSince.Store(nil)
	p.Links.Answered(other.ID, status.Links)
	if status.Memory != nil {
		status.Memory.arrived = time.Now()
	}
	other.memory.Store(status.Memory)
	other.services.Store(&status.Services)
	p.Admission.NoteApplied(other.ReplicaID, status.Applied)
	for shard, progress := range status.Progress {
		p.Ledger.Note(other.ReplicaID, shard, progress)
	}
	other.replicas.Store(int32(status.Replicas))
	status.localApplied, status.asked, status.arrived = p.shards.Applied(), asked, p.config.Clock.Uptime()
	p.shards.HearOfLeaders(other.ReplicaID, status)
	if other.status.Swap(status) == nil {
		p.config.Logger.Info("a node is reachable", "node", other.ID)
	}
	return nil
}

// PollAll polls all other members in parallel, and waits for the results.
func (p *Peers) PollAll(ctx context.Context) {
	var asking sync.WaitGroup
	for _, other := range p.Members().OtherList {
		asking.Go(func() { _ = p.Poll(ctx, other) })
	}
	asking.Wait()
}

// fetchStatus requests the status of a node without recording it.
func (p *Peers) fetchStatus(ctx context.Context, other *Remote) (*Status, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*PollEvery)
	defer cancel()
	status, began := new(Status), time.Now()
	if err := p.Network.Call(ctx, other.ID, "Stand", 0, status); err != nil {
		return nil, err
	}
	other.roundTrip.add(time.Since(began))
	p.versions.NoteStatus(other, status)
	return status, nil
}

// NoteExited records that the process of a node has exited.
func (p *Peers) NoteExited(node string) {
	for _, other := range p.Members().Others {
		if other.ID == node {
			other.exited.Store(true)
		}
	}
}

// Status returns the last status of another member, nil if it is not reachable.
func (p *Peers) Status(member uint64) *Status {
	if other := p.Members().Others[member]; other != nil {
		return other.Status()
	}
	return nil
}

// IsHung reports whether another node seems to hang: it has neither answered a poll nor sent a raft message recently. A
// missing answer alone is not enough, because polls are often late on a busy machine.
func (p *Peers) IsHung(replica uint64) bool {
	if status := p.Status(replica); status != nil && p.config.Clock.Uptime()-status.arrived <= hungAfter {
		return false
	}
	return !p.Network.HeardWithin(p.Name(replica), hungAfter)
}

// UnreachableSuffix returns text to append to an error message, such as "; not reached: b, c". The text names the
// unreachable members, and is "" if there are none.
func (p *Peers) UnreachableSuffix() string {
	var names []string
	for _, other := range p.Members().Others {
		if other.Status() == nil {
			names = append(names, other.ID)
		}
	}
	if len(names) == 0 {
		return ""
	}
	slices.Sort(names)
	return fmt.Sprintf("; not reached: %s", strings.Join(names, ", "))
}

// SurveyClocks returns the clocks of the other members, without the fields that describe shards. It omits an
// unreachable member that is joining or leaving, because the cluster has a majority without it.
func (p *Peers) SurveyClocks() (survey logtime.Survey) {
	view := p.Members()
	for i := range view.Members {
		other := view.Others[view.Members[i].ReplicaID]
		if other == nil {
			continue
		}
		s := other.Status()
		if s != nil || view.Members[i].State == membership.Voting {
			survey.Others++
		}
		if s != nil && s.WallMs != 0 {
			report := logtime.Report{WallMs: s.WallMs + s.ClockAheadMs, NodeMs: s.WallMs, IsSet: s.ClockIsSet}
			survey.Samples = append(survey.Samples, logtime.Sample{Report: report, Asked: s.asked, Arrived: s.arrived})
		}
	}
	return survey
}

// TimeMsAt estimates the current time of a member, in Unix ms, from its last status. The estimate is a lower bound. It
// is 0 if the member is not reachable.
func (p *Peers) TimeMsAt(member uint64) int64 {
	status := p.Status(member)
	if status == nil {
		return 0
	}
	return status.WallMs + (p.config.Clock.Uptime() - status.arrived).Milliseconds()
}

// PollNow polls a node without waiting for the next interval. Concurrent callers share one request.
func (p *Peers) PollNow(ctx context.Context, other *Remote) {
	_, _, _ = other.polling.Do("", func() (any, error) { return nil, p.Poll(context.WithoutCancel(ctx), other) })
}

// ErrDiskHangs is a node's reply to a poll while its disk hangs. The others treat a failed poll as a sign
// that the polled node is unreachable, so they neither make it a leader nor wait for it. The text of the error is part
// of the protocol.
var ErrDiskHangs = errors.New("its disk does not respond")

// reportsHangingDisk reports whether a poll was answered with ErrDiskHangs.
func reportsHangingDisk(err error) bool { return errors.Is(err, rpc.ServerError(ErrDiskHangs.Error())) }

// suspectsLink reports whether a poll may have failed because the network link to the node is broken.
func (p *Peers) suspectsLink(node string, err error) bool {
	if errors.As(err, new(rpc.ServerError)) || fault.CodeOf(err) == "not_a_member" { // the node has answered
		return false
	}
	// Rule out congestion: on a congested link polls are late, but connections stay open and raft messages arrive.
	return errors.Is(err, peer.ErrNotSent) || !p.Network.HeardWithin(node, hungAfter)
}

// CollectHellos connects to the other members, and returns their handshake messages by replica ID. It omits members
// that do not answer within timeout.
func (p *Peers) CollectHellos(ctx context.Context, timeout time.Duration) map[uint64]peer.Hello {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	others := p.Members().Others
	answers := make(chan *peer.Hello, len(others))
	for _, other := range others {
		p.probes.Go(func() {
			hello, _ := p.Network.Identify(ctx, other.ID) // ignore the error: if the node refuses, Probe reports that later
			answers <- hello
		})
	}
	hellos := make(map[uint64]peer.Hello)
	for range others {
		select {
		case <-ctx.Done():
			return hellos
		case hello := <-answers:
			if hello != nil {
				hellos[hello.Replica] = *hello
			}
		}
	}
	return hellos
}

// ErrNoLeader returns the error for a call that needs the leader of a shard that has none.
func (p *Peers) ErrNoLeader(shard uint64) error {
	return raftfault.NoQuorum(fmt.Errorf("shard %d has no leader%s", shard, p.UnreachableSuffix()))
}
