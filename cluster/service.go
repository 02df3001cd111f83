package cluster

import (
	"context"
	"errors"
	"time"

	"leat/cluster/backup"
	"leat/cluster/batch"
	"leat/cluster/host"
	"leat/cluster/internal/raftfault"
	"leat/cluster/reads"
	"leat/cluster/repair"
	"leat/cluster/state"
	"leat/internal/fault"
	"leat/internal/memory"
)

// service has the methods that other nodes call through package peer. The names of the methods and of the fields of
// their arguments must not change, because nodes of different versions call each other.
//
// The methods must not access the shards before life.serving is true.
type service struct {
	router     *router
	leaders    *Leaders
	comparison *comparison
	life       *lifecycle
	config     *Config
	filler     *Filler
	backups    *backups
	raftLog    *host.RaftLog
	pins       *pinTable
}

var errNotServing = errors.New("the node is starting or shutting down")

// Command is a command that a node forwards to the leader.
type Command struct {
	Shard     uint64
	Body      []byte // encoded
	Adds      bool
	TimeoutMs int64
	Keyed     *Keyed // nil if the command has no idempotency key
	Ticket    Ticket
}

// Keyed is an append with an idempotency key.
type Keyed struct {
	Topic     uint64
	Partition int32
	Key       state.KeyHash
}

// Answer is the result of a Command, or the reason why it was refused.
type Answer struct {
	Code    uint8
	Body    []byte
	Outcome batch.Outcome
	Refusal Refusal
}

// Refusal is a fault in the form in which it is sent to another node. If Code is "", there is no error.
type Refusal struct {
	Kind    uint8
	Code    string
	Message string
}

func (r *Refusal) err() error {
	if r.Code == "" {
		return nil
	}
	return fault.New(fault.Kind(r.Kind), r.Code, "%s", r.Message)
}

func refusalOf(err error) Refusal {
	f := fault.As(err)
	if f == nil {
		f = fault.New(fault.Internal, "internal", "%w", err)
	}
	return Refusal{Kind: uint8(f.Kind), Code: f.Code, Message: f.Message}
}

// Do executes a command in a shard whose leader is this node.
func (s *service) Do(c *Command, a *Answer) error {
	if !s.life.serving.Load() || !s.router.shards.leads(c.Shard) {
		a.Refusal = refusalOf(raftfault.NoQuorum(errNotLeading))
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(c.TimeoutMs)*time.Millisecond)
	defer cancel()
	shard := s.router.shards.of(c.Shard)
	term := shard.leader.Load().term
	r, err := s.router.doHere(ctx, shard, term, command{
		size: len(c.Body), encode: func(dst []byte) []byte { return append(dst, c.Body...) }, grows: c.Adds, keyed: c.Keyed,
		body: c.Body, ticket: c.Ticket,
	})
	if err != nil {
		a.Refusal = refusalOf(err)
		return nil
	}
	a.Code, a.Body, a.Outcome = uint8(r.Code), r.Body, r.Outcome
	return nil
}

// Wanted reports whether a command that this node has forwarded should still be executed. number is from its Ticket.
func (s *service) Wanted(number uint64, wanted *bool) error {
	*wanted = s.router.peers.isWanted(number)
	return nil
}

// Move asks the leader of a shard to make another replica the leader.
type Move struct {
	Shard, Replica uint64
	TimeoutMs      int64
}

// Transfer transfers the leadership of a shard from this node to another.
func (s *service) Transfer(m *Move, refusal *Refusal) error {
	if !s.life.serving.Load() {
		*refusal = refusalOf(raftfault.NoQuorum(errNotLeading))
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(m.TimeoutMs)*time.Millisecond)
	defer cancel()
	if err := s.leaders.transfer(ctx, s.router, m.Shard, m.Replica); err != nil {
		*refusal = refusalOf(err)
	}
	return nil
}

// Place identifies a raft entry that a node has to apply.
type Place struct {
	Shard, Index uint64
	TimeoutMs    int64
}

// Await reports whether this node applies an entry before the timeout. The entry is durable on this node by then.
func (s *service) Await(p *Place, applied *bool) error {
	if !s.life.serving.Load() || s.router.shards.findHere(p.Shard) == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(p.TimeoutMs)*time.Millisecond)
	defer cancel()
	*applied = s.router.shards.store(p.Shard).AwaitApplied(ctx, p.Index)
	return nil
}

// Records returns records to a node whose own copy of them is damaged.
func (s *service) Records(r *repair.Range, a *repair.Run) error {
	shard := s.router.shards.findHere(r.Shard)
	if !s.life.serving.Load() || shard == nil {
		return errNotServing
	}
	return shard.repairs.Records(r, a)
}

