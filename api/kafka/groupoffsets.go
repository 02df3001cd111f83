package kafka

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/api/kafka/assignment"
	"leat/api/kafka/coordinator"
	"leat/internal/fault"
	"leat/internal/readscope"
	"leat/log"
	"leat/log/bus"
)

// Offsets has the methods of a node for the committed offsets of groups, and for the documents about groups.
type Offsets interface {
	// SetCommit sets a group's offset, forward or back.
	SetCommit(ctx context.Context, g bus.GroupOffset, c bus.Commit, fence *bus.Fence) error
	// Commits returns the latest commit at each place, nil where there is none. pending says for each place whether an
	// open transaction has stored an offset there.
	Commits(ctx context.Context, places []bus.GroupOffset) (commits []*bus.Commit, pending []bool, err error)
	DeleteCommit(ctx context.Context, g bus.GroupOffset) error
	DeleteGroup(ctx context.Context, topic, group string) (known bool, err error)
	Groups(topic, after string, limit int) ([]string, error)
	Doc(shard uint64, key string) (bus.Doc, error)
	DocsPage(shard uint64, prefix, after string, limit int) ([]bus.Doc, error)
	DataShard(hint string) uint64
	Transact(ctx context.Context, t bus.Txn) (bus.TxnResult, error)
}

const (
	// The offset that a group commits is that of the next record to Kafka's clients, and that of the last processed one
	// in the log and over HTTP.
	nextToLast = 1
	// maxCommitMetadata is the longest string that every version of OffsetFetch can return.
	maxCommitMetadata = math.MaxInt16
	// notFoundFrom is the first version of OffsetCommit in which neither an unknown group nor a stale epoch is an illegal
	// generation.
	notFoundFrom = 9
	// groupErrorFrom is the first version of OffsetFetch with an error code for the whole group.
	groupErrorFrom = 2
)

// commitOffsets answers OffsetCommit.
func (r groupCall) commitOffsets(q *kmsg.OffsetCommitRequest) (*kmsg.OffsetCommitResponse, error) {
	ctx, cancel := context.WithTimeout(r.ctx, groupTimeout)
	defer cancel()
	member, code := memberOf(q.Group, q.MemberID, q.InstanceID, q.Generation), r.confirmGroup(ctx, q.Group)
	var permit coordinator.Permit
	if code == 0 {
		var partitions []assignment.Partition
		for _, t := range q.Topics {
			for _, p := range t.Partitions {
				partitions = append(partitions, assignment.Partition{Topic: t.Topic, Index: p.Partition})
			}
		}
		var refusal coordinator.Code
		permit, refusal = r.server.groups.Committing(ctx, member, partitions...)
		code = int16(refusal)
	}
	answer := kmsg.NewPtrOffsetCommitResponse()
	commits := r.workers()
	for _, asked := range q.Topics {
		topic := kmsg.OffsetCommitResponseTopic{Topic: asked.Topic}
		topic.Partitions = make([]kmsg.OffsetCommitResponseTopicPartition, len(asked.Partitions))
		for i := range asked.Partitions {
			p, out := &asked.Partitions[i], &topic.Partitions[i]
			out.Partition, out.ErrorCode = p.Partition, r.commitCode(code)
			if code == 0 {
				commits.Go(func() { out.ErrorCode = r.commitCode(r.commit(ctx, member, permit, asked.Topic, p)) })
			}
		}
		answer.Topics = append(answer.Topics, topic)
	}
	commits.Wait()
	return answer, nil
}

// commitCode translates an error code for the version of OffsetCommit.
func (r groupCall) commitCode(code int16) int16 {
	if r.version < notFoundFrom && (code == kerr.GroupIDNotFound.Code || code == kerr.StaleMemberEpoch.Code) {
		return kerr.IllegalGeneration.Code
	}
	return code
}

