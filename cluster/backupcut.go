package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"leat/cluster/backup"
	"leat/cluster/internal/raftfault"
	"leat/cluster/routing"
	"leat/cluster/shards"
	"leat/internal/fault"
	"leat/internal/tick"
)

const (
	// initialHold is how long the first attempt to snapshot all shards may pause their proposals. The pause ends after
	// that time even if the node that makes the backup fails. If the disks or the network are too slow, each further
	// attempt may pause for initialHold longer, up to maxHold, which is below the timeout of a client's write.
	initialHold, maxHold = time.Second, 3 * time.Second
	// cutPause is the time between two attempts to snapshot all shards at the same point in time.
	cutPause = 100 * time.Millisecond
	// cutTimeout limits the total time of all attempts to snapshot the shards. It also limits each other part of a
	// backup that needs a raft majority. None of these take longer with more records.
	cutTimeout = 10 * time.Second
)

// release releases snapshots, some of which may be nil. It does so in parallel, because other nodes may not answer.
func release(cut []backup.Cut) {
	var releasing sync.WaitGroup
	for _, s := range cut {
		if s != nil {
			releasing.Go(s.Release)
		}
	}
	releasing.Wait()
}

// cut makes a snapshot of every shard, all at the same point in time.
//
// Invariant: there was a point in time at which every shard had committed exactly the contents of its snapshot. So data
// that spans several shards is consistent (a query and its source, a sink and its topic), as after a power cut of all
// nodes.
//
// cut first proposes a mark, an empty entry, in every shard. Once all marks are committed, it makes the snapshots, and
// then proposes a second mark in every shard. If the second mark directly follows the first one in every raft log, no
// shard has committed anything while the snapshots were made. For these milliseconds the leaders hold back other
// proposals. That makes success likely but does not guarantee it: after a change of leaders, other entries may lie
// between the marks. Then cut tries again, for up to cutTimeout.
func (b *backupRun) cut() ([]backup.Cut, error) {
	ctx, cancel := context.WithTimeout(b.life, cutTimeout)
	defer cancel()
	for hold := initialHold; ctx.Err() == nil; {
		var cut []backup.Cut
		shards, pause := b.shards.All(), cutPause // between two attempts, shards may be added and replicas may move
		err := b.shards.ConfirmAll(ctx, shards)   // catch up first, to shorten the pause of proposals
		if err == nil {
			began := time.Now()
			cut, err = b.tryCut(ctx, shards, hold)
			if time.Since(began) >= hold {
				hold, pause = min(hold+initialHold, maxHold), initialHold
			}
		}
		if cut != nil || err != nil && fault.KindOf(err) != fault.Unavailable && fault.KindOf(err) != fault.Timeout {
			return cut, err
		}
		_ = tick.Sleep(ctx, pause) // let the leaders propose what they have held back
	}
	return nil, raftfault.NoQuorum(raftfault.ErrUnsteady)
}

// tryCut makes one attempt to snapshot all shards at the same point in time, and pauses their proposals for at most
// hold. It fails with Unavailable if a shard has committed other entries between its two marks (see backupRun.cut), or
// if the cluster has more shards than the given ones.
func (b *backupRun) tryCut(
	ctx context.Context, shards []*shards.Shard, hold time.Duration,
) (cut []backup.Cut, err error) {
	ctx, cancel := context.WithTimeout(ctx, hold)
	defer cancel()
	first, err := b.markAll(ctx, shards, hold)
	if err == nil {
		cut, err = b.snapshots(ctx, shards, first)
	}
	second, markErr := b.markAll(ctx, shards, 0)
	if err = errors.Join(err, markErr); err == nil {
		for i := range first {
			if second[i] != first[i]+1 || cut[i].Index() != first[i] {
				err = raftfault.NoQuorum(raftfault.ErrUnsteady)
			}
		}
	}
	if err == nil {
		err = b.checkComplete(shards)
	}
	if err != nil {
		release(cut)
		return nil, err
	}
	return cut, nil
}

