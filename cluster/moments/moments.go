// Package moments finds the offsets at which topics end at a moment of log time, across shards. It also distributes
// pins, which ask queries to stop at a moment so that a reader gets a consistent view.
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
	"leat/cluster/version"
	"leat/internal/fault"
	"leat/internal/feature"
	"leat/internal/tick"
	"leat/log"
	"leat/log/bus"
)

const (
	// undecidedPause is how long Advance waits for a shard in which a transaction is being committed.
	undecidedPause = 2 * time.Millisecond
	// maxAdvancePause limits how long Advance waits for the clock of a shard, which this node may misjudge.
	maxAdvancePause = 2 * bus.MomentMs * time.Millisecond
)

// Service finds where topics end at a moment, and keeps the pins of moments. It is safe for concurrent use.
type Service struct {
	shards  *shards.Set
	peers   *members.Peers
	router  *routing.Router // forwards to the leader
	version *version.Tracker
	pins    pinTable
}

// New returns the Moments of a node. forwarding has to forward commands to other leaders.
func New(set *shards.Set, peers *members.Peers, forwarding *routing.Router, version *version.Tracker) *Service {
	return &Service{shards: set, peers: peers, router: forwarding, version: version}
}

// HasMoments reports whether the version of the cluster has moments. The other methods may be called only then.
func (m *Service) HasMoments(context.Context) bool {
	return m.version.Active().Has(feature.Moments)
}

// shardEnds is the part of a call of Ends that concerns one shard.
type shardEnds struct {
	in     *shards.Shard
	read   reads.Ends
	into   []*log.Offset // by read.IDs
	shared bool          // producers may write to one of the partitions, so a transaction may also be in other shards
	found  fsm.Ends
	err    error
}

// Ends returns where some topics end at a moment, or at bus.Present. It reads the replicas of this node as far as they
// are current, and does not wait for a moment to come.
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
		if part.shared {
			sharing, commitMs = sharing+1, max(commitMs, part.found.CommitMs)
		}
	}
	// At present, a transaction that one shard has committed has to be decided in all others.
	ends.AwaitedMs = atMs
	if atMs == bus.Present && sharing > 1 {
		ends.AwaitedMs = commitMs
	}
	for _, part := range parts {
		if part.found.DecidedMs < ends.AwaitedMs && (part.shared || atMs != bus.Present) {
			ends.Awaited = append(ends.Awaited, part.in.ID)
		}
	}
	return ends, nil
}

// readEnds sets found and err of each part. It asks other nodes in parallel.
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

// groupByShard groups the partitions of topics by their shards, and makes room for their offsets in ends.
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
			part.shared = part.shared || !t.Internal && !t.Owned
			if t.Owned && !slices.Contains(part.read.Sources, t.Source()) {
				part.read.Sources = append(part.read.Sources, t.Source())
			}
		}
	}
	return parts, nil
}

// explainNotOpen returns the error for a shard that lacks a partition. It names the topic of that partition.
func (m *Service) explainNotOpen(topics []string, part *shardEnds) error {
	for _, id := range part.read.IDs {
		if t := m.shards.Meta().Store.TopicByID(id.Topic); t != nil && !part.in.Store.HasPartition(id) {
			return raftfault.UnknownTopic(t.Name)
		}
	}
	return raftfault.UnknownTopic(topics[0])
}

// copyTo adds what has been found in the shard to the result.
func (s *shardEnds) copyTo(ends *bus.Ends) {
	for i, offset := range s.found.Offsets {
		*s.into[i] = offset
	}
	if ends.Cuts == nil && len(s.found.Cuts) > 0 {
		ends.Cuts = map[string]bus.CutDoc{}
	}
	for i, doc := range s.found.Cuts {
		cut := bus.CutDoc{Doc: doc, Shard: s.in.ID}
		if i < len(s.found.Bases) {
			cut.Base = s.found.Bases[i]
		}
		ends.Cuts[s.read.Sources[i]] = cut
	}
	ends.LogMs, ends.Lost = max(ends.LogMs, s.found.LogMs), ends.Lost || s.found.Lost
}

// AllShards is like Ends for no topics, but concerns all data shards that are not down. It sets only LogMs, and
// the shards whose log time has not reached the moment.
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

// ClockMs returns the log time that a write would get in a data shard that this node leads. It is 0 if there is none,
// because the clock of a follower may be far off.
func (m *Service) ClockMs() int64 {
	for _, s := range m.shards.Data() {
		if s.Leads() {
			return s.Clock.NowMs()
		}
	}
	return 0
}

// advance is the key under which the callers of Advance share its work.
type advance struct{ toMs int64 }

// Advance returns a channel that is closed when a shard may have decided more of the time before toMs. If nothing else
// moves its log time there, Advance does. seenMs is the log time of another shard, which this one then gets at least.
// So a shard whose clock is behind does not delay moments.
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
