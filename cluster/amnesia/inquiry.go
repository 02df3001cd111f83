package amnesia

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"leat/cluster/members"
	"leat/cluster/raftlog"
	"leat/internal/tick"
)

const (
	// askEvery is the interval at which a node with replicas on probation asks each member. It is shorter than an
	// election timeout.
	askEvery = 250 * time.Millisecond
	// askTimeout limits a call, and the connection attempt after a failed call.
	askTimeout = time.Second
	// taskVote names the obstacle of a replica with amnesia.
	taskVote = "elect the leader"
)

// Inquiry is the request for a Report. The names of its fields are part of the protocol.
type Inquiry struct {
	Member uint64   // the asking node
	Shards []uint64 // those of its replicas on probation
}

// Answer fills in this node's report for another one. It needs an open raft log, but no running replicas.
func (g *Guard) Answer(q *Inquiry, r *Report) error {
	r.Seen, r.Logs = g.config.Peers.Ledger.Of(q.Member), make(map[uint64]raftlog.Extent)
	for _, shard := range q.Shards {
		s := g.config.Shards.FindLocal(shard)
		if s == nil {
			continue
		}
		log, err := g.config.RaftLog.DB().Extent(shard, s.ReplicaID)
		if err != nil {
			return err
		}
		r.Logs[shard] = log
	}
	return nil
}

// Run asks the other members while any replica is on probation, until ctx ends.
func (g *Guard) Run(ctx context.Context) {
	var asking sync.WaitGroup
	defer asking.Wait()
	var busy sync.Map // the members that are being asked, so that a slow one delays no other
	for ctx.Err() == nil {
		waiting := g.review()
		if len(waiting) == 0 {
			tick.Receive(ctx.Done(), g.begun)
			continue
		}
		for _, other := range g.config.Peers.Members().OtherList {
			if _, isBusy := busy.LoadOrStore(other, true); !isBusy {
				asking.Go(func() {
					defer busy.Delete(other)
					g.inquire(ctx, other, waiting)
				})
			}
		}
		_ = tick.Sleep(ctx, askEvery) // the loop's condition sees the end of ctx
	}
}

// review returns the shards whose replicas are on probation, and reports those that rule 3 keeps from voting.
func (g *Guard) review() (waiting []uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for shard := range g.probations {
		p := g.onProbation(shard)
		if p == nil {
			continue
		}
		waiting = append(waiting, shard)
		var obstacle error
		if silent := p.silent(g.config.Peers.Members().OthersIn(shard)); p.hasAmnesia() && len(silent) > 0 {
			obstacle = fmt.Errorf("the data directory of this node is an old copy, and only an unreachable node may have "+
				"the missing writes: start %s, or restore the latest directory", strings.Join(silent, " and "))
		}
		g.config.Obstacles.Report(taskVote, shard, obstacle)
	}
	return waiting
}

// inquire asks a member about some shards, and passes the result to their probations.
func (g *Guard) inquire(ctx context.Context, other *members.Remote, waiting []uint64) {
	result, report := g.ask(ctx, other.ID, &Inquiry{Member: g.config.Peers.Identity.ReplicaID, Shards: waiting})
	if ctx.Err() != nil {
		return
	}
	results := make(map[uint64]contact)
	for _, shard := range waiting {
		results[shard] = result
		if result == answered && g.conflictsWith(shard, report.Logs[shard].Committed) {
			results[shard] = conflicting
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	isOldCopy := false
	for _, shard := range waiting {
		// A replica reports its progress only after its probation, so report.Seen is from before its start.
		p := g.onProbation(shard)
		if p == nil {
			continue
		}
		known := p.hasAmnesia()
		p.hear(other.ReplicaID, results[shard], report, time.Now())
		if p.isOutvoted(g.config.Peers.Members().OthersIn(shard)) {
			g.fail(errDiverged(shard, g.origins[shard]))
		}
		if p.hasAmnesia() && !known {
			isOldCopy = true
			g.config.Logger.Warn("the data directory is an old copy; the replica has to catch up before it votes freely",
				"shard", shard, "term", p.started.Term, "last_entry", p.started.Index,
				"known_term", p.forgotten.Term, "known_entry", p.forgotten.Index, "known_by", other.ID)
		}
	}
	if isOldCopy {
		g.noteOldCopy()
	}
}

// conflictsWith reports whether the committed entries of a shard's replica rule out one that a member has committed.
func (g *Guard) conflictsWith(shard uint64, committed raftlog.Position) bool {
	g.mu.Lock()
	o := g.origins[shard]
	g.mu.Unlock()
	// An error means that the entry has just been compacted. The next inquiry compares the snapshot instead.
	own, err := g.config.RaftLog.DB().Position(shard, o.replica, min(committed.Index, o.committed.Index))
	return err == nil && inConflict(own, committed)
}

// ask calls a member. The report is nil unless the member has answered.
func (g *Guard) ask(ctx context.Context, node string, q *Inquiry) (contact, *Report) {
	network, report := g.config.Peers.Network, new(Report)
	call, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	err := network.Call(call, node, "Recall", q, report)
	if err == nil {
		return answered, report
	}
	// A node accepts probes at once, and calls only when it has opened its raft log.
	probe, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	if _, err := network.Identify(probe, node); err != nil {
		return absent, nil
	}
	return awaited, nil
}