// commit commits the offset of one partition, and returns the error code.
func (r groupCall) commit(
	ctx context.Context, m coordinator.Member, permit coordinator.Permit, topic string,
	p *kmsg.OffsetCommitRequestTopicPartition,
) int16 {
	c, refusal := r.acceptCommit(topic, p.Offset, p.Metadata)
	if refusal != 0 {
		return refusal
	}
	g := bus.GroupOffset{Group: m.Group, Topic: topic, Partition: p.Partition}
	partition := assignment.Partition{Topic: topic, Index: p.Partition}
	for !permit.Stale[partition] {
		target, stale, err := r.commitTarget(ctx, g, c, offsetOrigin{p.LeaderEpoch, permit.Topics[partition]})
		if stale || err != nil {
			return groupCode(err)
		}
		g.TopicID = target
		err = r.storeCommit(ctx, g, c, permit.Fence)
		if !errors.Is(err, errSuperseded) {
			return groupCode(err)
		}
		code := r.server.groups.Overtaken(ctx, m, permit.Fence+1)
		if code == coordinator.OK {
			permit, code = r.server.groups.Committing(ctx, m, partition)
		}
		if code != coordinator.OK {
			return int16(code)
		}
	}
	return int16(coordinator.StaleEpoch)
}

// acceptCommit converts an offset of a request to a commit. The error code is 0 unless it is refused.
func (r groupCall) acceptCommit(topic string, offset int64, metadata *string) (bus.Commit, int16) {
	c := bus.Commit{Offset: log.Offset(max(offset, 0) - nextToLast), Negative: min(offset, 0), Metadata: orEmpty(metadata)}
	switch {
	case r.allow(topic) != nil:
		return c, kerr.TopicAuthorizationFailed.Code
	case len(c.Metadata) > maxCommitMetadata:
		return c, kerr.OffsetMetadataTooLarge.Code
	}
	return c, 0
}

// conditionOf returns what a commit with a value of the fence depends on, which is nil if the value is negative. again
// says that the previous result was out of date.
func (r groupCall) conditionOf(ctx context.Context, g bus.GroupOffset, fence int32, again bool) (*bus.Fence, error) {
	shard, err := r.shardOf(ctx, g.Topic, g.Partition)
	if err != nil || fence < 0 {
		return nil, err
	}
	return fences{r.server.config.Node}.condition(ctx, shard, g.Group, fence, again)
}

// storeCommit stores a commit. The error is errSuperseded if the fence of the group no longer has the given value.
func (r groupCall) storeCommit(ctx context.Context, g bus.GroupOffset, c bus.Commit, fence int32) error {
	// The condition fails if the fence has just advanced, but also if the partition has moved or this node was behind.
	for again := false; ; again = true {
		condition, err := r.conditionOf(ctx, g, fence, again)
		if err == nil {
			err = r.server.config.Node.SetCommit(ctx, g, c, condition)
		}
		if !bus.IsFenced(err) || ctx.Err() != nil {
			return err
		}
	}
}

// shardOf returns the shard of a partition that users can reach. It only waits if this node does not know it.
func (r *call) shardOf(ctx context.Context, topic string, partition int32) (uint64, error) {
	if err := ctx.Err(); err != nil {
		return 0, err
	}
	if t, _ := r.server.config.Node.Topic(topic); !t.Internal {
		if at, ok := r.server.config.Node.Locate(topic, partition); ok {
			return at.Shard, nil
		}
	}
	p, err := r.partition(ctx, topic, partition)
	return p.Shard, err
}

// storedCommit is the result of Offsets.Commits for one place.
type storedCommit struct {
	commit  *bus.Commit
	pending bool
}

// allCommits returns the commits of a group in the topics that are wanted, sorted by topic and partition. The
// commit is nil for a partition whose only offset is in an open transaction.
func (r groupCall) allCommits(
	ctx context.Context, group string, wanted func(topic string) bool,
) ([]bus.GroupOffset, []storedCommit, error) {
	var places []bus.GroupOffset
	ctx = readscope.With(ctx, readscope.All)
	r.server.config.Node.Settle(ctx, bus.MetaShard)
	for _, t := range r.server.config.Node.ListTopics() {
		if wanted(t.Name) {
			for p := range t.Partitions {
				places = append(places, bus.GroupOffset{Group: group, Topic: t.Name, Partition: p})
			}
		}
	}
	commits, pending, err := r.server.config.Node.Commits(ctx, places)
	var found []storedCommit
	for i, c := range commits {
		if c != nil || pending[i] {
			places[len(found)] = places[i]
			found = append(found, storedCommit{c, pending[i]})
		}
	}
	return places[:len(found)], found, err
}

