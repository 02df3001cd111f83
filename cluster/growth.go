package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/lni/dragonboat/v4"

	"leat/cluster/fsm"
	"leat/cluster/host"
	"leat/cluster/membership"
	"leat/cluster/proposal"
	"leat/cluster/split"
	"leat/cluster/state"
	"leat/internal/bus"
	"leat/internal/fault"
)

// AddShards adds data shards to the running cluster until there is one for each node with the highest priority, so that
// each of them can lead one. It returns the number of data shards. After the call, some partitions of another shard
// move to each new one. Then it gets its share of new topics, partitions and queries.
//
// Errors: Conflict "not_clustered", "membership_changing"; Unavailable "not_ready" if a node has an older version or
// has not been reached; those of a write.
func (a *Admin) AddShards(ctx context.Context) (dataShards int, err error) {
	if err := a.commands.everywhere(ctx, proposal.KindRemovePartitions); err != nil {
		return 0, err
	}
	l, err := a.changeList(ctx, func(l *members) (changed bool, err error) {
		if other := l.Changing(""); other != nil {
			return false, errChanging(other)
		}
		spread := a.place(l)
		return a.peers.grow(&l.List) || spread, nil
	})
	if err != nil {
		return 0, err
	}
	dataShards = a.shards.named + len(l.Shards)
	for len(a.peers.openShards()) < dataShards {
		select {
		case <-time.After(retryEvery):
		case <-ctx.Done():
			return 0, fault.New(fault.Unavailable, "not_ready", "The nodes are still opening the new shards")
		}
	}
	return dataShards, nil
}

// place begins to distribute the data shards if there are more members than a shard needs, and reports whether it did.
// Before that, every member keeps everything.
func (a *Admin) place(l *members) bool {
	if l.Placements != nil || len(l.Members) <= a.peers.replicas() {
		return false
	}
	l.Place(len(a.shards.data()))
	return true
}

// grow adds to the list the data shards that it lacks, and reports whether there were any.
func (p *peers) grow(l *membership.List) bool {
	var nodes []membership.Node
	for _, m := range l.Voting() {
		nodes = append(nodes, membership.Node{Priority: m.Priority})
	}
	lacking := min(withTopPriority(nodes), maxDataShards) - p.shards.named - len(l.Shards)
	for i := range lacking {
		l.AddShard(p.beginnersOf(l, i))
	}
	return lacking > 0
}

// beginnersOf returns the replicas with which the i-th of several new shards begins. They are on the members that keep
// the shard with the i-th most partitions, because some of these move to the new one.
func (p *peers) beginnersOf(l *membership.List, i int) (first []membership.Replica) {
	partitions := make([]int, len(l.Placements))
	for _, shard := range p.shards.places() {
		if at := int(shard - firstDataShard); at < len(partitions) {
			partitions[at]++
		}
	}
	order := make([]int, len(partitions))
	for at := range order {
		order[at] = at
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(partitions[b], partitions[a]) })
	for _, m := range l.Voting() {
		if len(order) > 0 {
			if _, keeps := l.ReplicaOf(m.ReplicaID, order[i%len(order)]); !keeps {
				continue
			}
		}
		first = append(first, membership.Replica{ID: m.ID, ReplicaID: m.ReplicaID})
	}
	return first
}

// usableShards returns the open data shards that accept new topics and queries. An added shard does so once existing
// partitions have moved to it.
func (p *peers) usableShards() []*shard {
	return slices.DeleteFunc(p.openShards(), p.isFilling)
}

// isFilling reports whether existing partitions have to move to an added shard.
func (p *peers) isFilling(s *shard) bool {
	i, added := p.shards.added(s), p.members().Shards
	return i >= 0 && i < len(added) && added[i].Filling
}

// added returns which of the shards that were added to the running cluster s is, from 0 on. Others have a negative
// number.
func (s *shards) added(one *shard) int { return int(one.id) - int(firstDataShard) - s.named }

// openShards returns the data shards that have a leader and that no reachable node still has to open.
func (p *peers) openShards() []*shard {
	m := p.members()
	return slices.DeleteFunc(slices.Clone(p.shards.data()), func(s *shard) bool {
		if p.shards.added(s) < 0 {
			return false
		}
		for _, other := range m.others {
			if status := other.status.Load(); status != nil && m.keeps(other.ReplicaID, s.id) {
				if _, open := status.Applied[s.id]; !open {
					return true
				}
			}
		}
		return s.leader.Load().id == 0
	})
}

// followMembers applies changes of the member list until ctx ends: it opens and removes replicas of data shards.
func (n *Node) followMembers(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	var cleaned bool
	open := func(m *members) {
		err := n.keepShards(ctx, m, &running)
		if err == nil && !cleaned {
			err, cleaned = n.removeLeftovers(), true
		}
		if err != nil && ctx.Err() == nil {
			n.life.fail(err)
		}
	}
	polled := func() {
		for _, s := range n.shards.all() {
			s.clock.CatchUp()
		}
		n.comparison.check()
	}
	n.peers.follow(ctx, open, polled, n.life.fail)
}

