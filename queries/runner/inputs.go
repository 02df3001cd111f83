package runner

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"time"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/catalogue"
	"leat/queries/engine"
	"leat/queries/engine/checkpoint"
	"leat/queries/engine/eventtime"
	"leat/queries/plan"
	"leat/queries/results/writers"
	"leat/queries/runner/failurerecord"
	"leat/queries/source"
	"leat/queries/spec"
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

// awaitCaughtUp waits until the upstream queries of version v have caught up. It works from the top of the chain down,
// so each query has to process what its own upstream queries have written by then. A query that caught up once and is
// now paused or failed does not block its readers. done has the IDs that were already visited.
func (u *Runner) awaitCaughtUp(ctx context.Context, r *Run, v *catalogue.Query, done map[string]bool) error {
	for i := range v.Reads {
		w := &v.Reads[i]
		if done[w.ID] {
			continue
		}
		done[w.ID] = true
		var backlog [][]log.Offset
		r.monitor.AwaitsWriter(w.Name)
		err := u.awaitWriter(ctx, w, func(q *catalogue.Query, saved *checkpoint.Checkpoint) (ready bool, err error) {
			if q.Parsed != nil && !saved.Completed && saved.WholeTables != "" && saved.WholeTables != tablesFingerprint(q) {
				return false, nil // it has adopted new columns, which its results do not have yet
			}
			if saved.Completed || q.Parsed == nil || q.Paused || failurerecord.Exists(u.docs, q) {
				return saved.CatchUp == nil, nil
			}
			if backlog == nil {
				if err = u.awaitCaughtUp(ctx, r, q, done); err == nil {
					backlog, err = u.backlogOf(ctx, q)
				}
				r.monitor.AwaitsWriter(w.Name)
			}
			// A query over a source may be blocked at an older cut. Its readers can start from that cut.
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
		case <-u.node.Clock.After(time.Second): // this node may have no replica of the shard
		}
	}
}

func errOutdated(writer string) error {
	return fault.New(fault.Unavailable, "not_ready", "query %q has just been rebuilt or restarted", writer)
}

// openSources waits until the job of r can read its upstream queries, and returns its topics and writers. A query over
// tables also waits until they have caught up, because it must not emit results of half a table. So does a rebuild at
// its first start, because it must not replace the current version before it has all rows.
func (u *Runner) openSources(r *Run, p *plan.Plan, starts bool) (engine.Topics, eventtime.Writers, error) {
	ctx := r.Context()
	if p.Tables || starts && r.query.Role == catalogue.Building {
		if err := u.awaitCaughtUp(ctx, r, r.query, map[string]bool{}); err != nil {
			return nil, nil, err
		}
	}
	if err := u.AwaitWriters(ctx, r.query.Reads); err != nil {
		return nil, nil, err
	}
	topics, found, err := u.config.Writers.Open(ctx, p, starts)
	if err != nil {
		return nil, nil, err
	}
	return topics, jobWriters{found}, nil
}

// jobWriters implements eventtime.Writers.
type jobWriters struct{ *writers.OfJob }

// Writer implements eventtime.Writers.
func (w jobWriters) Writer(ctx context.Context, source int) (eventtime.Writer, error) {
	return w.OfJob.Writer(ctx, source)
}

// ignoreIfOutdated returns the job's error err, unless the query has been deleted, or an upstream query has been
// rebuilt or restarted. Then err is only a consequence and not a failure, so it blocks until the run is stopped.
func (u *Runner) ignoreIfOutdated(r *Run, err error) error {
	if err == nil {
		return nil
	}
	_, missing := u.catalogue.Find(r.query.Name)
	if writer, _ := u.catalogue.Outdated(r.query); writer == "" && fault.KindOf(missing) != fault.NotFound {
		return err
	}
	r.monitor.JobEnded()
	<-r.Context().Done() // the sinks keep running until a rebuild replaces this version
	return context.Cause(r.Context())
}

// tablesFingerprint returns a hash of the keys and columns of the source tables that version v reads at cuts, directly
// or through other queries. It is empty if there are none.
func tablesFingerprint(v *catalogue.Query) string {
	var shapes []any
	for _, s := range v.Parsed.Topics() {
		if s.Table != nil && s.Described != nil {
			shapes = append(shapes, s.Described.Key, s.Described.Row.Stored())
		} else if s.Table != nil && s.Writer != nil && s.Writer.Sources != nil {
			shapes = append(shapes, s.Writer.Key, s.Writer.Row.Stored())
		}
	}
	if shapes == nil {
		return ""
	}
	hash := fnv.New64a()
	hash.Write(bus.EncodeDoc(shapes))
	return fmt.Sprintf("%016x", hash.Sum64())
}

// awaitMirrors runs before the first checkpoint of a query. If the query needs a start or end offset in a mirror, it
// waits until that mirror has all records of its Kafka topic.
func (u *Runner) awaitMirrors(r *Run, p *plan.Plan) error {
	defer r.monitor.AwaitsMirror(bus.Topic{})
	for i := range p.Sources {
		s := &p.Sources[i]
		topic, _ := u.topics.Topic(s.Topic)
		needsEnd := s.UntilEnd || s.Start.Kind == spec.StartLatest || s.Start.Kind == spec.StartTimestamp
		if !topic.Mirrored || !needsEnd {
			continue
		}
		r.monitor.AwaitsMirror(topic)
		err := u.config.AwaitSource(r.Context(), topic.Source(), []bus.Topic{topic})
		if why, ok := errors.AsType[source.NotCurrentError](err); ok {
			return fault.New(fault.Unavailable, "not_ready", "the query waits for the end of topic %q in Kafka, but %s",
				topic.Name, why)
		} else if err != nil {
			return err
		}
	}
	return nil
}
