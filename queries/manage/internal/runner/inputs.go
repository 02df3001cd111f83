package runner

import (
	"context"
	"errors"
	"time"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/plan"
	"leat/queries/source"
	"leat/queries/spec"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
	"leat/queries/stored/storedfailure"
)

// AwaitWriters waits until the upstream queries in reads have started, so that their logs exist.
func (u *Runner) AwaitWriters(ctx context.Context, reads spec.Pinned) error {
	for i := range reads {
		started := func(*catalogue.Query, *checkpoint.Checkpoint) (bool, error) { return true, nil }
		if err := u.awaitWriter(ctx, &reads[i], started); err != nil {
			return err
		}
	}
	return nil
}

// awaitCaughtUp waits until the upstream queries of version v have caught up with their inputs. It works in dependency
// order: it measures a query's backlog only after all queries upstream of that one have caught up. It does not wait for
// a paused, halted or failed query that has finished its initial catch-up. The set visited holds the IDs of the
// versions already checked.
func (u *Runner) awaitCaughtUp(ctx context.Context, r *Run, v *catalogue.Query, visited map[string]bool) error {
	for i := range v.Reads {
		w := &v.Reads[i]
		if visited[w.ID] {
			continue
		}
		visited[w.ID] = true
		var backlog [][]log.Offset
		r.monitor.AwaitsWriter(w.Name)
		err := u.awaitWriter(ctx, w, func(q *catalogue.Query, saved *checkpoint.Checkpoint) (ready bool, err error) {
			if q.NeedsUpgrade() { // it has no job, and its replacement waits for its readers
				return true, nil
			}
			if q.HasOutdatedResults(saved) {
				return false, nil
			}
			if saved.Completed || q.Parsed == nil || q.Paused || q.IsHalting() || storedfailure.Exists(u.docs, q) {
				// A halted query never catches up, and is replaced only when its readers have finished its last round.
				return saved.CatchUp == nil || q.IsHalting() && saved.HasRound(), nil
			}
			if backlog == nil {
				if err = u.awaitCaughtUp(ctx, r, q, visited); err == nil {
					backlog, err = u.backlogOf(ctx, q)
				}
				r.monitor.AwaitsWriter(w.Name)
			}
			// An upstream query over database tables may be blocked at an older cut. Its results at that cut are
			// consistent, so downstream queries need not wait until it has read its backlog.
			return saved.CatchUp == nil && (saved.FollowsSource() || saved.HasRead(backlog)), err
		})
		r.monitor.AwaitsWriter("")
		if err != nil {
			return err
		}
	}
	return nil
}

// backlogOf returns the offsets that q has to reach in order to have read all acknowledged records of its inputs.
func (u *Runner) backlogOf(ctx context.Context, q *catalogue.Query) ([][]log.Offset, error) {
	inputs := q.Parsed.Topics()
	for _, input := range inputs {
		if err := u.topics.Barrier(ctx, q.Shard, input.Topic); err != nil {
			return nil, err
		}
	}
	return u.config.Moments.Backlog(inputs)
}

// awaitWriter waits until the upstream query w has a checkpoint for which ready returns true.
func (u *Runner) awaitWriter(
	ctx context.Context, w *spec.Writer, ready func(*catalogue.Query, *checkpoint.Checkpoint) (bool, error),
) error {
	for {
		changed := u.catalogue.Changed()
		q, err := u.catalogue.Find(w.Name)
		if err != nil && fault.KindOf(err) != fault.NotFound {
			return err
		}
		if err != nil || q.ID != w.ID {
			return errOutdated(w.Name)
		}
		written := u.docs.DocsChanged(q.Shard)
		saved, version, err := checkpoint.Load(u.docs, q.Shard, q.ID)
		if err != nil {
			return err
		}
		if version > 0 {
			if ok, err := ready(q, &saved); ok || err != nil {
				return err
			}
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-changed:
		case <-written:
		// Poll as a fallback: a node without a replica of the shard is not notified of new checkpoints.
		case <-u.node.Clock.After(time.Second):
		}
	}
}

func errOutdated(writer string) error {
	return fault.New(fault.Unavailable, "not_ready", "query %q has just been rebuilt or restarted", writer)
}

// openSources waits until the upstream queries of r have started. It returns the interfaces through which the job
// accesses its input topics and its upstream queries. firstStart is true if the version has no checkpoint yet.
//
// In two cases openSources also waits until the upstream queries have caught up:
//   - The query reads tables, and must not emit results for a partly loaded table.
//   - A rebuild is starting. The new version must have all rows before it replaces the current one.
func (u *Runner) openSources(r *Run, p *plan.Plan, firstStart bool) (bus.Topics, engine.Writers, error) {
	ctx := r.Context()
	if p.Tables || firstStart && r.query.Role == catalogue.Building {
		if err := u.awaitCaughtUp(ctx, r, r.query, map[string]bool{}); err != nil {
			return nil, nil, err
		}
	}
	if err := u.AwaitWriters(ctx, r.query.Reads); err != nil {
		return nil, nil, err
	}
	topics, found, err := u.config.Writers.Open(ctx, p, firstStart)
	if err != nil {
		return nil, nil, err
	}
	return topics, found, nil
}

// ignoreIfOutdated returns the job's error err, unless the job is obsolete: its query has been deleted, or an upstream
// query has been rebuilt or restarted. The error of an obsolete job must not fail the query, so ignoreIfOutdated then
// blocks until r is stopped, and returns the cause of the stop.
func (u *Runner) ignoreIfOutdated(r *Run, err error) error {
	if err == nil {
		return nil
	}
	_, missing := u.catalogue.Find(r.query.Name)
	if writer, _ := u.catalogue.Outdated(r.query); writer == "" && fault.KindOf(missing) != fault.NotFound {
		return err
	}
	r.monitor.JobEnded()
	r.handover.halted.Store(true)
	<-r.Context().Done() // the sinks keep running until a rebuild replaces this version
	return context.Cause(r.Context())
}

// dependsOnEnd reports whether the range that a source reads depends on where its topic ends.
func dependsOnEnd(start spec.Start, untilEnd bool) bool {
	return untilEnd || start.Kind == spec.StartLatest || start.Kind == spec.StartTimestamp
}

// awaitMirrors waits until the mirrors whose ends p depends on have caught up with their Kafka topics. It is called
// only before the query's first checkpoint.
func (u *Runner) awaitMirrors(r *Run, p *plan.Plan) error {
	defer r.monitor.AwaitsMirror(bus.Topic{})
	for i := range p.Sources {
		s := &p.Sources[i]
		topic, _ := u.topics.Topic(s.Topic)
		if !topic.Mirrored || !dependsOnEnd(s.Start, s.UntilEnd) {
			continue
		}
		r.monitor.AwaitsMirror(topic)
		err := u.config.MirrorSources.Await(r.Context(), topic.Source(), []bus.Topic{topic})
		if why, ok := errors.AsType[source.NotCurrentError](err); ok {
			return fault.New(fault.Unavailable, "not_ready", "the query waits for the end of topic %q in Kafka, but %s",
				topic.Name, why)
		} else if err != nil {
			return err
		}
	}
	return nil
}
