package runner

import (
	"context"
	"fmt"
	"time"

	"leat/queries/node/supervisor"
	"leat/queries/results"
	"leat/queries/results/difference"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

// differenceTasks returns a task for each version of q that begins with a difference. The tasks are independent of the
// runs, because the query may be paused or replaced again before they are done.
func (u *Runner) differenceTasks(q *catalogue.Query) (tasks []supervisor.Task[struct{}]) {
	versions := q.WithEarlier()
	for i, v := range versions[1:] {
		if !v.HasDifference() || versions[i].Settled != nil { // a version is settled only after the next difference
			continue
		}
		task := difference.Task{Topics: u.topics, Docs: u.docs, Old: versions[i], Next: v, Turn: u.comparing}
		tasks = append(tasks, supervisor.Task[struct{}]{ID: v.ID, Shard: v.Shard, Start: func(g *supervisor.Group) struct{} {
			g.Go(func(context.Context) { u.writeDifference(g.Context(), task) })
			return struct{}{}
		}})
	}
	return tasks
}

// writeDifference waits for the takeover, and runs the task until it succeeds or ctx ends.
func (u *Runner) writeDifference(ctx context.Context, task difference.Task) {
	v := task.Next
	if _, ok := u.awaitCheckpoint(ctx, v, func(c *checkpoint.Checkpoint) bool { return !v.AwaitsTakeover(c) }); !ok {
		return
	}
	// Retry fails only if ctx ends. The next leader tries again.
	_ = u.node.Retry(ctx, supervisor.Attempts{
		Name: fmt.Sprintf("difference of query %q", v.Name),
		Try:  func() (bool, error) { return false, task.Run(ctx) },
		Failed: func(err error, backoff time.Duration) time.Duration {
			if shouldReport(err, backoff) {
				u.node.Logger.Warn("queries: the difference after a replacement is tried again", "query", v.Name, "err", err)
			}
			return backoff
		},
	})
}

// pumpDifference copies the difference of a version to its sink s, once it is done.
func (u *Runner) pumpDifference(r *Run, s catalogue.Sink) {
	var d results.Difference
	if _, ok := u.awaitCheckpoint(r.Context(), s.Version, func(*checkpoint.Checkpoint) bool {
		d, _, _ = results.LoadDifference(u.docs, s.Version) // after an error it is not done
		return d.Done
	}); !ok {
		return
	}
	u.pumpRange(r, s, logRange{id: catalogue.DifferenceID(s.Version.ID), start: d.StartOf(s.Version, &s.To), end: d.End})
}
