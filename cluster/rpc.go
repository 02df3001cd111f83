package cluster

import (
	"context"
	"errors"
	"time"

	"leat/cluster/amnesia"
	"leat/cluster/backup"
	"leat/cluster/divergence"
	"leat/cluster/internal/raftfault"
	"leat/cluster/moments"
	"leat/cluster/payloadrepair"
	"leat/cluster/reads"
	"leat/cluster/repair"
	"leat/cluster/routing"
	"leat/cluster/shards"
	"leat/internal/memory"
)

// rpcService has the methods that other nodes call through package peer. The names of the methods and of the fields of
// their arguments must not change, because nodes of different versions call each other.
//
// The methods must not access the shards before life.serving is true.
type rpcService struct{ node *Node }

var errNotServing = errors.New("the node is starting or shutting down")

// Do executes a command in a shard whose leader is this node.
func (s *rpcService) Do(c *routing.Forwarded, a *routing.Reply) error {
	if !s.node.life.serving.Load() {
		a.Refusal = raftfault.RefusalOf(raftfault.NoQuorum(raftfault.ErrNotLeading))
		return nil
	}
	*a = s.node.Topics.router.Execute(c)
	return nil
}

// Wanted reports whether a command that this node has forwarded should still be executed. number is from its Ticket.
func (s *rpcService) Wanted(number uint64, wanted *bool) error {
	*wanted = s.node.Topics.router.IsWanted(number)
	return nil
}

// Recall tells a starting node what this one knows of their logs. It is answered before life.serving is true: calls
// only arrive once the shards and the raft log are open, which is all that it needs.
func (s *rpcService) Recall(q *amnesia.Inquiry, r *amnesia.Report) error {
	return s.node.guard.Answer(q, r)
}

// Move asks the leader of a shard to make another replica the leader.
type Move struct {
	Shard, Replica uint64
	TimeoutMs      int64
}

// Transfer transfers the leadership of a shard from this node to another.
func (s *rpcService) Transfer(m *Move, refusal *raftfault.Refusal) error {
	if !s.node.life.serving.Load() {
		*refusal = raftfault.RefusalOf(raftfault.NoQuorum(raftfault.ErrNotLeading))
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(m.TimeoutMs)*time.Millisecond)
	defer cancel()
	if err := s.node.Leaders.transfer(ctx, s.node.Topics.router, m.Shard, m.Replica); err != nil {
		*refusal = raftfault.RefusalOf(err)
	}
	return nil
}

// Await reports whether this node applies an entry before the timeout. The entry is durable on this node by then.
func (s *rpcService) Await(p *routing.Entry, applied *bool) error {
	if !s.node.life.serving.Load() || s.node.shards.FindLocal(p.Shard) == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(p.TimeoutMs)*time.Millisecond)
	defer cancel()
	*applied = s.node.shards.Store(p.Shard).AwaitApplied(ctx, p.Index)
	return nil
}

// Records returns records to a node whose own copy of them is damaged.
func (s *rpcService) Records(r *repair.Range, a *repair.Run) error {
	shard := s.node.shards.FindLocal(r.Shard)
	if !s.node.life.serving.Load() || shard == nil {
		return errNotServing
	}
	return shard.Repairs.Records(r, a)
}

// Blocks returns the records of a raft entry to a node whose payload file is damaged. It also answers while this node
// is starting, because two starting nodes may be waiting for each other. That is safe because the shards are opened
// before the raft log.
func (s *rpcService) Blocks(r *payloadrepair.BlocksRequest, blocks *[]byte) error {
	if s.node.raftLog.DB() == nil {
		return errNotServing
	}
	if shard := s.node.shards.FindLocal(r.Shard); shard != nil {
		*blocks = shard.Payloads.FindLocal(r, false)
	}
	return nil
}

// Reclaim frees the disk space of trimmed records, at the request of a node that reads the shard from this one.
func (s *rpcService) Reclaim(id uint64, _ *int) error {
	shard := s.node.shards.FindLocal(id)
	if !s.node.life.serving.Load() || shard == nil {
		return errNotServing
	}
	return shard.Reclaim()
}

// Read reads a shard for a node whose own replica is missing or behind.
func (s *rpcService) Read(r *reads.Request, a *shards.ReadReply) error {
	shard := s.node.shards.FindLocal(r.Shard)
	if !s.node.life.serving.Load() || shard == nil {
		return errNotServing
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(r.TimeoutMs)*time.Millisecond)
	defer cancel()
	shard.ServeRead(ctx, r, s.node.config.Memory.Pool(memory.Responses), a)
	return nil
}

