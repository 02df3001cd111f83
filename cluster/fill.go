package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"leat/cluster/membership"
	"leat/cluster/proposal"
	"leat/cluster/reads"
	"leat/cluster/split"
	"leat/log/bus"
)

// fillEvery is the interval at which the node looks for something to move.
const fillEvery = 500 * time.Millisecond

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
	peers := f.admin.peers
	for range every(ctx, fillEvery) {
		if !f.life.isReady() {
			continue
		}
		peers.obstacles.report(taskCleanUp, 0, f.removeMoved(ctx))
		var err error
		if to := peers.firstFilling(); to != nil && to.leads() {
			leading, stop := f.direct.whileLeads(ctx, to, to.self) // after that, another node continues
			if err = f.fill(leading, to); err != nil {
				err = fmt.Errorf("shard %d: %w", to.id, err)
			}
			stop()
		} else if to != nil && to.isDown() && peers.shards.leads(bus.MetaShard) {
			err = peers.errNoLeader(to.id)
		}
		peers.obstacles.report(taskFill, 0, err)
	}
}

// firstFilling returns the first shard that isFilling, nil if there is none. Later ones wait for it.
func (p *peers) firstFilling() *shard {
	i := slices.IndexFunc(p.members().Shards, func(s membership.Shard) bool { return s.Filling })
	if i < 0 {
		return nil
	}
	return p.shards.of(firstDataShard + uint64(p.shards.named+i))
}

// fill fills a shard that isFilling and whose leader is this node.
func (f *Filler) fill(ctx context.Context, to *shard) error {
	a := f.admin
	if !slices.Contains(a.peers.openShards(), to) {
		return errors.New("a node that is to keep the shard has not opened it")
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
		if errors.Is(err, split.ErrMoreToMove) {
			return nil // the next round continues, after the old shards have freed space
		}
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
		waiting, cancel := context.WithTimeout(ctx, reconfigureTimeout)
		defer cancel()
		if missing := a.router.awaitReachable(waiting, a.shards.meta()); len(missing) > 0 {
			return fmt.Errorf("nodes %v do not know of the move yet", missing)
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
	to := s.admin.shards.of(shard)
	if to.isDown() {
		return 0, s.admin.peers.errNoLeader(shard)
	}
	r, err := router.do(ctx, to, command{size: size, encode: encode, grows: grows})
	if err == nil && grows {
		s.admin.peers.obstacles.report(taskFill, 0, nil) // the copy proceeds, and may take long
	}
	return r.Code, err
}

func (s splitShards) Transact(ctx context.Context, t bus.Txn) (bus.TxnResult, error) {
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	return s.admin.documents.transact(ctx, t, false) // clients wait for the end of a move, so a full disk must not stop it
}

func (s splitShards) Settle(ctx context.Context, shard uint64) {
	s.admin.router.awaitReachable(ctx, s.admin.shards.of(shard))
}

func (s splitShards) IsDown(shard uint64) bool { return s.admin.shards.of(shard).isDown() }

func (s splitShards) Spare(shard uint64) (int64, error) { return s.admin.peers.spare(shard) }

// arriving describes what is moving to a shard, as its leader has reported it.
func (a *Admin) arriving(s *shard) bus.Arriving {
	if first := a.peers.firstFilling(); first == nil || first.id != s.id {
		return bus.Arriving{}
	}
	if status := a.peers.leaderStatus(s); status != nil {
		return status.Arriving
	}
	return a.filler.progress.Left()
}