// checkComplete returns an error if the cluster has more shards than the given ones. Call it after taking the snapshot
// of the metadata shard. Partitions only move to shards in the member list, so the topic table of that snapshot then
// names no other shard.
func (a *Admin) checkComplete(shards []*shards.Shard) error {
	if a.peers.IsLone() { // a single node adds no shards
		return nil
	}
	list, _, err := a.peers.StoredList()
	if err == nil && 1+a.shards.InitialCount+len(list.Shards) > len(shards) {
		err = raftfault.NoQuorum(raftfault.ErrUnsteady)
	}
	return err
}

// snapshots takes a snapshot of every shard, once shards[i] has applied the raft index marks[i]. It uses the local
// replica, or the leader's if the local one is missing or still being copied. The caller has to release the snapshots,
// even after an error.
func (b *backupRun) snapshots(ctx context.Context, shards []*shards.Shard, marks []uint64) ([]backup.Cut, error) {
	cut := make([]backup.Cut, len(shards))
	var cutting errgroup.Group
	for i, s := range shards {
		cutting.Go(func() (err error) {
			if local := s.Local(); local != nil && (s.Leads() || !s.IsBehind()) {
				cut[i], err = local.Cut(ctx, marks[i])
			} else {
				cut[i], err = b.cutAtLeader(ctx, s, marks[i])
			}
			return err
		})
	}
	return cut, cutting.Wait()
}

// cutAtLeader asks the leader of a shard to make a snapshot and keep it for this backup.
func (b *backupRun) cutAtLeader(ctx context.Context, s *shards.Shard, index uint64) (backup.Cut, error) {
	node, network := b.peers.Name(s.Leader().ID), b.peers.Network
	var made CutMade
	place := routing.Entry{Shard: s.ID, Index: index, TimeoutMs: shards.TimeoutMs(ctx)}
	if err := network.Call(ctx, node, "Cut", &place, &made); err != nil {
		return nil, raftfault.NoQuorum(err)
	}
	if err := made.Refusal.Err(); err != nil {
		return nil, err
	}
	call := func(ctx context.Context, r backup.Request) (backup.Reply, error) {
		var p CutPiece
		if err := network.CallLarge(ctx, node, "ReadCut", &r, &p); err != nil {
			return backup.Reply{}, raftfault.NoQuorum(fmt.Errorf("%w: %w", backup.ErrUnanswered, err))
		}
		return backup.Reply{Piece: p.Piece, SizeBytes: p.SizeBytes}, p.Refusal.Err()
	}
	return backup.NewRemote(b.life, backup.Holder{
		Node: node, ID: made.ID, Index: made.Index, LogTimeMs: made.LogTimeMs, SizeBytes: made.SizeBytes,
		Call: call,
	}, b.fail), nil
}

// markAll proposes an empty entry (a mark) in every shard, through its leader, and returns the raft indexes of these
// entries. See shards.Shard.Mark for hold.
func (a *Admin) markAll(ctx context.Context, shards []*shards.Shard, hold time.Duration) ([]uint64, error) {
	indexes := make([]uint64, len(shards))
	var marking errgroup.Group
	for i, s := range shards {
		marking.Go(func() (err error) {
			if lead := s.Leader().ID; lead != s.Self {
				indexes[i], err = a.markAtLeader(ctx, lead, Mark{Shard: s.ID, HoldMs: hold.Milliseconds()})
				return err
			}
			indexes[i], err = s.Mark(ctx, hold)
			return err
		})
	}
	return indexes, marking.Wait()
}

func (a *Admin) markAtLeader(ctx context.Context, leader uint64, m Mark) (uint64, error) {
	if leader == 0 {
		return 0, raftfault.NoQuorum(raftfault.ErrNoLeader)
	}
	m.TimeoutMs = shards.TimeoutMs(ctx)
	var done Marked
	if err := a.peers.Network.Call(ctx, a.peers.Name(leader), "Mark", &m, &done); err != nil {
		return 0, raftfault.NoQuorum(err)
	}
	return done.Index, done.Refusal.Err()
}
