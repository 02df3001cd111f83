// Package moments finds the end offsets that topics had at a given moment of log time, consistently across shards. It
// also distributes pins, which ask jobs to end a round at a given moment, so that reads see consistent results.
package moments

import (
	"context"
	"slices"
	"sync"
	"time"

	"leat/cluster/fsm"
	"leat/cluster/internal/raftfault"
	"leat/cluster/members"
	"leat/cluster/proposal"
	"leat/cluster/reads"
	"leat/cluster/routing"
	"leat/cluster/shards"
	"leat/cluster/state"
	"leat/internal/fault"
	"leat/internal/tick"
	"leat/log"
	"leat/log/bus"
)

const (
	// undecidedPause is the interval at which a shard is polled while a read waits for the outcome of a transaction.
	undecidedPause = 2 * time.Millisecond
	// maxAdvancePause caps each sleep in Advance. The sleep is based on this node's estimate of the shard's clock, which
	// may be wrong.
	maxAdvancePause = 2 * bus.MomentMs * time.Millisecond
)

// Service finds the end offsets of topics at a moment, and tracks the pins that this node knows. It is safe for
// concurrent use.
type Service struct {
	shards *shards.Set
	peers  *members.Peers
	router *routing.Router // forwards commands to the shard's leader
	pins   pinTable
}

// New returns the Service of a node. The router must be one that forwards commands to the leader, instead of failing
// with NotLeader.
func New(set *shards.Set, peers *members.Peers, forwarding *routing.Router) *Service {
	return &Service{shards: set, peers: peers, router: forwarding}
}

// shardEnds is a request for the end offsets of some partitions in one shard, together with its result.
type shardEnds struct {
	in   *shards.Shard
	read reads.Ends
	into []*log.Offset // into[i] receives the end offset of the partition read.IDs[i]
	// clientWritable is true if clients can write to one of the partitions, possibly in cross-shard transactions.
	clientWritable bool
	found          fsm.Ends
	err            error
}

// Ends returns the end offsets that topics had at the moment atMs, or their current ones if atMs is bus.Present. It
// reads from local replicas if they are up to date. Ends does not wait for shards that have yet to reach the moment,
// but lists them in the result's Awaited field.
func (m *Service) Ends(ctx context.Context, topics []string, atMs int64) (bus.Ends, error) {
	ends := bus.Ends{Offsets: make(map[string][]log.Offset, len(topics))}
	parts, err := m.groupByShard(ctx, topics, &ends)
	if err != nil {
		return ends, err
	}
	readEnds(ctx, parts, atMs)
	sharing, commitMs := 0, int64(0)
	for i := range parts {
		part := &parts[i]
		if fault.CodeOf(part.err) == reads.CodeNotOpen {
			return ends, m.explainNotOpen(topics, part)
		} else if part.err != nil {
			return ends, part.err
		}
		part.copyTo(&ends)
		for _, id := range part.found.Trimmed {
			if t := m.shards.Meta().Store.TopicByID(id); t != nil && !slices.Contains(ends.Trimmed, t.Name) {
				ends.Trimmed = append(ends.Trimmed, t.Name)
			}
		}
		if part.clientWritable {
			sharing, commitMs = sharing+1, max(commitMs, part.found.CommitMs)
		}
	}
	// Cross-shard transactions must appear atomic to a read of the current offsets. commitMs is the time of the latest
	// transaction commit in any client-writable shard. The caller must wait until each of these shards knows the outcome
	// of all transactions up to that time.
	ends.AwaitedMs = atMs
	if atMs == bus.Present && sharing > 1 {
		ends.AwaitedMs = commitMs
	}
	for _, part := range parts {
		if part.found.DecidedMs < ends.AwaitedMs && (part.clientWritable || atMs != bus.Present) {
			ends.Awaited = append(ends.Awaited, part.in.ID)
		}
	}
	return ends, nil
}

// readEnds reads the end offsets at atMs from each shard in parts, and stores the outcome in the same element of parts.
// Reads that go to other nodes run in parallel.
func readEnds(ctx context.Context, parts []shardEnds, atMs int64) {
	var remote sync.WaitGroup
	for i := range parts {
		part := &parts[i]
		part.read.AtMs = atMs
		if i == len(parts)-1 || !part.in.Reader.IsLacking() {
			part.load(ctx)
		} else {
			remote.Go(func() { part.load(ctx) })
		}
	}
	remote.Wait()
}

func (s *shardEnds) load(ctx context.Context) { s.found, s.err = reads.Do(ctx, s.in.Reader, s.read) }