// CutMade is the reply to the remote call Cut. It describes the snapshot that this node now holds for another node's
// backup, or gives the reason why none was taken.
type CutMade struct {
	ID, Index            uint64
	LogTimeMs, SizeBytes int64
	Refusal              raftfault.Refusal
}

// Cut makes a snapshot of a shard for the backup of another node.
func (s *rpcService) Cut(p *routing.Entry, made *CutMade) error {
	shard := s.node.shards.FindLocal(p.Shard)
	if !s.node.life.serving.Load() || shard == nil {
		return errNotServing
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(p.TimeoutMs)*time.Millisecond)
	defer cancel()
	cut, err := shard.Cut(ctx, p.Index)
	if err != nil {
		made.Refusal = raftfault.RefusalOf(err)
		return nil
	}
	*made = CutMade{Index: cut.Index(), LogTimeMs: cut.LogTimeMs(), SizeBytes: cut.SizeBytes()}
	made.ID = s.node.backups.cuts.Add(cut)
	return nil
}

// CutPiece is the reply to the remote call ReadCut: a piece of a snapshot, or the reason why the request was refused.
type CutPiece struct {
	Piece     backup.Piece
	SizeBytes int64
	Refusal   raftfault.Refusal
}

// ReadCut serves a snapshot to the backup of another node.
func (s *rpcService) ReadCut(r *backup.Request, p *CutPiece) error {
	reply, err := s.node.backups.cuts.Serve(*r)
	p.Piece, p.SizeBytes = reply.Piece, reply.SizeBytes
	if err != nil {
		p.Refusal = raftfault.RefusalOf(err)
	}
	return nil
}

// Keep announces that an operator is making this node the leader of a shard. The node then remains the leader
// regardless of the members' priorities.
func (s *rpcService) Keep(id uint64, _ *int) error {
	shard := s.node.shards.FindLocal(id)
	if !s.node.life.serving.Load() || s.node.life.stopping.Load() || shard == nil {
		return errNotServing
	}
	shard.Pin()
	return nil
}

// Diverged records that another node has diverged and stops.
func (s *rpcService) Diverged(d *divergence.Notice, _ *int) error {
	if p := s.node.peers.Members().Others[d.Replica]; p != nil {
		s.node.comparison.NoteDiverged(p, d.Shard, d.Index)
	}
	return nil
}

// Mark is a request to propose an empty entry in a shard, as a reference point for a backup. See shards.Shard.Mark.
type Mark struct {
	Shard     uint64
	HoldMs    int64
	TimeoutMs int64
}

// Marked is the reply to a Mark: the raft index of the empty entry, or the reason why the request was refused.
type Marked struct {
	Index   uint64
	Refusal raftfault.Refusal
}

// Mark proposes an empty entry for another node's backup, in a shard that this node leads.
func (s *rpcService) Mark(m *Mark, done *Marked) (err error) {
	if !s.node.life.serving.Load() || !s.node.shards.Leads(m.Shard) {
		done.Refusal = raftfault.RefusalOf(raftfault.NoQuorum(raftfault.ErrNotLeading))
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(m.TimeoutMs)*time.Millisecond)
	defer cancel()
	done.Index, err = s.node.shards.Get(m.Shard).Mark(ctx, time.Duration(m.HoldMs)*time.Millisecond)
	if err != nil {
		done.Refusal = raftfault.RefusalOf(err)
	}
	return nil
}

// AwaitAt relays a call of Await for a node whose direct link to the target is down.
func (s *rpcService) AwaitAt(p *routing.EntryAt, applied *bool) error {
	if !s.node.life.serving.Load() {
		return errNotServing
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(p.Place.TimeoutMs)*time.Millisecond)
	defer cancel()
	reply := new(bool)
	*applied = s.node.peers.Network.Call(ctx, p.Node, "Await", &p.Place, reply) == nil && *reply
	return nil
}

// Pin sets or releases a pin that another node holds.
func (s *rpcService) Pin(c *moments.PinCall, _ *bool) error {
	s.node.Moments.Receive(c)
	return nil
}

// PinAndReport is like Pin, and also returns the highest log time that the jobs of this node may have seen before the
// pin arrived.
func (s *rpcService) PinAndReport(c *moments.PinCall, seenMs *int64) error {
	s.node.Moments.Receive(c)
	if s.node.life.serving.Load() { // a node that is not serving runs no jobs
		*seenMs = s.node.shards.SeenLogMs()
	}
	return nil
}
