package cluster

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"leat/cluster/backup"
	"leat/cluster/internal/raftfault"
	"leat/cluster/internal/tick"
	"leat/cluster/proposal"
	"leat/internal/fault"
	"leat/log/bus"
)

const (
	// firstHold is the maximum time for which the first attempt at a cut stops the shards from proposing. It also applies
	// if the node that makes the backup fails. Where the disks or the network are too slow for that, each further attempt
	// gets as much again, up to longestHold, which is below the timeout of a client's write.
	firstHold, longestHold = time.Second, 3 * time.Second
	// cutPause is the time between two attempts to cut all shards at the same point in time.
	cutPause = 100 * time.Millisecond
	// cutTimeout limits all attempts together, and the other steps of a backup that need a majority. None of them takes
	// longer for more records.
	cutTimeout = 10 * time.Second
	// writePatience is how long a backup is kept until its download begins. A server does not begin one whose client has
	// gone meanwhile.
	writePatience = 2 * time.Minute
	// continuable is the time for which an incremental backup can continue another backup, in log time.
	continuable = 366 * 24 * time.Hour
)

// backups are the backups in progress that depend on this node.
type backups struct {
	own  atomic.Int32 // number of those that it writes
	cuts backup.Cuts  // that it keeps for those of other nodes
}

// inProgress returns the number of backups that this node writes and of cuts that it keeps for others.
func (b *backups) inProgress() int { return int(b.own.Load()) + b.cuts.Len() }

// backupRun is one backup, from its cut to the end of its file.
type backupRun struct {
	*Admin
	life context.Context // ends when the backup is cancelled, has lost a cut, or is complete
	fail context.CancelCauseFunc
}

// Backup creates a backup of everything that was acknowledged before the call. If since is the ID of an older backup,
// it has the whole state, but only the newer records. size is the approximate number of bytes that write produces.
//
// The caller has to call write once, within writePatience. Until it returns, the files of the partitions are kept, also
// those of replicas that move away. There is no limit on how long that takes, but write fails once ctx has ended.
//
// Errors: Conflict "unknown_backup"; Unavailable "no_quorum".
func (a *Admin) Backup(ctx context.Context, since string) (size int64, write func(io.Writer) error, err error) {
	if err := a.peers.checkBackup(); err != nil {
		return 0, nil, err
	}
	b := &backupRun{Admin: a}
	b.life, b.fail = context.WithCancelCause(ctx)
	a.backups.own.Add(1)
	head, cut, err := b.prepare(since)
	end := func() {
		b.fail(nil)
		release(cut)
		a.backups.own.Add(-1)
	}
	if err != nil {
		end()
		return 0, nil, err
	}
	for _, s := range cut {
		size += s.SizeBytes()
	}
	abandoned := time.AfterFunc(writePatience, end)
	return size, func(to io.Writer) error {
		if !abandoned.Stop() {
			return fault.New(fault.Unavailable, "not_ready", "The download of the backup did not begin in time")
		}
		defer end()
		return backup.Write(&yielding{ctx: b.life, to: to, applied: a.shards.entries, resumed: time.Now()}, head, cut)
	}, nil
}

// prepare makes the cut and records the backup. The caller has to release the cut, also after an error.
func (b *backupRun) prepare(since string) (head backup.Head, cut []backup.Cut, err error) {
	head.Identity = backup.Identity{ID: rand.Text(), CreatedMs: b.shards.meta().clock.NowMs()}
	var old past
	if since != "" {
		if old, err = b.past(b.life, since); err != nil {
			return head, nil, err
		}
		head.Since = &backup.Identity{ID: since, CreatedMs: old.CreatedMs}
	}
	if cut, err = b.cut(); err != nil {
		return head, nil, err
	}
	head.DataShards, head.Added = len(cut)-1, len(cut)-1-b.shards.named
	now := past{CreatedMs: head.CreatedMs}
	for i, s := range cut {
		now.LogTimesMs = append(now.LogTimesMs, s.LogTimeMs())
		if i >= len(old.LogTimesMs) {
			continue
		}
		if err := s.Skip(old.LogTimesMs[i]); err != nil { // reads the index of each partition, which may take long
			return head, cut, err
		}
	}
	return head, cut, b.remember(b.life, head.ID, now)
}

// checkBackup returns an error if a reachable node has release 0.1, which cannot mark its shards.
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
	ctx, cancel := context.WithTimeout(ctx, cutTimeout)
	defer cancel()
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
	ctx, cancel := context.WithTimeout(ctx, cutTimeout)
	defer cancel()
	value, err := json.Marshal(p)
	if err != nil {
		return err
	}
	_, err = a.documents.transact(ctx, bus.Txn{Shard: bus.MetaShard, Puts: []bus.Doc{
		{Key: backup.DocumentPrefix + id, Value: value, TTLMs: continuable.Milliseconds()},
	}}, false) // allowed even if the disk is full
	return err
}

