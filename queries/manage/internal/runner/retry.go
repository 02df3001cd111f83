package runner

import (
	"context"
	"errors"
	"fmt"

	"leat/internal/fault"
	"leat/internal/tick"
	"leat/log"
	"leat/queries/output"
	"leat/queries/results"
	"leat/queries/results/sweep"
	"leat/queries/sink"
	"leat/queries/stored/catalogue"
)

// requestRetry applies catalogue.Entry.RetryBefore, and wakes the pump of the results if it has grown.
func (r *Run) requestRetry(before log.Offset) {
	if r.retryBefore.Swap(int64(before)) != int64(before) {
		tick.Signal(r.retryRequested)
	}
}

// runPump runs a pump for sink s until it ends or fails. Whenever it yields, the retry is written, and another pump
// continues. A replaced version only writes the rows that it has staged already.
func (u *Runner) runPump(r *Run, s catalogue.Sink, config sink.Config) (progressed bool, err error) {
	ctx, v := r.Context(), s.Version
	for {
		if config.View, err = u.copyOfView(ctx, s); err != nil {
			return progressed, err
		}
		if s.To.Log == output.Results && config.ID == v.ID {
			if config.Retries, err = u.retriesOf(r, v); err != nil {
				return progressed, err
			}
		}
		p := sink.New(config)
		err = p.Run(ctx)
		progressed = progressed || p.Progressed()
		if !errors.Is(err, sink.ErrYielded) {
			return progressed, err
		}
		if !config.Retries.Staged {
			if err := u.stage(ctx, r, p); err != nil {
				// Dead letters and results may be trimmed meanwhile, which is no reason for the query to fail.
				return progressed, fault.New(fault.Unavailable, "not_ready", "prepare a retry: %v", err)
			}
		}
		if err := config.WriteStaged(ctx); err != nil {
			return progressed, fmt.Errorf("send refused rows again: %w", err)
		}
	}
}

// retriesOf returns sink.Config.Retries for the results of version v.
func (u *Runner) retriesOf(r *Run, v *catalogue.Query) (retries sink.Retries, err error) {
	var staged log.Offset
	if r.retryBefore.Load() > 0 {
		if err = u.topics.Barrier(r.Context(), v.Shard); err == nil {
			retries.Staged, err = sink.HasStaged(u.topics, v.ID)
		}
		if err == nil {
			staged, err = results.Staged(u.docs, v)
		}
	}
	if v.Role == catalogue.Current {
		retries.IsDue, retries.Changed = func() bool { return r.retryBefore.Load() > int64(staged) }, r.retryRequested
	}
	return retries, err
}

// stage stages the rows that r has been asked to retry. p is the pump of its results, which has yielded.
func (u *Runner) stage(ctx context.Context, r *Run, p *sink.Pump) error {
	end := log.Offset(r.retryBefore.Load())
	q, err := u.catalogue.Find(r.query.Name)
	if err != nil {
		return err
	}
	if q.ID != r.query.ID || q.Resumes != r.query.Resumes {
		return errOutdated(q.Name)
	}
	if err := u.topics.Barrier(ctx, q.Shard); err != nil {
		return err
	}
	parts, err1 := results.PartsOf(u.docs, q, output.Dead)
	staged, err2 := results.Staged(u.docs, q)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	letters, err := results.Letters(u.topics, parts, max(staged, parts.RetriableFrom(q)), end)
	if err != nil {
		return err
	}
	if q.AppendingSink() != nil {
		return p.Stage(ctx, letters, end, nil)
	}
	current, err := (&sweep.Sweeper{Topics: u.topics, Docs: u.docs}).Version(ctx, q)
	if err != nil {
		return err
	}
	return p.Stage(ctx, letters, end, &current)
}
