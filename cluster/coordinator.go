package cluster

import (
	"context"

	"leat/cluster/reads"
	"leat/cluster/shards"
	"leat/cluster/state"
	"leat/log/bus"
)

// participantHost implements participants.Host.
type participantHost struct{ consumers *Consumers }

func (h participantHost) AdmitGroup(ctx context.Context, s *shards.Shard, id state.GroupID) error {
	return h.consumers.admitGroup(ctx, s, id)
}

func (h participantHost) AdmitMetadata(ctx context.Context, g bus.GroupOffset, metadata string) error {
	return h.consumers.admitMetadata(ctx, g, metadata)
}

func (h participantHost) FinishCreation(ctx context.Context, topic string) error {
	return h.consumers.topics.finishCreation(ctx, topic)
}

// coordinatorView is the node as the coordinator of transactions sees it. It implements transactions.Shards and
// transactions.PartitionResolver.
type coordinatorView struct{ *Documents }

func (v coordinatorView) Leads(shard uint64) bool { return v.shards.Leads(shard) }

func (v coordinatorView) NowMs(shard uint64) int64 {
	if s := v.shards.FindLocal(shard); s != nil {
		return s.Clock.NowMs()
	}
	return v.shards.Meta().Clock.NowMs()
}

// ConfirmOthers is a read barrier for the given shard only. Documents.ConfirmOthers would also wait for the shards to
// which its partitions have moved. The coordinator does not need that, because transactional IDs never move.
func (v coordinatorView) ConfirmOthers(ctx context.Context, shard uint64) error {
	if v.shards.IsLone() {
		return v.Documents.ConfirmOthers(ctx, shard)
	}
	return v.shards.ConfirmShard(ctx, shard)
}

func (v coordinatorView) CountDocs(ctx context.Context, shard uint64, prefix string) (int, error) {
	return reads.Do(ctx, v.shards.Get(shard).Reader, reads.DocCount{Prefix: prefix})
}

func (v coordinatorView) Resolve(ctx context.Context, partitions []bus.TopicPartition) ([]state.PartitionID, []error) {
	ids, errs := make([]state.PartitionID, len(partitions)), make([]error, len(partitions))
	settled := false
	for i, p := range partitions {
		topic, _, err := v.shards.Locate(p.Topic, p.Partition)
		if err != nil && !settled { // the partition may be newer than this node's topic table
			v.shards.TryConfirm(ctx, bus.MetaShard)
			settled = true
			topic, _, err = v.shards.Locate(p.Topic, p.Partition)
		}
		errs[i] = err
		if err == nil {
			ids[i] = state.PartitionID{Topic: topic.ID, Partition: p.Partition}
		}
	}
	return ids, errs
}

func (v coordinatorView) TopicByID(id uint64) *state.Topic {
	return v.shards.Meta().Store.TopicByID(id)
}

// runCoordinator ends the transactions that their producers or other nodes have left unfinished, until ctx ends.
func (n *Node) runCoordinator(ctx context.Context) {
	n.Transactions.Run(ctx, func(err error) { n.obstacles.Report("end a transaction", 0, err) })
}
