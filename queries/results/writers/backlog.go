package writers

import (
	"context"

	"leat/log"
	"leat/queries/catalogue"
	"leat/queries/engine/checkpoint"
)

// Backlog is what a query had yet to read at some moment: the ends of the partitions of each source.
type Backlog [][]log.Offset

// BacklogOf returns the present backlog of a query.
func (x *Index) BacklogOf(ctx context.Context, q *catalogue.Query) (ends Backlog, err error) {
	for _, source := range q.Parsed.Topics() {
		topic, _ := x.topics.Topic(source.Topic) // without it the query fails, which ends the wait for it
		if err := x.topics.Barrier(ctx, q.Shard, source.Topic); err != nil {
			return nil, err
		}
		own := make([]log.Offset, topic.Partitions)
		for p := range topic.Partitions {
			at, err := x.topics.Partition(source.Topic, p)
			if err != nil {
				return nil, err
			}
			own[p] = at.Next
		}
		ends = append(ends, own)
	}
	return ends, nil
}

// IsRead reports whether the query has read the backlog at a checkpoint. One that follows a source need not have,
// because its readers stop where a round ends, and the backlog may end in a part of a transaction.
func (b Backlog) IsRead(saved *checkpoint.Checkpoint) bool {
	if saved.FollowsSource() {
		return true
	}
	for i, ends := range b {
		read := saved.Sources[i].Partitions
		for p, end := range ends[:min(len(ends), len(read))] {
			if read[p].Offset < end && !read[p].Finished() {
				return false
			}
		}
	}
	return true
}
