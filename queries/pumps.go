package queries

import (
	"context"
	"math"

	"leat/codecs"
	"leat/internal/fault"
	"leat/log"
	"leat/queries/engine"
	"leat/queries/output"
	"leat/queries/sink"
)

// versionSink is a sink of one version of a query.
type versionSink struct {
	version *storedQuery
	to      sink.Sink
}

// startSinks starts a goroutine for each target that the versions of a query write to. The goroutine first copies the
// rows of the earlier versions, so that the target receives the rows in order.
func (u *runner) startSinks(r *queryRun, q *storedQuery) {
	type place struct{ log, target, address string }
	var order []place
	sinks := map[place][]versionSink{}
	for _, v := range q.withEarlier() {
		for _, to := range v.sinks {
			at := place{log: string(to.Log), target: to.String(), address: to.Address}
			if sinks[at] == nil {
				order = append(order, at)
			}
			sinks[at] = append(sinks[at], versionSink{v, to})
		}
	}
	for _, at := range order {
		r.goroutines.Go(func() { // continues after the job has ended
			if !r.awaitAdmission() {
				return
			}
			for _, s := range sinks[at] {
				u.pump(r, s)
			}
		})
	}
}

// pump copies rows to a sink until the query is stopped or, for an earlier version, all rows have been written. A
// permanent error makes the query fail, unless it concerns an earlier version.
func (u *runner) pump(r *queryRun, s versionSink) {
	v, to := s.version, s.to
	end, ok := u.endOf(r, s)
	if !ok || end == 0 {
		return
	}
	config := sink.Config{
		ID: v.ID, Shard: v.Shard, Sink: to, End: end, DeadLetters: r.query.ID, Logs: u.Topics, Docs: u.Docs, Topics: u.Sinks,
		Spaces: u.Spaces, Formats: u.Formats, Name: v.Name, Outside: u.Outside, Patience: &sink.Patience{}, Clock: u.Clock,
		StopOnError: v.spec.StopOnError,
		Healthy:     func() { r.monitor.sinkWorks(to) },
		RowType:     func(ctx context.Context) (*codecs.Type, error) { return u.rowType(ctx, v) },
	}
	if to.Log == output.Results && v.sweeps() {
		config.Owner = v.keyOwner()
		if v.role == current {
			config.Sweeper = &sweeper{ManagerConfig: &u.ManagerConfig, catalogue: u.catalogue, run: r}
		}
	}
	for i := range v.spec.Sources {
		config.Sources = append(config.Sources, v.spec.Sources[i].Topic)
	}
	r.monitor.sinkWaits(to, nil)
	defer r.monitor.sinkWorks(to)
	delay := firstRunBackoff
	for {
		p := sink.New(config)
		err := p.Run(r.ctx)
		if err == nil || r.ctx.Err() != nil {
			return
		}
		// A conflict is worth another attempt: another pump has written the progress, or the object to create exists by
		// now.
		if !fault.Retryable(err) && fault.KindOf(err) != fault.Conflict {
			u.Logger.Error("queries: a sink has failed", "query", v.Name, "sink", to.String(), "err", err)
			if v.role == replaced {
				return
			}
			r.end(stateFailed, err) // even if the job is completed
			u.recordFailure(r, err)
			r.stop()
			return
		}
		if p.Progressed() {
			delay = firstRunBackoff
		}
		if isTrouble(err, delay) {
			u.Logger.Warn("queries: a sink is tried again", "query", v.Name, "sink", to.String(), "err", err)
			r.monitor.sinkWaits(to, err)
		}
		if delay = u.backOff(r.ctx, max(delay, config.Patience.Wait())); r.ctx.Err() != nil {
			return
		}
	}
}

// endOf waits until the end of an earlier version's log is known. The log of the current version has none. ok is false
// if the query is stopped first.
func (u *runner) endOf(r *queryRun, s versionSink) (end log.Offset, ok bool) {
	if s.version.role != replaced {
		return math.MaxInt64, true
	}
	for {
		changed := u.Docs.DocsChanged(s.version.Shard)
		saved, _, err := engine.LoadCheckpoint(u.Docs, s.version.Shard, s.version.ID)
		if err == nil && saved.Ends != nil {
			return saved.Ends[s.to.Log], true
		}
		select {
		case <-changed:
		case <-r.ctx.Done():
			return 0, false
		}
	}
}