// keepShards opens the replicas that this node is to keep according to the list, and removes the data of those that
// were removed from their shards. It starts tasks in running, which end with ctx.
func (n *Node) keepShards(ctx context.Context, m *members, running *sync.WaitGroup) error {
	for len(n.shards.data()) < n.shards.named+len(m.Shards) {
		n.shards.add(n.absentShard(bus.MetaShard + uint64(len(n.shards.all()))))
	}
	for i, s := range n.shards.data() {
		replica, keeps := m.ReplicaOf(s.self, i)
		switch {
		case s.isHere() && replica != s.replica:
			if s.leads() {
				continue // another node has to lead first
			}
			s.contents.SetLacking(true)
			// Raft closes the state machine of a removed replica, unless it has not learnt of its removal. The list
			// gives a member a new replica only after the old one has been removed.
			if !keeps && !s.store.Closed() && !n.peers.hasSettled(s.id, m.version) {
				continue
			}
			n.shards.put(n.absentShard(s.id))
			if err := n.removeReplica(ctx, s); err != nil && ctx.Err() == nil {
				n.config.Logger.Warn("what is left of a shard is removed at the next start", "shard", s.id, "error", err)
			}
		case keeps && !s.isHere():
			s, err := n.openShard(&m.List, s.id)
			if err != nil {
				return err
			}
			s.use(n.host)
			n.shards.put(s)
			for _, task := range append(n.tasksOf(s), func(ctx context.Context) { _ = n.awaitLeader(ctx, s) }) {
				running.Go(func() { task(ctx) })
			}
			if err := n.startShard(s, m.Shards); err != nil {
				return err
			}
			n.config.Logger.Info("this node keeps another shard", "shard", s.id)
		}
	}
	return nil
}

// removeReplica removes the data of a replica that raft has removed from its shard.
func (n *Node) removeReplica(ctx context.Context, s *shard) error {
	ctx, cancel := context.WithTimeout(ctx, reconfigureTimeout)
	defer cancel()
	if err := n.host.StopReplica(s.id, s.replica); err != nil && !errors.Is(err, dragonboat.ErrShardNotFound) {
		return fmt.Errorf("stop the replica of shard %d: %w", s.id, host.RequestError(err))
	}
	if err := n.host.SyncRemoveData(ctx, s.id, s.replica); err != nil {
		return fmt.Errorf("remove the raft log of shard %d: %w", s.id, host.RequestError(err))
	}
	if err := s.machine.Remove(); err != nil {
		return err
	}
	n.config.Logger.Info("this node has given up a shard", "shard", s.id)
	return nil
}

const (
	// fillEvery is the interval at which the node looks for partitions to move.
	fillEvery = 500 * time.Millisecond
	// fillWarning is the minimum time between two warnings that partitions could not be moved.
	fillWarning = time.Minute
)

// fillShards moves existing partitions to the added shards whose leader is this node, until ctx ends.
func (n *Node) fillShards(ctx context.Context) {
	var warned time.Time
	for range every(ctx, fillEvery) {
		admin := n.Forwarding.Admin
		if !n.life.isReady() {
			continue
		}
		to := admin.filling()
		if to == nil {
			if err := admin.removeMoved(ctx); err != nil && ctx.Err() == nil && time.Since(warned) > fillWarning {
				warned = time.Now()
				n.config.Logger.Warn("moved partitions have not been removed from their old shard yet", "error", err)
			}
			continue
		}
		if !to.leads() {
			continue
		}
		leading, stop := admin.router.whileLeads(ctx, to, to.self) // after that, another node continues
		err := admin.fill(leading, to)
		if err != nil && leading.Err() == nil && time.Since(warned) > fillWarning {
			warned = time.Now()
			n.config.Logger.Warn("partitions have not moved to another shard yet", "error", err)
		}
		stop()
	}
}

// filling returns the first shard that isFilling, nil if there is none.
func (a *Admin) filling() *shard {
	i := slices.IndexFunc(a.peers.members().Shards, func(s membership.Shard) bool { return s.Filling })
	if i < 0 {
		return nil
	}
	return a.shards.of(firstDataShard + uint64(a.shards.named+i))
}

// fill moves partitions to a shard that isFilling and whose leader is this node.
func (a *Admin) fill(ctx context.Context, to *shard) error {
	if !slices.Contains(a.peers.openShards(), to) {
		return nil // a node still has to open it
	}
	i := a.shards.added(to)
	for _, id := range []uint64{bus.MetaShard, to.id} {
		if err := a.shards.confirm(ctx, id); err != nil {
			return err
		}
	}
	if err := a.moveTo(ctx, to); err != nil {
		return err
	}
	_, err := a.changeList(ctx, func(l *members) (changed bool, err error) {
		changed = l.Shards[i].Filling
		l.Shards[i].Filling = false
		return changed, nil
	})
	return err
}

