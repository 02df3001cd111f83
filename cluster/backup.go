package cluster

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"time"

	"golang.org/x/sync/errgroup"

	"leat/cluster/backup"
	"leat/cluster/internal/raftfault"
	"leat/cluster/proposal"
	"leat/internal/bus"
	"leat/internal/fault"
)

// longestHold is the maximum time for which a backup stops a shard from proposing. It also applies if the node that
// makes the backup fails.
const longestHold = time.Second

// cutPause is the time between two attempts to cut all shards at the same point in time.
const cutPause = 100 * time.Millisecond

// continuable is the time for which an incremental backup can continue another backup, in log time.
const continuable = 366 * 24 * time.Hour

// Backup creates a backup of everything that was acknowledged before the call. If since is the ID of an older backup,
// it has the whole state, but only the newer records. The caller has to call write exactly once: until it returns, no
// file of a partition is removed. size is the approximate number of bytes that write produces. Errors: Conflict
// "unknown_backup"; Unavailable "no_quorum".
func (a *Admin) Backup(ctx context.Context, since string) (size int64, write func(io.Writer) error, err error) {
	if err := a.peers.checkBackup(); err != nil {
		return 0, nil, err
	}
	head := backup.Head{Identity: backup.Identity{ID: rand.Text(), CreatedMs: a.shards.meta().clock.NowMs()}}
	var old past
	if since != "" {
		if old, err = a.past(ctx, since); err != nil {
			return 0, nil, err
		}
		head.Since = &backup.Identity{ID: since, CreatedMs: old.CreatedMs}
	}
	cut, err := a.cut(ctx)
	if err != nil {
		return 0, nil, err
	}
	head.DataShards, head.Added = len(cut)-1, len(cut)-1-a.shards.named
	now := past{CreatedMs: head.CreatedMs}
	for i, s := range cut {
		now.LogTimesMs = append(now.LogTimesMs, s.LogTimeMs())
		if i < len(old.LogTimesMs) && err == nil {
			err = s.Skip(old.LogTimesMs[i])
		}
		size += s.SizeBytes()
	}
	if err == nil {
		err = a.remember(ctx, head.ID, now)
	}
	if err != nil {
		release(cut)
		return 0, nil, err
	}
	return size, func(to io.Writer) error {
		defer release(cut)
		return backup.Write(&yielding{to: to, applied: a.shards.entries, resumed: time.Now()}, head, cut)
	}, nil
}

// checkBackup returns an error if a reachable node has version 9c1b0f3, which cannot mark its shards.
func (p *peers) checkBackup() error {
	for _, other := range p.members().others {
		if status := other.status.Load(); status != nil && status.Commands == 0 {
			return fault.New(fault.Unavailable, "not_ready", "Node %q has a version without backups: update it first", other.ID)
		}
	}
	return nil
}

// past is the document about a backup, which the cluster keeps so that an incremental backup can continue it. The log
// time of a shard never goes back, so all records that were appended after the backup have the log time of the backup
// or a later one.
type past struct {
	CreatedMs  int64   `json:"created_ms"`
	LogTimesMs []int64 `json:"log_times_ms"` // of each shard that there was at the backup
}

func (a *Admin) past(ctx context.Context, id string) (p past, err error) {
	if err := a.shards.confirm(ctx, bus.MetaShard); err != nil {
		return p, err
	}
	d, found := a.shards.meta().store.Doc(backup.DocumentPrefix + id)
	if !found {
		return p, fault.New(fault.Conflict, "unknown_backup", "This cluster did not make the backup %s, or has been "+
			"restored from another one since, or it is more than a year old: make a full backup", id)
	}
	if err := json.Unmarshal(d.Value, &p); err != nil || len(p.LogTimesMs) == 0 {
		return p, fault.New(fault.Corrupt, "corrupt", "the document about the backup %s does not decode", id)
	}
	return p, nil
}

