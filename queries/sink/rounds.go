package sink

import (
	"context"
	"errors"
	"fmt"

	"leat/internal/fault"
	"leat/log"
)

// A query over the tables of a source writes its results in rounds, each of which leads from one state of the database
// to another. A target with transactions gets whole rounds only. Other targets get the rows as they come.

// Rounds says where the rounds in the results of a query end. Errors are faults.
type Rounds interface {
	// Whole returns the offset at which the last whole round ends; nil if the query has no rounds or has not started.
	Whole() (*log.Offset, error)
	// Changed returns a channel that is closed when Whole may have changed.
	Changed() <-chan struct{}
}

// hasRounds reports whether the pump has to write whole rounds. A job stores its first checkpoint before its first
// results, so a negative answer holds for all rows that the log had before the call.
func (p *Pump) hasRounds() (bool, error) {
	if _, ok := p.writer.(RoundWriter); !ok || p.config.Rounds == nil {
		return false, nil
	}
	whole, err := p.config.Rounds.Whole()
	return whole != nil, err
}

// copyRounds is the loop of Run for a query with rounds.
func (p *Pump) copyRounds(ctx context.Context, w RoundWriter) error {
	for {
		changed := p.config.Rounds.Changed()
		whole, err := p.config.Rounds.Whole()
		if err != nil {
			return err
		}
		if whole == nil {
			return fault.New(fault.Unavailable, "not_ready", "the checkpoint of the query is gone")
		}
		switch wrote, err := p.writeRounds(ctx, w, *whole); {
		case errors.Is(err, ErrDiverged):
			continue
		case err != nil:
			return err
		case wrote:
			p.progressed = true
			p.config.Healthy()
			if err := p.yieldIfDue(ctx); err != nil {
				return err
			}
			continue
		}
		if p.config.ends() { // a rebuild has replaced the version, so a round that it has begun never ends
			err = w.Skip(ctx, p.config.End)
		}
		if err == nil {
			err = w.Rest(ctx)
		}
		if err != nil {
			return err
		}
		p.config.Healthy()
		if p.config.ends() {
			return nil
		}
		if err := p.yieldIfDue(ctx); err != nil {
			return err
		}
		if err := p.waitForRound(ctx, changed); err != nil {
			return err
		}
	}
}

// writeRounds writes the rounds before an offset in one transaction, and reports whether there was anything to do.
// While a sweep is due, nothing is written without it, because the target would then have rows of two runs.
func (p *Pump) writeRounds(ctx context.Context, w RoundWriter, whole log.Offset) (wrote bool, err error) {
	if p.config.Superseded {
		return false, nil
	}
	if p.sweeps = p.sweeps || p.config.Sweeper != nil && w.Diverged(); !p.sweeps {
		if whole <= w.Next() {
			return false, nil
		}
		_, err = w.WriteRound(ctx, whole, nil)
		return true, err
	}
	if end, ok := p.config.Sweeper.CaughtUp(ctx); !ok || whole < end {
		return false, p.config.Sweeper.Unreachable() // no rows are written meanwhile, so the status has to say why
	}
	var deleted int64
	s, err := p.planSweep(ctx, w)
	if err == nil {
		deleted, err = w.WriteRound(ctx, s.End(), s)
	}
	if errors.Is(err, ErrDiverged) || fault.CodeOf(err) == codeRowFailed {
		return false, err
	}
	return true, p.endSweep(ctx, deleted, err)
}

// waitForRound waits until another round may have ended. If the log has rows of an unfinished round, that round may end
// without any further rows. Otherwise it is enough to wait for the log, which changes less often than the documents of
// its shard.
func (p *Pump) waitForRound(ctx context.Context, changed <-chan struct{}) error {
	grown, err := p.config.Logs.Wait(p.config.LogTopic(), 0, p.writer.Next())
	if err != nil {
		return fmt.Errorf("wait for %s: %w", p.config.LogTopic(), err)
	}
	return p.await(ctx, grown, changed)
}