const (
	// yieldShare is how many times as long as it took to prepare a write a backup pauses while the node applies entries.
	yieldShare = 32
	// longestYield limits one pause. If a write took long to prepare, the time was spent waiting for a disk or a node.
	longestYield = time.Second
)

// yielding is a writer that runs at full speed while the node applies no entries, and otherwise pauses most of the
// time, so that a backup hardly slows down clients. They notice many short pauses more than a few long ones, so that a
// write should not be small. It fails once ctx has ended.
type yielding struct {
	ctx     context.Context
	to      io.Writer
	applied func() uint64 // returns the number of entries applied so far
	seen    uint64
	resumed time.Time // after the last pause
}

func (y *yielding) Write(p []byte) (int, error) {
	if y.ctx.Err() != nil {
		return 0, context.Cause(y.ctx)
	}
	began := time.Now()
	n, err := y.to.Write(p)
	if now := y.applied(); now != y.seen {
		y.seen = now
		// Waiting for a slow receiver is a pause, too. If ctx ends, the next write fails.
		_ = tick.Sleep(y.ctx, min(yieldShare*began.Sub(y.resumed), longestYield)-time.Since(began))
	}
	y.resumed = time.Now()
	return n, err
}

// release releases cuts, of which some may be nil. Other nodes may not answer, so it calls them all at once.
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
	for hold := firstHold; ctx.Err() == nil; {
		var cut []backup.Cut
		shards, pause := b.shards.all(), cutPause // between two attempts, shards may be added and replicas may move
		err := b.shards.confirmAll(ctx, shards)   // before the leaders hold back proposals, which shortens that time
		if err == nil {
			began := time.Now()
			if cut, err = b.tryCut(ctx, shards, hold); time.Since(began) >= hold {
				hold, pause = min(hold+firstHold, longestHold), firstHold
			}
		}
		if cut != nil || err != nil && fault.KindOf(err) != fault.Unavailable && fault.KindOf(err) != fault.Timeout {
			return cut, err
		}
		_ = tick.Sleep(ctx, pause) // let the leaders propose what they have held back
	}
	return nil, raftfault.NoQuorum(errUnsteady)
}

var errUnsteady = errors.New("the shards change their leaders, or a node does not answer")

// confirmAll confirms several shards at once.
func (s *shards) confirmAll(ctx context.Context, all []*shard) error {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	var confirming errgroup.Group
	for _, one := range all {
		confirming.Go(func() error { return s.confirmShard(ctx, one.id) })
	}
	return confirming.Wait()
}

// tryCut makes one attempt at a cut, which takes at most hold. It fails with Unavailable if a shard has committed other
// entries between the marks, or if the cluster has more shards than the given ones.
func (b *backupRun) tryCut(ctx context.Context, shards []*shard, hold time.Duration) (cut []backup.Cut, err error) {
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
				err = raftfault.NoQuorum(errUnsteady)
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

// snapshots makes a snapshot of every shard after its mark was applied: on this node, or on the leader if this node has
// no replica or one that is still being copied. The caller has to release them, also after an error.
func (b *backupRun) snapshots(ctx context.Context, shards []*shard, marks []uint64) ([]backup.Cut, error) {
	cut := make([]backup.Cut, len(shards))
	var cutting errgroup.Group
	for i, s := range shards {
		cutting.Go(func() (err error) {
			if local, ok := s.local(); ok && (s.leads() || !s.isBehind()) {
				cut[i], err = local.cut(ctx, marks[i])
			} else {
				cut[i], err = b.cutElsewhere(ctx, s, marks[i])
			}
			return err
		})
	}
	return cut, cutting.Wait()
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

// cutElsewhere has the leader of a shard make a snapshot and keep it for this backup.
func (b *backupRun) cutElsewhere(ctx context.Context, s *shard, index uint64) (backup.Cut, error) {
	node, network := b.peers.name(s.leader.Load().id), b.peers.network
	var made CutMade
	place := Place{Shard: s.id, Index: index, TimeoutMs: timeoutMs(ctx)}
	if err := network.Call(ctx, node, "Cut", &place, &made); err != nil {
		return nil, raftfault.NoQuorum(err)
	}
	if err := made.Refusal.err(); err != nil {
		return nil, err
	}
	call := func(ctx context.Context, r backup.Request) (backup.Reply, error) {
		var p CutPiece
		if err := network.CallLarge(ctx, node, "ReadCut", &r, &p); err != nil {
			return backup.Reply{}, raftfault.NoQuorum(fmt.Errorf("%w: %w", backup.ErrUnanswered, err))
		}
		return backup.Reply{Piece: p.Piece, SizeBytes: p.SizeBytes}, p.Refusal.err()
	}
	return backup.NewRemote(b.life, backup.Holder{
		Node: node, ID: made.ID, Index: made.Index, LogTimeMs: made.LogTimeMs, SizeBytes: made.SizeBytes,
		Renews: made.Renews, Call: call,
	}, b.fail), nil
}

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