// fetchOffsets answers OffsetFetch. Without topics, it is asked for all offsets of a group.
func (r groupCall) fetchOffsets(q *kmsg.OffsetFetchRequest) (*kmsg.OffsetFetchResponse, error) {
	ctx, cancel := context.WithTimeout(r.ctx, groupTimeout)
	defer cancel()
	answer := kmsg.NewPtrOffsetFetchResponse()
	if q.Version >= 8 {
		for _, asked := range q.Groups {
			found, err := r.groupOffsets(ctx, asked, q.RequireStable)
			if err != nil {
				return nil, err
			}
			answer.Groups = append(answer.Groups, found)
		}
		return answer, nil
	}
	asked := kmsg.OffsetFetchRequestGroup{Group: q.Group}
	if q.Topics != nil {
		asked.Topics = []kmsg.OffsetFetchRequestGroupTopic{}
	}
	for _, t := range q.Topics {
		asked.Topics = append(asked.Topics, kmsg.OffsetFetchRequestGroupTopic{Topic: t.Topic, Partitions: t.Partitions})
	}
	found, err := r.groupOffsets(ctx, asked, q.RequireStable)
	answer.ErrorCode = found.ErrorCode
	if found.ErrorCode != 0 && q.Version < groupErrorFrom {
		found.Topics = offsetsAsked(asked.Topics, func(string) int16 { return found.ErrorCode })
	}
	for _, t := range found.Topics {
		topic := kmsg.OffsetFetchResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.OffsetFetchResponseTopicPartition(p))
		}
		answer.Topics = append(answer.Topics, topic)
	}
	return answer, err
}

// groupOffsets returns the answer to OffsetFetch for one group.
//
// If a shard is unavailable, the whole group gets COORDINATOR_LOAD_IN_PROGRESS, the only code that all clients retry
// here. Java's consumer gives up after a code for a partition. After NOT_COORDINATOR or COORDINATOR_NOT_AVAILABLE,
// librdkafka never starts its assigned partitions. It does retry after a disconnect, and looks up the coordinator, so
// it is disconnected if the group has moved.
func (r groupCall) groupOffsets(
	ctx context.Context, asked kmsg.OffsetFetchRequestGroup, stable bool,
) (out kmsg.OffsetFetchResponseGroup, err error) {
	out.Group, out.ErrorCode = asked.Group, r.checkGroup(asked.Group)
	if out.ErrorCode == 0 {
		out.ErrorCode = r.prepareFetch(ctx, &asked)
	}
	switch {
	case out.ErrorCode != 0:
	case asked.Topics == nil:
		out.Topics, err = r.allOffsets(ctx, asked.Group, stable)
	default:
		out.Topics, err = r.someOffsets(ctx, asked, stable)
	}
	if err != nil || out.ErrorCode == kerr.CoordinatorNotAvailable.Code {
		out.ErrorCode, out.Topics = kerr.CoordinatorLoadInProgress.Code, nil
	}
	if out.ErrorCode == kerr.NotCoordinator.Code && r.software.isLibrdkafka() {
		return out, errClose
	}
	size := 0
	for _, t := range out.Topics {
		for _, p := range t.Partitions {
			size += groupEntryBytes + len(*p.Metadata)
		}
	}
	return out, r.charge(size)
}