// groupByShard groups the partitions of topics by shard. It also allocates ends.Offsets, for the caller to fill in.
func (m *Service) groupByShard(ctx context.Context, topics []string, ends *bus.Ends) (parts []shardEnds, _ error) {
	for _, name := range topics {
		t := m.shards.Topic(name)
		if t == nil {
			return nil, raftfault.UnknownTopic(name)
		}
		if ends.Offsets[name] != nil {
			continue
		}
		offsets := make([]log.Offset, len(t.Shards))
		ends.Offsets[name] = offsets
		for p, shard := range t.Shards {
			at := slices.IndexFunc(parts, func(part shardEnds) bool { return part.in.ID == shard })
			if at < 0 {
				at, parts = len(parts), append(parts, shardEnds{in: m.shards.Get(shard)})
			}
			part, id := &parts[at], state.PartitionID{Topic: t.ID, Partition: int32(p)}
			if err := part.in.Reader.ExpectPartition(ctx, id); err != nil {
				return nil, err
			}
			part.read.IDs, part.into = append(part.read.IDs, id), append(part.into, &offsets[p])
			part.clientWritable = part.clientWritable || !t.Internal && !t.Owned
			if t.Owned && !slices.Contains(part.read.Sources, t.Source()) {
				part.read.Sources = append(part.read.Sources, t.Source())
			}
		}
	}
	return parts, nil
}

// explainNotOpen builds the error for a read that failed because a partition is not open in its shard. The result is an
// unknown-topic error that names the partition's topic.
func (m *Service) explainNotOpen(topics []string, part *shardEnds) error {
	for _, id := range part.read.IDs {
		if t := m.shards.Meta().Store.TopicByID(id.Topic); t != nil && !part.in.Store.HasPartition(id) {
			return raftfault.UnknownTopic(t.Name)
		}
	}
	return raftfault.UnknownTopic(topics[0])
}

// copyTo merges the offsets, cuts and log time that were read from one shard into the overall result ends.
func (s *shardEnds) copyTo(ends *bus.Ends) {
	for i, offset := range s.found.Offsets {
		*s.into[i] = offset
	}
	if ends.Cuts == nil && len(s.found.Cuts) > 0 {
		ends.Cuts = map[string]bus.CutDoc{}
	}
	for i, doc := range s.found.Cuts {
		ends.Cuts[s.read.Sources[i]] = bus.CutDoc{Doc: doc, Base: s.found.Bases[i], Shard: s.in.ID}
	}
	ends.LogMs, ends.Lost = max(ends.LogMs, s.found.LogMs), ends.Lost || s.found.Lost
}

// AllShards reports which data shards have yet to reach the moment atMs, ignoring shards that are down. In the result,
// Awaited lists those shards, and LogMs is the highest log time of any shard that was read. The result has no offsets.
func (m *Service) AllShards(ctx context.Context, atMs int64) (bus.Ends, error) {
	ends := bus.Ends{AwaitedMs: atMs}
	for _, s := range m.shards.Data() {
		if s.IsDown() || !m.shards.IsOpen(s) {
			continue
		}
		e, err := reads.Do(ctx, s.Reader, reads.Ends{})
		if err != nil {
			return ends, err
		}
		ends.LogMs = max(ends.LogMs, e.LogMs)
		if e.LogMs < atMs {
			ends.Awaited = append(ends.Awaited, s.ID)
		}
	}
	return ends, nil
}

// ClockMs returns the current log time, according to the clock of a data shard that this node leads. It returns 0 if
// the node leads no data shard, because a follower's clock may be far off.
func (m *Service) ClockMs() int64 {
	for _, s := range m.shards.Data() {
		if s.Leads() {
			return s.Clock.NowMs()
		}
	}
	return 0
}

// advance is the singleflight key of Service.Advance: concurrent calls for the same shard and moment share one task.
type advance struct{ toMs int64 }

// Advance makes sure that a shard's log time reaches the moment toMs, by proposing a raft entry if no write arrives. It
// returns a channel that is closed when the shard may have made progress; the caller should then read the shard's end
// offsets again.
//
// seenMs is the log time that the caller has seen in another shard. The proposed entry moves log time to at least
// min(toMs, seenMs), so that a shard with a slow clock does not delay reads.
func (m *Service) Advance(shard uint64, toMs, seenMs int64) <-chan struct{} {
	s := m.shards.Get(shard)
	return s.Reader.Watch(advance{toMs}, func(ctx context.Context) error {
		for ticked := false; ; ticked = true {
			e, err := reads.Do(ctx, s.Reader, reads.Ends{})
			if err != nil || e.LogMs >= toMs && ticked {
				return err
			}
			if e.LogMs >= toMs {
				return tick.Sleep(ctx, undecidedPause)
			}
			nowMs := max(e.LogMs, seenMs)
			if !ticked {
				nowMs = max(nowMs, s.Clock.NowMs())
			}
			if err := tick.Sleep(ctx, min(time.Duration(toMs-nowMs)*time.Millisecond, maxAdvancePause)); err != nil {
				return err
			}
			if ticked || s.Store.LogTimeMs() >= toMs {
				return nil
			}
			encode := func(dst []byte) []byte { return proposal.EncodeAdvance(dst, min(toMs, seenMs)) }
			if _, err := m.router.Call(ctx, s, 2*proposal.CommandHeaderBytes, encode); err != nil {
				return err
			}
		}
	})
}
