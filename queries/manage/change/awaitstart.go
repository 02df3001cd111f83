package change

import (
	"context"
	"slices"
	"time"

	"leat/queries/spec"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

// startTimeout is how long a call waits for the first checkpoint of a query.
const startTimeout = 3 * time.Second

// AwaitBegin waits until a query with "start": "latest" has stored its start offsets, so that the query reads every
// record that is appended after the call. The job chooses these offsets when it starts, perhaps on another node. If
// that takes longer than startTimeout, AwaitBegin returns a warning. It returns at once if the query is paused or has a
// different "start".
func (s *Service) AwaitBegin(ctx context.Context, name string) spec.Warnings {
	q, err := s.catalogue.Find(name)
	if err != nil || q.Paused || s.runsNoJobs {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for _, v := range q.Jobs() {
		if v.Unreadable == nil && slices.ContainsFunc(v.Parsed.Topics(), startsAtLatest) && !s.awaitCheckpoint(ctx, v) {
			return spec.Warnings{`the query has not started yet, and "start": "latest" skips the records that are produced ` +
				`before it starts: wait until its status is "running"`}
		}
	}
	return nil
}

// awaitStartOffsets gives a query that is about to be paused up to startTimeout to store its start offsets. Without
// them it would choose its start when it is resumed, and not notice the records that have been deleted in between.
func (s *Service) awaitStartOffsets(ctx context.Context, name string) {
	q, err := s.catalogue.Find(name)
	if err != nil || q.Paused || s.runsNoJobs || s.statuses.HasFailed(q) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	s.awaitCheckpoint(ctx, q) // otherwise the status has a warning
}

func startsAtLatest(s *spec.Source) bool { return s.Start.Kind == spec.StartLatest }

// awaitCheckpoint waits until version v has a checkpoint. It returns false if ctx ends first.
func (s *Service) awaitCheckpoint(ctx context.Context, v *catalogue.Query) bool {
	for {
		changed := s.docs.DocsChanged(v.Shard)
		if _, version, _ := checkpoint.Load(s.docs, v.Shard, v.ID); version != 0 {
			return true
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}
