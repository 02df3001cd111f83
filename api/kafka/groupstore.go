package kafka

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/api/groups"
	"leat/api/kafka/assignment"
	"leat/api/kafka/coordinator"
	"leat/internal/arrival"
	"leat/internal/fault"
	"leat/internal/readscope"
	"leat/internal/tick"
	"leat/log/bus"
)

const (
	// recordPrefix is followed by the name of a group. The document is the JSON of its coordinator.Record.
	recordPrefix = "group/"
	// maxRecordBytes is the largest record with the metadata and the assignments of the members. A larger one is stored
	// without them, so its members have to join again after a change of the coordinator.
	maxRecordBytes = 2 << 20
	// announcedFor is how long other nodes take the members of a group for present if no node coordinates it. It has to
	// be longer than coordinator.Limits.Refresh.
	announcedFor = 5 * time.Minute
	// withdrawal is how long a member over HTTP may take to see that the group has members here.
	withdrawal = time.Second
	// warnEvery limits the warnings about groups, whose clients repeat a failed call many times a second.
	warnEvery = 10 * time.Second
)

// groupStore implements coordinator.Store with three documents in the group's own shard, DataShard(group): its record,
// its fence, and the list of its members that all nodes read (groups.ClientsKey). One transaction writes them,
// on the condition that the record is still the one that the coordinator has loaded. In old data, the last two may be
// newer than the record, so they take precedence. A groupStore is safe for concurrent use.
type groupStore struct {
	node    Node
	brokers brokers
	logger  *slog.Logger

	confirmed sync.Map     // by shard, the raft term in which this node as its leader has applied all earlier terms
	warnedAt  atomic.Int64 // Unix time in nanoseconds
}

// warn logs a warning, unless there has just been one.
func (s *groupStore) warn(message string, args ...any) {
	last, now := s.warnedAt.Load(), time.Now().UnixNano()
	if now-last >= int64(warnEvery) && s.warnedAt.CompareAndSwap(last, now) {
		s.logger.Warn(message, args...)
	}
}

// Term implements coordinator.Store.
func (s *groupStore) Term(group string) (term uint64, ok bool) {
	return s.brokers.coordinates(s.node.DataShard(group))
}

// confirm waits until this node can read everything that was acknowledged in a shard. A leader has to ask only once in
// its term, because all later writes pass through it.
func (s *groupStore) confirm(ctx context.Context, shard uint64) error {
	leader, term := s.node.ShardLeader(shard)
	if last, _ := s.confirmed.Load(shard); leader == s.node.ID() && last == term {
		return nil
	}
	err := s.node.Confirm(ctx, shard)
	if err == nil && leader == s.node.ID() {
		s.confirmed.Store(shard, term)
	}
	return err
}

// Load implements coordinator.Store.
func (s *groupStore) Load(ctx context.Context, group string) (r coordinator.Record, err error) {
	home := s.node.DataShard(group)
	if err := s.confirm(ctx, home); err != nil {
		return r, err
	}
	stored, recordErr := s.node.Doc(home, recordPrefix+group)
	announced, clientsErr := s.node.Doc(home, groups.ClientsKey(group))
	number, _, fenceErr := fences{s.node}.read(home, group)
	if err := errors.Join(recordErr, clientsErr, fenceErr); err != nil {
		return r, err
	}
	r = decodeRecord(stored)
	if r.Fence != number {
		r = coordinator.Record{Version: r.Version, Fence: number, ProtocolType: r.ProtocolType}
	}
	if announced.Version != 0 && r.Consumers == nil {
		adoptClients(&r, announced)
	} else if announced.Version == 0 && len(r.Members) > 0 {
		// The list has expired, so members over HTTP may have taken the group.
		taken, err := s.hasHTTPMembers(ctx, group)
		if taken {
			r.Members = nil
		}
		return r, err
	}
	return r, nil
}

// decodeRecord returns the record in a document. One that cannot be decoded counts as a record without members.
func decodeRecord(d bus.Doc) (r coordinator.Record) {
	if d.Version != 0 {
		r, _ = bus.DecodeDoc[coordinator.Record](d)
	}
	r.Version = d.Version
	return r
}

