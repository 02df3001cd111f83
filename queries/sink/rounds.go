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

// roundWriter is a writer whose target can take any number of rows in one transaction.
type roundWriter interface {
	keyedWriter
	// writeRound writes all rows before an offset, or none. If s is not nil, it sweeps in the same transaction.
	writeRound(ctx context.Context, to log.Offset, s *sweep) (deleted int64, err error)
	// skip moves the position to an offset without writing the rows before it.
	skip(ctx context.Context, to log.Offset) error
}

// errDiverged means that a round was not written, because the target has turned out to need a sweep.
var errDiverged = errors.New("the table has to be filled again")

// hasRounds reports whether the pump has to write whole rounds. A job stores its first checkpoint before its first
// results, so a negative answer holds for all rows that the log had before the call.
func (p *Pump) hasRounds() (bool, error) {
	if _, ok := p.writer.(roundWriter); !ok || p.config.Rounds == nil {
		return false, nil
	}
	whole, err := p.config.Rounds.Whole()
	return whole != nil, err
}

// copyRounds is the loop of Run for a query with rounds.
func (p *Pump) copyRounds(ctx context.Context, w roundWriter) error {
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
		case errors.Is(err, errDiverged):
			continue
		case err != nil:
			return err
		case wrote:
			p.progressed = true
			p.config.Healthy()
			continue
		}
		if p.config.ends() { // a rebuild has replaced the version, so a round that it has begun never ends
			err = w.skip(ctx, p.config.End)
		}
		if err == nil {
			err = w.rest(ctx)
		}
		if err != nil {
			return err
		}
		if p.config.Healthy(); p.config.ends() {
			return nil
		}
		if err := p.waitForRound(ctx, changed); err != nil {
			return err
		}
	}
}

// writeRounds writes the rounds before an offset in one transaction, and reports whether there was anything to do.
// While a sweep is due, nothing is written without it, because the target would then have rows of two runs.
func (p *Pump) writeRounds(ctx context.Context, w roundWriter, whole log.Offset) (wrote bool, err error) {
	if p.config.Superseded {
		return false, nil
	}
	if p.sweeps = p.sweeps || p.config.Sweeper != nil && w.diverged(); !p.sweeps {
		if whole <= w.next() {
			return false, nil
		}
		_, err = w.writeRound(ctx, whole, nil)
		return true, err
	}
	if end, ok := p.config.Sweeper.CaughtUp(ctx); !ok || whole < end {
		return false, p.config.Sweeper.Unreachable() // no rows are written meanwhile, so the status has to say why
	}
	var deleted int64
	s, err := p.planSweep(ctx, w)
	if err == nil {
		deleted, err = w.writeRound(ctx, s.current[len(s.current)-1].To, s)
	}
	if f := fault.As(err); errors.Is(err, errDiverged) || f != nil && f.Code == codeRowFailed {
		return false, err
	}
	return true, p.endSweep(ctx, deleted, err)
}

// waitForRound waits until another round may have ended. If the log has rows of an unfinished round, that round may end
// without any further rows. Otherwise it is enough to wait for the log, which changes less often than the documents of
// its shard.
func (p *Pump) waitForRound(ctx context.Context, changed <-chan struct{}) error {
	grown, err := p.config.Logs.Wait(p.config.log(), 0, p.writer.next())
	if err != nil {
		return fmt.Errorf("wait for %s: %w", p.config.log(), err)
	}
	return p.await(ctx, grown, changed)
}
