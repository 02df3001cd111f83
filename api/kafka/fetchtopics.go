package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/codecs/recordbatch"
	"leat/log/bus"
)

// fetchedTopic is a topic of a fetch, as it was when the request arrived.
type fetchedTopic struct {
	bus.Topic       // only the name is set if the request has a name that this node did not know
	err       error // for all of its partitions
}

// resolveTopics looks up the topics of the request, by name or by ID.
func (f *fetching) resolveTopics() {
	f.topics = make([]fetchedTopic, len(f.request.Topics))
	for i := range f.topics {
		asked, t := &f.request.Topics[i], &f.topics[i]
		if f.version >= fetchTopicIDs {
			t.Topic, t.err = f.resolveID(asked.TopicID)
			continue
		}
		t.Topic, _ = f.server.config.Node.Topic(asked.Topic)
		t.Name = asked.Topic
	}
}

// resolveID is like findTopicByID, but does not delay the other topics while the metadata shard has no leader. The ID
// is not reported as unknown then, because this node may be behind, and clients would take the topic for deleted.
func (f *fetching) resolveID(id topicID) (bus.Topic, error) {
	if err := f.allowAny(); err != nil {
		return bus.Topic{}, err
	}
	t, found := f.server.topicWithID(id)
	if !found {
		f.settleTopics(f.ctx)
		t, found = f.server.topicWithID(id)
	}
	if !found {
		leader, _ := f.server.config.Node.ShardLeader(bus.MetaShard)
		if leader == 0 || !f.server.brokers.serves(bus.MetaShard) {
			return bus.Topic{}, errNoLeader
		}
		return bus.Topic{}, errNoTopicID()
	}
	return t, f.allow(t.Name)
}

// gatherTopic returns the entry of a topic in the answer.
func (f *fetching) gatherTopic(
	ctx context.Context, t *fetchedTopic, asked *kmsg.FetchRequestTopic,
) kmsg.FetchResponseTopic {
	partitions := make([]kmsg.FetchResponseTopicPartition, len(asked.Partitions))
	for i := range partitions {
		p, out := &asked.Partitions[i], &partitions[i]
		*out = emptyPartition(p.Partition)
		if err := f.fillInEpoch(ctx, out, t, p); err != nil {
			f.fail(out, err)
		}
	}
	// Partitions are read by name, so the records may be those of a later topic unless this one still exists.
	if err := f.checkExists(t); err != nil {
		for i := range partitions {
			f.fail(&partitions[i], err)
		}
	}
	return kmsg.FetchResponseTopic{Topic: asked.Topic, TopicID: asked.TopicID, Partitions: partitions}
}

// fillInEpoch is like fill. It first checks that the client's position is not from a deleted topic, and it sets the
// leader epoch of the batches.
func (f *fetching) fillInEpoch(
	ctx context.Context, out *kmsg.FetchResponseTopicPartition, t *fetchedTopic, asked *kmsg.FetchRequestTopicPartition,
) (err error) {
	if t.err != nil {
		return t.err
	}
	epoch := asked.CurrentLeaderEpoch
	if epoch != epochOf(t.Topic) {
		if epoch, err = f.checkEpoch(ctx, t.Name, epoch); err != nil {
			return err
		}
	}
	if asked.FetchOffset > 0 && predates(asked.LastFetchedEpoch, t.Topic) {
		return f.fillDiverged(ctx, out, t.Name, asked)
	}
	p := bus.TopicPartition{Topic: t.Name, Partition: asked.Partition}
	if f.positions.carriedOver(p, t.ID, asked.FetchOffset) && asked.LastFetchedEpoch < minEpoch {
		return errOutOfRange
	}
	err = f.fill(ctx, out, t.Name, asked)
	if err == nil && t.ID != 0 && (f.version < fetchTopicIDs || epoch == noEpoch) {
		f.positions.remember(p, position{t.ID, asked.FetchOffset, out.HighWatermark})
	}
	if epoch != noEpoch {
		recordbatch.SetLeaderEpoch(out.RecordBatches, epoch)
	}
	return err
}

// fillDiverged tells a client whose last record is from a deleted topic that its epoch ends at offset 0. kafka-python
// depends on that, because it may fetch in a new epoch before it has validated its position.
func (f *fetching) fillDiverged(
	ctx context.Context, out *kmsg.FetchResponseTopicPartition, topic string, asked *kmsg.FetchRequestTopicPartition,
) error {
	p, err := f.status(ctx, topic, asked.Partition)
	out.HighWatermark, out.LastStableOffset, out.LogStartOffset = int64(p.End()), int64(p.Next), int64(p.First)
	out.DivergingEpoch.Epoch, out.DivergingEpoch.EndOffset, f.urgent = asked.LastFetchedEpoch, 0, true
	return err
}

// checkExists returns an error if a topic has been deleted since the request arrived.
func (f *fetching) checkExists(t *fetchedTopic) error {
	switch _, exists := f.server.config.Node.TopicByID(t.ID); {
	case exists || t.ID == 0:
		return nil
	case f.version >= fetchTopicIDs:
		return errNoTopicID()
	}
	return errNoTopic(t.Name)
}
