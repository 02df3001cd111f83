package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/log/bus"
)

// offsetOrigin is what is known about the topic in which a client has reached an offset.
type offsetOrigin struct {
	epoch    int32   // the leader epoch that the client has sent with the offset
	assigned topicID // of the topic in which the member was assigned the partition; zero if that is unknown
}

// commitTarget returns the bus.GroupOffset.TopicID for a commit. stale is true if the offset is from an earlier topic
// of the same name. The epoch takes precedence, because a client may reach the new topic before its group does.
//
// A stale commit is acknowledged and not stored, as if it had arrived just before the deletion. Any error code would
// make test-clients either fail or retry until they time out.
func (r groupCall) commitTarget(
	ctx context.Context, g bus.GroupOffset, c bus.Commit, from offsetOrigin,
) (topic uint64, stale bool, err error) {
	t, found := r.topicAt(ctx, g.Topic, from.epoch)
	if !found {
		if _, err := r.shardOf(ctx, g.Topic, g.Partition); err != nil {
			return 0, false, err
		}
		if t, found = r.server.config.Node.Topic(g.Topic); !found {
			return 0, false, errNoTopic(g.Topic)
		}
	}
	if c.Offset < 0 || from.epoch == epochOf(t) { // a commit before the first record skips nothing in any topic
		return t.ID, false, nil
	}
	stale = predates(from.epoch, t) || from.assigned != topicID{} && from.assigned != idOf(t)
	if stale {
		r.server.groupStore.warn("a committed offset is discarded, because its topic has been deleted and created again",
			"group", g.Group, "topic", g.Topic)
	}
	return t.ID, stale, nil
}

// epochsOf returns the leader epochs of the topics of an OffsetFetch, by name. Call it before reading the offsets, so
// that no offset gets the epoch of a later topic.
//
// A request for all offsets names no topics, and so gets no epochs. Tools use it to copy offsets to other clusters.
func (r groupCall) epochsOf(ctx context.Context, asked []kmsg.OffsetFetchRequestGroupTopic) map[string]int32 {
	const firstWithEpochs = 5
	if r.version < firstWithEpochs || !r.software.usesEpochs() {
		return nil
	}
	epochs := make(map[string]int32)
	for _, topic := range asked {
		if t, found := r.server.config.Node.Topic(topic.Topic); found {
			epochs[t.Name] = epochOf(t)
		}
	}
	return epochs
}

// isWithin reports whether a committed offset is not beyond the end of its partition. Only such an offset gets an
// epoch. With any other, clients would assume a truncation and go to the end, instead of applying auto.offset.reset.
func (r groupCall) isWithin(g bus.GroupOffset, offset int64) bool {
	if offset < 0 {
		return false
	}
	p, err := r.server.config.Node.Partition(g.Topic, g.Partition)
	return err == nil && offset <= int64(p.End())
}
