package cluster

import (
	"context"
	"slices"
	"time"

	"leat/cluster/membership"
	"leat/cluster/proposal"
	"leat/cluster/reads"
	"leat/cluster/split"
	"leat/internal/bus"
	"leat/internal/fault"
)

const (
	// fillEvery is the interval at which the node looks for something to move.
	fillEvery = 500 * time.Millisecond
	// fillWarning is the minimum time between two warnings that something could not be moved.
	fillWarning = time.Minute
)

// Filler moves a share of the partitions, namespaces and queries to each shard that is added.
type Filler struct {
	admin    *Admin // forwards to the leaders
	direct   *router
	life     *lifecycle
	config   *Config
	queries  split.Queries
	progress split.Progress
}

// MoveQueries sets the queries, which do not move otherwise. Call it before Node.Run.
func (f *Filler) MoveQueries(queries split.Queries) { f.queries = queries }

// run fills the added shards whose leader is this node, and removes from the others what has left them, until ctx ends.
func (f *Filler) run(ctx context.Context) {
	var warned time.Time
	warn := func(ctx context.Context, message string, err error) {
		// After a change of leaders, the next one continues.
		if err != nil && ctx.Err() == nil && fault.KindOf(err) != fault.NotLeader && time.Since(warned) > fillWarning {
			warned = time.Now()
			f.config.Logger.Warn(message, "error", err)
		}
	}
	for range every(ctx, fillEvery) {
		if !f.life.isReady() {
			continue
		}
		warn(ctx, "what has moved has not been removed from its old shard yet", f.removeMoved(ctx))
		if to := f.filling(); to != nil && to.isHere() && to.leads() {
			leading, stop := f.direct.whileLeads(ctx, to, to.self) // after that, another node continues
			warn(leading, "a new shard has not got its share yet", f.fill(leading, to))
			stop()
		}
	}
}

// filling returns the first shard that isFilling, nil if there is none.
func (f *Filler) filling() *shard {
	a := f.admin
	i := slices.IndexFunc(a.peers.members().Shards, func(s membership.Shard) bool { return s.Filling })
	if i < 0 {
		return nil
	}
	return a.shards.of(firstDataShard + uint64(a.shards.named+i))
}

// fill fills a shard that isFilling and whose leader is this node.
func (f *Filler) fill(ctx context.Context, to *shard) error {
	a := f.admin
	if !slices.Contains(a.peers.openShards(), to) {
		return nil // a node still has to open it
	}
	for _, id := range []uint64{bus.MetaShard, to.id} {
		if err := a.shards.confirm(ctx, id); err != nil {
			return err
		}
	}
	if a.peers.refresh(); !a.peers.isFilling(to) {
		return nil // the last leader has completed it
	}
	if err := f.cluster(to.id).Fill(ctx, to.id, len(a.shards.data()), &f.progress); err != nil {
		return err
	}
	i := a.shards.added(to)
	_, err := a.changeList(ctx, func(l *members) (changed bool, err error) {
		changed = l.Shards[i].Filling
		l.Shards[i].Filling = false
		return changed, nil
	})
	return err
}

// removeMoved removes what has moved from the shards whose leader is this node.
func (f *Filler) removeMoved(ctx context.Context) error {
	a := f.admin
	known := func() error {
		// A node that is not reachable now has to catch up in all shards before it serves clients again.
		meta := a.shards.meta()
		if err := a.router.awaitEverywhere(ctx, meta, meta.store.Applied()); err != nil && a.peers.unreachable() == "" {
			return err
		}
		select {
		case <-time.After(fillEvery): // for the requests that have just looked up the shard
		case <-ctx.Done():
		}
		return ctx.Err()
	}
	for _, s := range a.shards.data() {
		if s.isHere() && s.leads() {
			if err := f.cluster(s.id).RemoveMoved(ctx, s.id, known); err != nil {
				return err
			}
		}
	}
	return nil
}

// cluster returns the cluster for the leader of a shard.
func (f *Filler) cluster(led uint64) *split.Cluster {
	return &split.Cluster{Shards: splitShards{f.admin, f.direct, led}, Queries: f.queries, Named: f.admin.shards.named}
}

// splitShards implements split.Shards. Commands for the shard led fail once another node leads it, because that one
// continues.
type splitShards struct {
	admin  *Admin
	direct *router
	led    uint64
}

func (s splitShards) Contents(shard uint64) *reads.Reader { return s.admin.shards.of(shard).contents }

func (s splitShards) Call(
	ctx context.Context, shard uint64, size int, grows bool, encode func([]byte) []byte,
) (proposal.Code, error) {
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	router := s.admin.router
	if shard == s.led {
		router = s.direct
	}
	r, err := router.do(ctx, s.admin.shards.of(shard), command{size: size, encode: encode, grows: grows})
	return r.Code, err
}

func (s splitShards) Transact(ctx context.Context, t bus.Txn) (bus.TxnResult, error) {
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	return s.admin.documents.Transact(ctx, t)
}

func (s splitShards) Settle(ctx context.Context, shard uint64) {
	in, now := s.admin.shards.of(shard), s.admin.peers.members()
	others := slices.DeleteFunc(slices.Clone(now.Members), func(m membership.Member) bool {
		return m.ReplicaID == in.self || !now.keeps(m.ReplicaID, shard) || !s.admin.peers.reaches(now, m.ReplicaID)
	})
	s.admin.router.awaitAtAll(ctx, others, Place{Shard: shard, Index: in.store.Applied()})
}

// arriving describes what is moving to a shard, as its leader has reported it.
func (a *Admin) arriving(s *shard) bus.Arriving {
	m, leader := a.peers.members(), s.leader.Load().id
	if a.filler.filling() != s {
		return bus.Arriving{}
	}
	if other := m.others[leader]; other != nil {
		if status := other.status.Load(); status != nil {
			return status.Arriving
		}
	}
	return a.filler.progress.Left()
}