func (a *Admin) remember(ctx context.Context, id string, p past) error {
	value, err := json.Marshal(p)
	if err != nil {
		return err
	}
	_, err = a.documents.transact(ctx, bus.Txn{Shard: bus.MetaShard, Puts: []bus.Doc{
		{Key: backup.DocumentPrefix + id, Value: value, TTLMs: continuable.Milliseconds()},
	}}, false) // allowed even if the disk is full
	return err
}

// yieldShare is how many times as long as it took to prepare a write a backup pauses while the node applies entries.
const yieldShare = 32

// yielding is a writer that runs at full speed while the node applies no entries, and otherwise pauses most of the
// time, so that a backup hardly slows down clients. They notice many short pauses more than a few long ones, so that a
// write should not be small.
type yielding struct {
	to      io.Writer
	applied func() uint64 // returns the number of entries applied so far
	seen    uint64
	resumed time.Time // after the last pause
}

func (y *yielding) Write(p []byte) (int, error) {
	began := time.Now()
	n, err := y.to.Write(p)
	if now := y.applied(); now != y.seen {
		y.seen = now
		// Waiting for a slow receiver is a pause, too.
		time.Sleep(yieldShare*began.Sub(y.resumed) - time.Since(began))
	}
	y.resumed = time.Now()
	return n, err
}

func release(cut []backup.Cut) {
	for _, s := range cut {
		s.Release()
	}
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
// between the marks. Then cut tries again until ctx ends.
func (a *Admin) cut(ctx context.Context) ([]backup.Cut, error) {
	for ctx.Err() == nil {
		cut, err := a.tryCut(ctx, a.shards.all()) // between two attempts, shards may be added and replicas may move
		if cut != nil || err != nil && fault.KindOf(err) != fault.Unavailable && fault.KindOf(err) != fault.Timeout {
			return cut, err
		}
		select {
		case <-ctx.Done():
		case <-time.After(cutPause): // let the leaders propose what they have held back
		}
	}
	return nil, raftfault.NoQuorum(errUnsteady)
}

var errUnsteady = errors.New("the shards change their leaders, or a node does not answer")

// tryCut makes one attempt at a cut. It fails with Unavailable if a shard has committed other entries between the
// marks, or if the cluster has more shards than the given ones.
func (a *Admin) tryCut(ctx context.Context, shards []*shard) (cut []backup.Cut, err error) {
	for _, s := range shards { // before the leaders hold back proposals, which shortens that time
		confirming, cancel := context.WithTimeout(ctx, confirmTimeout)
		err := s.confirm(confirming)
		if cancel(); err != nil {
			return nil, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, longestHold)
	defer cancel()
	first, err := a.markAll(ctx, shards, longestHold)
	if err == nil {
		cut, err = a.snapshots(ctx, shards, first)
	}
	second, markErr := a.markAll(ctx, shards, 0)
	if err = errors.Join(err, markErr); err == nil {
		for i := range first {
			if second[i] != first[i]+1 || cut[i].Index() != first[i] {
				err = raftfault.NoQuorum(errUnsteady)
			}
		}
	}
	if err == nil {
		err = a.checkComplete(shards)
	}
	if err != nil {
		release(cut)
		return nil, err
	}
	return cut, nil
}

// checkComplete returns an error unless the cluster has only these shards. Call it after the metadata shard has been
// cut: partitions move only to shards that the member list has, so the topic table of the cut names no others.
func (a *Admin) checkComplete(shards []*shard) error {
	if !a.peers.config.clustered() { // a single node adds no shards
		return nil
	}
	list, _, err := a.peers.stored()
	if err == nil && 1+a.shards.named+len(list.Shards) > len(shards) {
		err = raftfault.NoQuorum(errUnsteady)
	}
	return err
}

// snapshots makes a snapshot of every shard, on this node or on the leader, after the mark of the shard was applied
// there.
func (a *Admin) snapshots(ctx context.Context, shards []*shard, marks []uint64) (cut []backup.Cut, err error) {
	for i, s := range shards {
		var one backup.Cut
		if local, ok := s.local(); ok {
			one, err = local.cut(ctx, marks[i])
		} else {
			one, err = a.cutElsewhere(ctx, s, marks[i])
		}
		if err != nil {
			release(cut)
			return nil, err
		}
		cut = append(cut, one)
	}
	return cut, nil
}

// cut makes a snapshot of the replica of this node once it has applied an entry.
func (s *localShard) cut(ctx context.Context, index uint64) (backup.Cut, error) {
	if !s.store.AwaitApplied(ctx, index) {
		return nil, raftfault.NoQuorum(errUnsteady)
	}
	cut, err := s.machine.Cut()
	if err != nil {
		return nil, err
	}
	if err := s.repairs.CheckBackup(cut); err != nil {
		cut.Release()
		return nil, err
	}
	return cut, nil
}

func (a *Admin) cutElsewhere(ctx context.Context, s *shard, index uint64) (backup.Cut, error) {
	node := a.peers.name(s.leader.Load().id)
	var made CutMade
	place := Place{Shard: s.id, Index: index, TimeoutMs: timeoutMs(ctx)}
	if err := a.peers.network.Call(ctx, node, "Cut", &place, &made); err != nil {
		return nil, raftfault.NoQuorum(err)
	}
	if err := made.Refusal.err(); err != nil {
		return nil, err
	}
	return &backup.Away{
		ID: made.ID, RaftIndex: made.Index, TimeMs: made.LogTimeMs, RecordBytes: made.SizeBytes,
		Call: cutCalls{a.peers, node},
	}, nil
}

// cutCalls implements backup.AwayCalls.
type cutCalls struct {
	peers *peers
	node  string
}

func (c cutCalls) read(r CutRead) (p CutPiece, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), proposeTimeout)
	defer cancel()
	if err := c.peers.network.CallLarge(ctx, c.node, "ReadCut", &r, &p); err != nil {
		return p, raftfault.NoQuorum(err)
	}
	return p, p.Refusal.err()
}

