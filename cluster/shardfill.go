package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"leat/cluster/control"
	"leat/cluster/proposal"
	"leat/cluster/reads"
	"leat/cluster/routing"
	"leat/cluster/shards"
	"leat/cluster/split"
	"leat/internal/tick"
	"leat/log/bus"
)

// lookupGrace is how long moved data stays in its old shard after all nodes know of the move. The delay lets requests
// finish that looked up the old shard just before.
const lookupGrace = 500 * time.Millisecond

// Filler moves a share of the partitions, namespaces and queries to each shard that is added. It implements
// control.Mover.
type Filler struct {
	admin    *Admin // forwards to the leaders
	direct   *routing.Router
	copyRate int64 // Config.CopyRate
	queries  split.Queries
	progress split.Progress
}

// MoveQueries sets the interface through which the Filler moves queries to new shards. Without it, no query moves. Call
// it before Node.Run.
func (f *Filler) MoveQueries(queries split.Queries) { f.queries = queries }

// Fill implements control.Mover.
func (f *Filler) Fill(ctx context.Context, shard uint64, done func(context.Context) error) error {
	a := f.admin
	to := a.shards.Get(shard)
	ctx, stop := f.direct.WhileLeader(ctx, to, to.Self) // a new leader continues the work
	defer stop()
	for _, id := range []uint64{bus.MetaShard, shard} {
		if err := a.shards.Confirm(ctx, id); err != nil {
			return err
		}
	}
	a.peers.Refresh()
	if !a.shards.IsFilling(to) {
		return nil // the previous leader has finished filling the shard
	}
	if err := f.cluster(shard).Fill(ctx, shard, len(a.shards.Data()), &f.progress); err != nil {
		if errors.Is(err, split.ErrMoreToMove) {
			return nil // the next call continues, after the old shards have freed space
		}
		return err
	}
	return done(ctx)
}

// RemoveMoved implements control.Mover.
func (f *Filler) RemoveMoved(ctx context.Context, shard uint64) error {
	return f.cluster(shard).RemoveMoved(ctx, shard, func() error {
		// A node that is not reachable now has to catch up in all shards before it serves clients again.
		waiting, cancel := context.WithTimeout(ctx, control.ChangeTimeout)
		defer cancel()
		if missing := f.admin.router.AwaitReachable(waiting, f.admin.shards.Meta()); len(missing) > 0 {
			return fmt.Errorf("nodes %v do not know of the move yet", missing)
		}
		return tick.Sleep(ctx, lookupGrace)
	})
}

// cluster returns the view of the cluster that package split needs to move data. led is the ID of the shard being
// filled or cleaned up, which this node leads.
func (f *Filler) cluster(led uint64) *split.Cluster {
	return &split.Cluster{
		Shards: splitShards{f.admin, f.direct, led}, Queries: f.queries, Named: f.admin.shards.InitialCount,
		CopyRate: f.copyRate,
	}
}

// splitShards implements split.Shards. The field led is the ID of a shard that this node leads. Commands for that shard
// are not forwarded, so they fail once another node leads it. The new leader then continues the move.
type splitShards struct {
	admin  *Admin
	direct *routing.Router
	led    uint64
}

func (s splitShards) Contents(shard uint64) *reads.Reader { return s.admin.shards.Get(shard).Reader }

func (s splitShards) Call(
	ctx context.Context, shard uint64, size int, grows bool, encode func([]byte) []byte,
) (proposal.Code, error) {
	ctx, cancel := context.WithTimeout(ctx, shards.ProposeTimeout)
	defer cancel()
	router := s.admin.router
	if shard == s.led {
		router = s.direct
	}
	to := s.admin.shards.Get(shard)
	if to.IsDown() {
		return 0, s.admin.peers.ErrNoLeader(shard)
	}
	r, err := router.Do(ctx, to, routing.Command{Size: size, Encode: encode, Grows: grows})
	if err == nil && grows {
		s.admin.obstacles.Report(control.TaskFill, 0, nil) // clear any earlier error now, since the copy may take long
	}
	return r.Code, err
}

func (s splitShards) Transact(ctx context.Context, t bus.Txn) (bus.TxnResult, error) {
	ctx, cancel := context.WithTimeout(ctx, shards.ProposeTimeout)
	defer cancel()
	return s.admin.documents.transact(ctx, t, false) // clients wait for the end of a move, so a full disk must not stop it
}

func (s splitShards) Settle(ctx context.Context, shard uint64) {
	s.admin.router.AwaitReachable(ctx, s.admin.shards.Get(shard))
}

func (s splitShards) IsDown(shard uint64) bool { return s.admin.shards.Get(shard).IsDown() }

func (s splitShards) Spare(shard uint64) (int64, error) { return s.admin.admitter.SpareBytes(shard) }

// arriving describes the data that has yet to move to a newly added shard, as the shard's leader has reported it.
func (a *Admin) arriving(s *shards.Shard) bus.Arriving {
	if a.control.Filling() != s.ID {
		return bus.Arriving{}
	}
	if status := a.peers.Status(s.Leader().ID); status != nil {
		return status.Arriving
	}
	return a.filler.progress.Left()
}
