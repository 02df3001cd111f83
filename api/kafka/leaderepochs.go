package kafka

import (
	"context"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"leat/log/bus"
)

// Most clients keep their position when the ID of a topic changes, but they do keep a leader epoch with each offset to
// detect a truncated log (KIP-320). So a topic has one epoch for its whole life, and a later topic of the same name has
// a higher one. To a client, the new topic is then the old one, truncated to offset 0:
//
//   - A read in an earlier epoch is fenced, and the client refreshes its metadata.
//   - OffsetForLeaderEpoch says that an earlier epoch ends at offset 0, and the client continues from there.
//   - A commit with an earlier epoch is discarded, see commitTarget.
const (
	noEpoch = -1
	// minEpoch is the lowest epoch of a topic. Lower ones are ignored: they are the default of a client, or have been
	// copied from Apache Kafka with an offset.
	minEpoch = 1 << 24
	// epochOrigin is the beginning of 2026, in Unix seconds.
	epochOrigin = 1_767_225_600
)

// epochOf returns the leader epoch of all partitions of a topic. Like idOf, it must never change.
//
// The number of the topic makes it grow within a cluster. The creation time makes it grow also if the cluster has been
// restored or replaced, because clients ignore metadata with a lower epoch than they have seen.
func epochOf(t bus.Topic) int32 {
	return int32(min(minEpoch+max(t.CreatedMs/1000-epochOrigin, 0)+int64(t.ID), math.MaxInt32))
}

// predates reports whether an epoch from a client is that of an earlier topic than t.
func predates(epoch int32, t bus.Topic) bool { return epoch >= minEpoch && epoch < epochOf(t) }

var errFencedEpoch = refuse(kerr.FencedLeaderEpoch.Code, "The topic has been deleted and created again")

// settleTopics waits briefly for topics that have been created through other nodes, at most once in a request.
func (r *call) settleTopics(ctx context.Context) {
	r.settled.Do(func() { catalogue{r.server.config.Node}.Settle(ctx) })
}

// topicAt returns the topic with a name. If the client's epoch shows that this node is behind, it first catches up.
func (r *call) topicAt(ctx context.Context, name string, epoch int32) (bus.Topic, bool) {
	t, found := r.server.config.Node.Topic(name)
	if epoch > epochOf(t) {
		r.settleTopics(ctx)
		return r.server.config.Node.Topic(name)
	}
	return t, found
}

// checkEpoch returns an error if the current epoch that a client has sent is that of a deleted topic. Otherwise it
// returns the epoch for the offsets in the response, which is noEpoch for a client that has sent none.
//
// Call it before a read. If the topic is replaced during the read, the client then finds that out with the next one.
func (r *call) checkEpoch(ctx context.Context, topic string, current int32) (int32, error) {
	if current < minEpoch || !r.sees(topic) {
		return noEpoch, nil
	}
	switch t, found := r.topicAt(ctx, topic, current); {
	case !found:
		return noEpoch, nil
	case predates(current, t):
		return noEpoch, errFencedEpoch
	default:
		return epochOf(t), nil
	}
}