// adoptClients replaces the members of a record with those in the list of clients, if they are not the same. They then
// have to join again.
func adoptClients(r *coordinator.Record, announced bus.Doc) {
	clients, err := bus.DecodeDoc[[]groups.Client](announced)
	same := func(c groups.Client, m coordinator.MemberState) bool { return c.ID == m.ID }
	if err != nil || slices.EqualFunc(clients, r.Members, same) {
		return
	}
	r.Members, r.Stable = nil, false
	for _, c := range clients {
		session := time.Duration(c.SessionMs) * time.Millisecond
		r.Members = append(r.Members, coordinator.MemberState{ID: c.ID, Session: session, Rebalance: session})
	}
}

// hasHTTPMembers is like groups.HasMembers, but includes the members that have just joined or left at another node.
func (s *groupStore) hasHTTPMembers(ctx context.Context, group string) (bool, error) {
	ctx = readscope.With(ctx, readscope.All)
	for _, shard := range s.node.Shards() {
		s.node.Settle(ctx, shard.ID)
	}
	if err := ctx.Err(); err != nil {
		return false, err
	}
	return groups.HasMembers(s.node, group)
}

// Claim implements coordinator.Store, as groups.ClientsKey describes it.
func (s *groupStore) Claim(ctx context.Context, group string) error {
	taken, err := s.hasHTTPMembers(ctx, group)
	if err == nil && !taken {
		taken, err = s.announce(ctx, group)
	}
	switch {
	case err != nil:
		s.warn("a client cannot join a group", "group", group, "error", err)
	case taken:
		s.warn("a client cannot join a group that has members over HTTP", "group", group)
		return coordinator.InconsistentProtocol
	}
	return err
}

// announce stores an empty list of clients. If the group then has members over HTTP, it removes the list again.
func (s *groupStore) announce(ctx context.Context, group string) (taken bool, err error) {
	home, list := s.node.DataShard(group), clientsDoc(group, &coordinator.Record{})
	if _, err := s.node.Transact(ctx, bus.Txn{Shard: home, Puts: []bus.Doc{list}}); err != nil {
		return false, err
	}
	reading := readscope.With(ctx, readscope.All)
	for _, shard := range s.node.Shards() {
		if shard.LeaderID == 0 { // nobody can join there
			continue
		}
		if err := s.node.Confirm(reading, shard.ID); err != nil {
			return false, err
		}
	}
	// A member over HTTP that joined at the same time withdraws, unless it was first.
	for end := time.Now().Add(withdrawal); time.Now().Before(end) && ctx.Err() == nil; {
		if taken, err := groups.HasMembers(s.node, group); err != nil || !taken {
			return false, err
		}
		_ = tick.Sleep(ctx, 10*time.Millisecond) // the next round notices the end
	}
	_, err = s.node.Transact(ctx, bus.Txn{Shard: home, Deletes: []string{list.Key}})
	return true, err
}

// Save implements coordinator.Store.
func (s *groupStore) Save(ctx context.Context, group string, r *coordinator.Record) (version uint64, err error) {
	home, key := s.node.DataShard(group), recordPrefix+group
	ctx = arrival.NewContext(ctx, &arrival.Stamp{At: time.Now(), Shard: home})
	if _, here := s.Term(group); !here {
		return 0, coordinator.NotCoordinator
	}
	stored, recordErr := s.node.Doc(home, key)
	number, _, fenceErr := fences{s.node}.read(home, group)
	if err := errors.Join(recordErr, fenceErr); err != nil {
		return 0, err
	}
	if number > r.Fence {
		return 0, coordinator.NotCoordinator
	}
	t, value := bus.Txn{Shard: home, Fence: &bus.Fence{Key: key, Version: r.Version}}, encodeRecord(r)
	changed := r.Fence > 0 && !r.Optional && !bytes.Equal(value, stored.Value)
	if changed {
		t.Puts = append(t.Puts, bus.Doc{Key: key, Value: value})
	}
	if number != r.Fence {
		t.Puts = append(t.Puts, fenceDoc(group, r.Fence))
	}
	if len(r.Members) > 0 {
		t.Puts = append(t.Puts, clientsDoc(group, r))
	} else {
		t.Deletes = []string{groups.ClientsKey(group)}
	}
	t.Frees = !changed || len(r.Members) == 0 // on a full disk members can still stay and leave
	done, err := s.node.Transact(ctx, t)
	if bus.IsFenced(err) || fault.KindOf(err) == fault.NotLeader {
		return 0, coordinator.NotCoordinator
	}
	if err != nil {
		s.warn("the members of a group cannot be stored", "group", group, "error", err)
		return 0, err
	}
	if number != r.Fence && len(r.Members) > 0 {
		fences{s.node}.spread(ctx, group, r.Fence)
	}
	if !changed {
		return r.Version, nil
	}
	return done.Versions[0], nil
}