// Blocks returns the records of a raft entry to a node whose payload file is damaged. It also answers while this node
// is starting, because both may be waiting for each other. The shards are opened before the raft log.
func (s *service) Blocks(r *BlocksRequest, blocks *[]byte) error {
	if s.raftLog.DB() == nil {
		return errNotServing
	}
	if shard := s.router.shards.findHere(r.Shard); shard != nil {
		*blocks = shard.payloads.findHere(r, false)
	}
	return nil
}

// Reclaim frees the disk space of trimmed records, for a node that reads the shard at this one.
func (s *service) Reclaim(id uint64, _ *int) error {
	shard := s.router.shards.findHere(id)
	if !s.life.serving.Load() || shard == nil {
		return errNotServing
	}
	return shard.reclaim()
}

// Contents is the result of a read for another node, or the reason why that was refused.
type Contents struct {
	Result  reads.Result
	Refusal Refusal

	pool *memory.Pool
	held int64 // bytes in pool
}

// Release implements peer.Releaser.
func (c *Contents) Release() { c.pool.Release(c.held) }

// Read reads a shard for a node whose own replica is missing or behind.
func (s *service) Read(r *reads.Request, a *Contents) (err error) {
	shard := s.router.shards.findHere(r.Shard)
	if !s.life.serving.Load() || shard == nil {
		return errNotServing
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(r.TimeoutMs)*time.Millisecond)
	defer cancel()
	a.pool = s.config.Memory.Pool(memory.Responses)
	a.held = r.Reserve(a.pool)
	if a.Result, err = shard.answer(ctx, r); err != nil {
		a.Refusal = refusalOf(err)
	}
	return nil
}

// CutMade describes a snapshot that this node keeps for another one, or has the reason why it made none.
type CutMade struct {
	ID, Index            uint64
	LogTimeMs, SizeBytes int64
	Renews               bool // always true; without it, release 0.5 does not renew the lease of the cut
	Refusal              Refusal
}

// Cut makes a snapshot of a shard for the backup of another node.
func (s *service) Cut(p *Place, made *CutMade) error {
	shard := s.router.shards.findHere(p.Shard)
	if !s.life.serving.Load() || shard == nil {
		return errNotServing
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(p.TimeoutMs)*time.Millisecond)
	defer cancel()
	cut, err := shard.cut(ctx, p.Index)
	if err != nil {
		made.Refusal = refusalOf(err)
		return nil
	}
	*made = CutMade{Index: cut.Index(), LogTimeMs: cut.LogTimeMs(), SizeBytes: cut.SizeBytes(), Renews: true}
	made.ID = s.backups.cuts.Add(cut)
	return nil
}

// CutPiece is a backup.Reply, or the reason why the request was refused.
type CutPiece struct {
	Piece     backup.Piece
	SizeBytes int64
	Refusal   Refusal
}

// ReadCut serves a snapshot to the backup of another node.
func (s *service) ReadCut(r *backup.Request, p *CutPiece) error {
	reply, err := s.backups.cuts.Serve(*r)
	p.Piece, p.SizeBytes = reply.Piece, reply.SizeBytes
	if err != nil {
		p.Refusal = refusalOf(err)
	}
	return nil
}

// Keep announces that an operator is making this node the leader of a shard. The node then remains the leader
// regardless of the priorities.
func (s *service) Keep(id uint64, _ *int) error {
	shard := s.router.shards.findHere(id)
	if !s.life.serving.Load() || s.life.ending.Load() || shard == nil {
		return errNotServing
	}
	shard.pin()
	return nil
}

// Divergence is sent by a node that stops because its state differs from that of the majority.
type Divergence struct{ Replica, Shard, Index uint64 }

// Diverged records that another node has diverged and stops.
func (s *service) Diverged(d *Divergence, _ *int) error {
	if p := s.router.peers.members().others[d.Replica]; p != nil {
		s.comparison.noteDiverged(p, d.Shard, d.Index)
	}
	return nil
}

// Mark is a request to propose a mark in a shard, see shard.mark.
type Mark struct {
	Shard     uint64
	HoldMs    int64
	TimeoutMs int64
}

// Marked is the raft index of a mark, or the reason why it was refused.
type Marked struct {
	Index   uint64
	Refusal Refusal
}

// Mark proposes a mark in a shard whose leader is this node.
func (s *service) Mark(m *Mark, done *Marked) (err error) {
	if !s.life.serving.Load() || !s.router.shards.leads(m.Shard) {
		done.Refusal = refusalOf(raftfault.NoQuorum(errNotLeading))
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(m.TimeoutMs)*time.Millisecond)
	defer cancel()
	done.Index, err = s.router.shards.of(m.Shard).mark(ctx, time.Duration(m.HoldMs)*time.Millisecond)
	if err != nil {
		done.Refusal = refusalOf(err)
	}
	return nil
}