// moveTo moves partitions to a new shard, or continues what another node has begun.
func (a *Admin) moveTo(ctx context.Context, to *shard) error {
	places := a.shards.places()
	from, coming, begun := uint64(0), []state.PartitionID(nil), false
	for _, id := range to.store.Partitions() {
		if at, known := places[id]; known && at != to.id {
			from, coming = at, append(coming, id)
		}
		begun = true
	}
	if !begun {
		from, coming = split.Plan(a.loads(places, to), len(a.shards.data()))
	}
	if len(coming) == 0 {
		return nil
	}
	in := func(s *shard) split.Shard { return splitShard{s, a.commands.follow} }
	s := split.Split{
		Topics: in(a.shards.meta()), From: in(a.shards.of(from)), To: in(to), Prefixes: bus.PartitionDocs(),
	}
	isImporting := func(id state.PartitionID) bool { return to.store.MoveState(id) == state.Importing }
	if begun && !slices.ContainsFunc(coming, isImporting) {
		return s.Reassign(ctx, coming)
	}
	return s.Run(ctx, coming)
}

// places returns the shard of each partition in the topic table, except those of internal topics, which stay with their
// query.
func (s *shards) places() map[state.PartitionID]uint64 {
	places := make(map[state.PartitionID]uint64)
	for _, t := range s.meta().store.Topics() {
		for partition, shard := range t.Shards {
			if !t.Internal {
				places[state.PartitionID{Topic: t.ID, Partition: int32(partition)}] = shard
			}
		}
	}
	return places
}

// arriving describes the partitions that are moving to a shard.
func (a *Admin) arriving(s *shard) (all bus.Arriving) {
	if !a.peers.isFilling(s) {
		return all
	}
	places := a.shards.places()
	for _, id := range s.store.Partitions() {
		at, known := places[id]
		if !known || at == s.id {
			continue
		}
		from, _ := a.shards.store(at).Partition(id)
		to, _ := s.store.Partition(id)
		if from != nil && to != nil {
			all.Partitions++
			all.Bytes += from.SizeBytes()
			all.CopiedBytes += to.SizeBytes()
		}
	}
	return all
}

// loads returns the sizes of the partitions that can move to a shard. They are in shards that all of its members keep,
// too, because its leader copies them.
func (a *Admin) loads(places map[state.PartitionID]uint64, to *shard) (all []split.Load) {
	m := a.peers.members()
	apart := make(map[uint64]bool)
	for _, s := range a.shards.data() {
		apart[s.id] = slices.ContainsFunc(m.Members, func(other membership.Member) bool {
			return m.keeps(other.ReplicaID, to.id) && !m.keeps(other.ReplicaID, s.id)
		})
	}
	for id, shard := range places {
		if apart[shard] {
			continue
		}
		if p, err := a.shards.store(shard).Partition(id); err == nil && p != nil {
			all = append(all, split.Load{ID: id, Shard: shard, Bytes: p.SizeBytes()})
		}
	}
	return all
}

// removeMoved removes moved partitions from their old shards, once all nodes know the new ones.
func (a *Admin) removeMoved(ctx context.Context) error {
	for _, s := range a.shards.here() {
		if !s.leads() || !s.store.HasFenced() {
			continue
		}
		if err := a.shards.confirm(ctx, bus.MetaShard); err != nil {
			return err
		}
		places := a.shards.places()
		moved := slices.DeleteFunc(s.store.Partitions(), func(id state.PartitionID) bool {
			at, known := places[id]
			return s.store.MoveState(id) != state.Fenced || !known || at == s.id
		})
		if len(moved) == 0 {
			continue
		}
		meta := a.shards.meta()
		// A node that is not reachable now has to catch up in all shards before it serves clients again.
		if err := a.router.awaitEverywhere(ctx, meta, meta.store.Applied()); err != nil && a.peers.unreachable() == "" {
			return err
		}
		_, err := a.commands.follow.call(ctx, s, 64+20*len(moved), func(dst []byte) []byte {
			return proposal.EncodeRemovePartitions(dst, moved)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// splitShard implements split.Shard.
type splitShard struct {
	*shard
	router *router
}

func (s splitShard) Store() *fsm.Store { return s.store }

func (s splitShard) Cut() (*fsm.Snapshot, error) { return s.machine.Cut() }

func (s splitShard) Call(
	ctx context.Context, size int, grows bool, encode func([]byte) []byte,
) (proposal.Code, error) {
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	r, err := s.router.do(ctx, s.shard, command{size: size, encode: encode, grows: grows})
	return r.Code, err
}

func (s splitShard) Settle(ctx context.Context) {
	// A node that needs longer does not see the latest records for a while.
	_ = s.router.awaitEverywhere(ctx, s.shard, s.store.Applied())
}