// prepareFetch returns the error code for a member that may not fetch offsets; 0 if it may.
//
// It brings the fence up to date in the shards of the partitions, which may have been unavailable when the member got
// them. So no commit of a previous owner succeeds after the member has read the offsets.
func (r groupCall) prepareFetch(ctx context.Context, asked *kmsg.OffsetFetchRequestGroup) int16 {
	fence, code := r.fenceForFetch(ctx, asked)
	if code != coordinator.OK || fence < 0 {
		return int16(code)
	}
	node, shards := r.server.config.Node, make(map[uint64]bool)
	if asked.Topics == nil {
		for _, shard := range node.Shards() {
			shards[shard.ID] = true
		}
		delete(shards, bus.MetaShard)
	}
	for _, t := range asked.Topics {
		for _, p := range t.Partitions {
			if at, ok := node.Locate(t.Topic, p); ok {
				shards[at.Shard] = true
			}
		}
	}
	for shard := range shards {
		_, err := fences{node}.condition(ctx, shard, asked.Group, fence, false)
		if fault.KindOf(err) == fault.DiskFull && asked.MemberID == nil {
			continue // offsets stay readable, and the shard refuses commits too
		}
		if err != nil && !errors.Is(err, errSuperseded) {
			return kerr.CoordinatorNotAvailable.Code
		}
	}
	return 0
}

// fenceForFetch returns the fence that the shards need before a client reads offsets, or -1 for none. Members of a
// classic group do not identify themselves, so any client that names its partitions may be their new owner.
func (r groupCall) fenceForFetch(ctx context.Context, asked *kmsg.OffsetFetchRequestGroup) (int32, coordinator.Code) {
	if asked.MemberID != nil && asked.MemberEpoch >= 0 {
		fence, code := r.server.groups.Fetching(ctx, memberOf(asked.Group, *asked.MemberID, nil, asked.MemberEpoch))
		if code != coordinator.OK || fence >= 0 {
			return fence, code
		}
	}
	if asked.Topics == nil {
		return -1, coordinator.OK
	}
	node := r.server.config.Node
	fence, version, err := fences{node}.readLatest(ctx, node.DataShard(asked.Group), asked.Group)
	switch {
	case err != nil:
		return -1, coordinator.NotAvailable
	case version == 0: // the group has never had members
		return -1, coordinator.OK
	}
	return fence, coordinator.OK
}

func (r groupCall) allOffsets(
	ctx context.Context, group string, stable bool,
) (all []kmsg.OffsetFetchResponseGroupTopic, _ error) {
	places, commits, err := r.allCommits(ctx, group, r.sees)
	for i, g := range places {
		if commits[i].commit == nil {
			continue
		}
		if len(all) == 0 || all[len(all)-1].Topic != g.Topic {
			all = append(all, kmsg.OffsetFetchResponseGroupTopic{Topic: g.Topic})
		}
		topic, c := &all[len(all)-1], commits[i]
		topic.Partitions = append(topic.Partitions, fetchedOffset(g.Partition, c.commit, stable && c.pending))
	}
	return all, err
}

func (r groupCall) someOffsets(
	ctx context.Context, asked kmsg.OffsetFetchRequestGroup, stable bool,
) ([]kmsg.OffsetFetchResponseGroupTopic, error) {
	all := offsetsAsked(asked.Topics, func(topic string) int16 { return codeOf(r.allow(topic)) })
	var places []bus.GroupOffset
	// A partition is read once, however often it is named: its metadata may be large.
	entries := make(map[bus.GroupOffset][]*kmsg.OffsetFetchResponseGroupTopicPartition)
	for _, t := range all {
		for i, p := range t.Partitions {
			if p.ErrorCode != 0 {
				continue
			}
			g := bus.GroupOffset{Group: asked.Group, Topic: t.Topic, Partition: p.Partition}
			if entries[g] = append(entries[g], &t.Partitions[i]); len(entries[g]) == 1 {
				places = append(places, g)
			}
		}
	}
	epochs := r.epochsOf(ctx, asked.Topics)
	commits, pending, err := r.server.config.Node.Commits(ctx, places)
	for i, c := range commits {
		found := fetchedOffset(places[i].Partition, c, stable && pending[i])
		if epoch, known := epochs[places[i].Topic]; known && r.isWithin(places[i], found.Offset) {
			found.LeaderEpoch = epoch
		}
		for _, entry := range entries[places[i]] {
			*entry = found
		}
	}
	return all, err
}