func (c cutCalls) SkipCut(id uint64, timeMs int64) (sizeBytes int64, err error) {
	p, err := c.read(CutRead{ID: id, SkipMs: timeMs})
	return p.SizeBytes, err
}

func (c cutCalls) NextPiece(id uint64, records bool) (backup.Piece, error) {
	p, err := c.read(CutRead{ID: id, Records: records})
	return p.Piece, err
}

func (c cutCalls) ReleaseCut(id uint64) { _, _ = c.read(CutRead{ID: id, Release: true}) }

// markAll proposes a mark in every shard, through its leader, and returns the raft indexes of the marks.
func (a *Admin) markAll(ctx context.Context, shards []*shard, hold time.Duration) ([]uint64, error) {
	indexes := make([]uint64, len(shards))
	var marking errgroup.Group
	for i, s := range shards {
		marking.Go(func() (err error) {
			if lead := s.leader.Load().id; lead != s.self {
				indexes[i], err = a.markElsewhere(ctx, lead, Mark{Shard: s.id, HoldMs: hold.Milliseconds()})
				return err
			}
			indexes[i], err = s.mark(ctx, hold)
			return err
		})
	}
	return indexes, marking.Wait()
}

func (a *Admin) markElsewhere(ctx context.Context, leader uint64, m Mark) (uint64, error) {
	if leader == 0 {
		return 0, raftfault.NoQuorum(errNoLeader)
	}
	m.TimeoutMs = timeoutMs(ctx)
	var done Marked
	if err := a.peers.network.Call(ctx, a.peers.name(leader), "Mark", &m, &done); err != nil {
		return 0, raftfault.NoQuorum(err)
	}
	return done.Index, done.Refusal.err()
}

// mark proposes a mark, an empty entry, in a shard whose leader is this node, and returns its raft index. If hold is
// positive, the shard stops proposing other entries before the mark, until the next mark without hold or until that
// time is over.
func (s *shard) mark(ctx context.Context, hold time.Duration) (uint64, error) {
	if hold > 0 {
		if err := s.coalescer.Hold(ctx, hold); err != nil {
			return 0, err
		}
	} else {
		defer s.coalescer.Release()
	}
	p := proposal.EncodeTick(proposal.Begin(nil))
	proposal.SetTime(p, s.clock.NowMs())
	index, _, err := s.Propose(ctx, p)
	return index, err
}
