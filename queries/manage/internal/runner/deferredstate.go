package runner

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/node/supervisor"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
	"leat/queries/stored/storedfailure"
)

// While a job works through a backlog, it defers saving its state, so its checkpoint may be a few seconds ahead of the
// saved state (see checkpoint.DeferredState). A job that is stopped saves its state first. If it crashes or fails
// instead, another job must recompute the state by replaying the records since the last save, with the spec that
// originally processed them. The replay starts as soon as the query has failed or is paused. Until it succeeds,
// ReplayGuard keeps those records from being deleted.

// originOf encodes the spec of version q for engine.Config.Origin. The job stores this value in its checkpoint, so that
// state that was not saved before a crash can be recomputed with the same plan, even after an edit.
func originOf(q *catalogue.Query) json.RawMessage {
	return bus.EncodeDoc(catalogue.Version{}.WithSpecOf(&q.Version))
}

// saveJobSuffix marks a job whose only purpose is to recompute and save state that an earlier job left unsaved. It is
// appended to engine.Config.Owner.
const saveJobSuffix = "-save"

// saveDeferred recomputes and saves the state that an earlier job of version q left unsaved. origin is the spec of that
// job. saveDeferred ignores the query's state size limits, because the earlier job may have failed by reaching one.
// This is safe: the recomputed state is no larger than the original.
func (u *Runner) saveDeferred(
	ctx context.Context, q *catalogue.Query, config engine.Config, origin json.RawMessage,
) error {
	var original catalogue.Version
	if err := json.Unmarshal(origin, &original); err != nil {
		return fault.New(fault.Corrupt, "corrupt_record", "the checkpoint of query %q: %w", q.Name, err)
	}
	p, err := u.catalogue.Compile(ctx, q.WithVersion(q.WithSpecOf(&original), q.Role))
	if err != nil {
		return err
	}
	p.MaxStateBytes, p.MaxDiskBytes = 0, 0
	config.Plan, config.Origin = p, origin
	config.Owner, config.Halt, config.RewriteEdit = config.Owner+saveJobSuffix, nil, 0
	return engine.NewJob(config).SaveDeferred(ctx)
}

// saveAfterFailure saves the state of version q after its job has failed permanently. attempt is the attempt number of
// the failed job.
func (u *Runner) saveAfterFailure(ctx context.Context, q *catalogue.Query, attempt int) {
	save := func() (err error) {
		defer u.node.Recover(fmt.Sprintf("saving the state of query %q", q.Name), &err)
		return u.saveStopped(ctx, q, attempt+1)
	}
	if err := save(); err != nil && ctx.Err() == nil {
		u.node.Logger.Warn("queries: the state of a failed query could not be saved", "query", q.Name, "err", err)
	}
}

// saveTask returns a task that recomputes and saves any state that the job of the paused version q left unsaved. That
// happens, for example, if q was paused right after a crash.
func (u *Runner) saveTask(q *catalogue.Query) supervisor.Task[struct{}] {
	save := func(ctx context.Context) {
		attempt := 0
		err := u.node.Retry(ctx, supervisor.Attempts{
			Name: fmt.Sprintf("saving the state of query %q", q.Name),
			Try: func() (progressed bool, err error) {
				attempt++
				return false, u.saveStopped(ctx, q, attempt)
			},
			Permanent: func(err error) bool { return !fault.Retryable(err) },
			Failed:    func(_ error, backoff time.Duration) time.Duration { return backoff },
		})
		if err != nil && ctx.Err() == nil {
			u.node.Logger.Warn("queries: the state of a paused query could not be saved", "query", q.Name, "err", err)
		}
	}
	return supervisor.Task[struct{}]{
		ID: q.ID, Shard: q.Shard, Revision: q.Resumes,
		Start: func(g *supervisor.Group) struct{} {
			g.Go(save)
			return struct{}{}
		},
	}
}

// saveStopped makes one attempt to recompute and save the unsaved state of a version that has no running job.
func (u *Runner) saveStopped(ctx context.Context, q *catalogue.Query, attempt int) error {
	if err := u.topics.Barrier(ctx, q.Shard); err != nil {
		return err
	}
	saved, _, err := checkpoint.Load(u.docs, q.Shard, q.ID)
	// Avoid a crash loop: do not retry an interrupted save, which may itself have crashed the node.
	if err != nil || saved.Deferred == nil || q.Crashes != nil && q.Crashes.Paused ||
		attempt == 1 && strings.HasSuffix(saved.Owner, saveJobSuffix) {
		return err
	}
	// Do not start a job if the query failed because unread records were deleted. When the query is resumed, the stored
	// failure status makes it skip those records. A new job would invalidate that status.
	if failed, err := storedfailure.Load(u.docs, q, saved.Generation); err != nil || failed.Deleted {
		return err
	}
	p, err := u.catalogue.Compile(ctx, q)
	if err != nil {
		return err
	}
	config := u.jobConfig(q, p, attempt)
	if q.AwaitsTakeover(&saved) {
		if config.Predecessor, _, err = u.describePredecessor(q, newHandover()); err != nil {
			return err
		}
	}
	return u.saveDeferred(ctx, q, config, saved.Deferred.Origin)
}