func encodeRecord(r *coordinator.Record) []byte {
	size := 0
	for _, m := range r.Members {
		size += len(m.Assignment)
		for _, p := range m.Protocols {
			size += len(p.Name) + len(p.Metadata)
		}
	}
	if size <= maxRecordBytes {
		if value := bus.EncodeDoc(r); len(value) <= maxRecordBytes {
			return value
		}
	}
	brief := *r
	brief.Stable, brief.Topics, brief.Members = false, nil, slices.Clone(r.Members)
	for i := range brief.Members {
		brief.Members[i].Protocols, brief.Members[i].Assignment = nil, nil
	}
	if r.Consumers != nil {
		brief.Consumers = &assignment.Stored{Epoch: r.Consumers.Epoch, Assignor: r.Consumers.Assignor}
	}
	return bus.EncodeDoc(brief)
}

// clientsDoc returns the document that tells all nodes which members a group has.
func clientsDoc(group string, r *coordinator.Record) bus.Doc {
	all := []groups.Client{}
	for _, m := range r.Members {
		client, assigned := groups.Client{ID: m.ID, SessionMs: m.Session.Milliseconds()}, kmsg.NewConsumerMemberAssignment()
		if r.Consumers != nil {
			// The ID that a client chooses says nothing to an operator, so it gets the same prefix as a classic one.
			client.ID, client.Partitions = cmp.Or(m.Instance, m.Client)+"-"+m.ID, r.Consumers.Partitions(m.ID)
		} else if r.ProtocolType == coordinator.ConsumerType && assigned.ReadFrom(m.Assignment) == nil {
			client.Partitions = make(map[string][]int32)
			for _, t := range assigned.Topics {
				client.Partitions[t.Topic] = t.Partitions
			}
		}
		all = append(all, client)
	}
	return bus.Doc{Key: groups.ClientsKey(group), Value: bus.EncodeDoc(all), TTLMs: announcedFor.Milliseconds()}
}

// delete deletes the documents of a group. The record goes last, so that a failed deletion can be repeated.
func (s *groupStore) delete(ctx context.Context, group string) error {
	if err := (fences{s.node}).deleteCopies(ctx, group); err != nil {
		return err
	}
	_, err := s.node.Transact(ctx, bus.Txn{
		Shard:   s.node.DataShard(group),
		Deletes: []string{recordPrefix + group, fenceKey(group), groups.ClientsKey(group)},
	})
	return err
}

// scan calls visit with each document of a shard that is about a group and has a prefix.
func (s *groupStore) scan(ctx context.Context, shard uint64, prefix string, visit func(string, bus.Doc)) error {
	const page = 100
	if err := s.confirm(ctx, shard); err != nil {
		return err
	}
	for after := prefix; ; {
		docs, err := s.node.DocsPage(shard, prefix, after, page)
		if err != nil {
			return fmt.Errorf("list the groups of shard %d: %w", shard, err)
		}
		for _, d := range docs {
			visit(d.Key[len(prefix):], d)
		}
		if len(docs) < page {
			return nil
		}
		after = docs[page-1].Key
	}
}

// shards returns the shards whose groups this node coordinates, with their terms.
func (s *groupStore) shards() map[uint64]uint64 {
	terms := make(map[uint64]uint64)
	for _, shard := range s.node.Shards() {
		if term, ok := s.brokers.coordinates(shard.ID); ok && shard.ID != bus.MetaShard {
			terms[shard.ID] = term
		}
	}
	return terms
}

// namesWithOffsets returns the groups that have committed in the topics that wanted accepts.
func (s *groupStore) namesWithOffsets(wanted func(topic string) bool) (map[string]bool, error) {
	const page = 10_000
	names := make(map[string]bool)
	for _, t := range s.node.ListTopics() {
		for after, more := "", wanted(t.Name); more; {
			some, err := s.node.Groups(t.Name, after, page)
			if err != nil {
				return nil, err
			}
			for _, after = range some {
				names[after] = true
			}
			more = len(some) == page
		}
	}
	return names, nil
}