// offsetsAsked returns an entry without an offset for each partition of a request, with the error code of its topic.
func offsetsAsked(
	asked []kmsg.OffsetFetchRequestGroupTopic, codeFor func(topic string) int16,
) (all []kmsg.OffsetFetchResponseGroupTopic) {
	for _, t := range asked {
		topic, none := kmsg.OffsetFetchResponseGroupTopic{Topic: t.Topic}, fetchedOffset(0, nil, false)
		none.ErrorCode = codeFor(t.Topic)
		for _, none.Partition = range t.Partitions {
			topic.Partitions = append(topic.Partitions, none)
		}
		all = append(all, topic)
	}
	return all
}

// fetchedOffset returns the entry of a partition in the answer to OffsetFetch; c is nil if there is no commit. If the
// offset is unstable, the client asks again until the transaction that may change it has ended.
func fetchedOffset(partition int32, c *bus.Commit, unstable bool) kmsg.OffsetFetchResponseGroupTopicPartition {
	var code int16
	if unstable {
		c, code = nil, kerr.UnstableOffsetCommit.Code
	}
	if c == nil {
		c = &bus.Commit{Negative: -1}
	}
	return kmsg.OffsetFetchResponseGroupTopicPartition{
		Partition: partition, Offset: cmp.Or(c.Negative, int64(c.Offset+nextToLast)), LeaderEpoch: -1, Metadata: &c.Metadata,
		ErrorCode: code,
	}
}

// deleteOffsets answers OffsetDelete. A group of consumers may have members, if none of them subscribes to the topic.
func (r groupCall) deleteOffsets(q *kmsg.OffsetDeleteRequest) (*kmsg.OffsetDeleteResponse, error) {
	ctx, cancel := context.WithTimeout(r.ctx, groupTimeout)
	defer cancel()
	answer := kmsg.NewPtrOffsetDeleteResponse()
	if answer.ErrorCode = r.confirmGroup(ctx, q.Group); answer.ErrorCode != 0 {
		return answer, nil
	}
	d, code := r.describe(ctx, q.Group)
	switch {
	case code != 0:
		answer.ErrorCode = code
	case !d.Exists:
		answer.ErrorCode = kerr.GroupIDNotFound.Code
	case len(d.Members) > 0 && d.ProtocolType != coordinator.ConsumerType:
		answer.ErrorCode = kerr.NonEmptyGroup.Code
	}
	if answer.ErrorCode != 0 {
		return answer, nil
	}
	deletions := r.workers()
	for _, asked := range q.Topics {
		topic := kmsg.OffsetDeleteResponseTopic{Topic: asked.Topic}
		topic.Partitions = make([]kmsg.OffsetDeleteResponseTopicPartition, len(asked.Partitions))
		code := codeOf(r.allow(asked.Topic))
		if code == 0 && subscribes(d.Members, asked.Topic) {
			code = kerr.GroupSubscribedToTopic.Code
		}
		for i, p := range asked.Partitions {
			g, out := bus.GroupOffset{Group: q.Group, Topic: asked.Topic, Partition: p.Partition}, &topic.Partitions[i]
			out.Partition, out.ErrorCode = p.Partition, code
			if code == 0 {
				deletions.Go(func() { out.ErrorCode = groupCode(r.deleteOffset(ctx, g)) })
			}
		}
		answer.Topics = append(answer.Topics, topic)
	}
	deletions.Wait()
	for _, t := range answer.Topics { // clients only try again after a code for the whole group
		for _, p := range t.Partitions {
			if p.ErrorCode == kerr.CoordinatorNotAvailable.Code {
				answer.ErrorCode, answer.Topics = p.ErrorCode, nil
			}
		}
	}
	return answer, nil
}

// subscribes reports whether one of the members reads a topic, or may do so because its subscription is not known.
func subscribes(members []coordinator.MemberState, topic string) bool {
	return slices.ContainsFunc(members, func(m coordinator.MemberState) bool {
		return m.Protocols == nil || slices.ContainsFunc(m.Protocols, func(p coordinator.Protocol) bool {
			_, found := slices.BinarySearch(p.Topics, topic)
			return found
		})
	})
}

// deleteOffset deletes the offset of one partition.
func (r groupCall) deleteOffset(ctx context.Context, g bus.GroupOffset) error {
	if _, err := r.shardOf(ctx, g.Topic, g.Partition); err != nil {
		return err
	}
	return r.server.config.Node.DeleteCommit(ctx, g)
}
