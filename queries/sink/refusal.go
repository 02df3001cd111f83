package sink

import (
	"context"
	"fmt"
	"time"

	"leat/internal/fault"
	"leat/log"
	"leat/queries/output"
)

// Policy says what a sink does at a row that its target cannot take.
type Policy uint8

const (
	Wait       Policy = iota // try the row again until the target takes it
	DeadLetter               // write a dead letter, and continue
	Stop                     // make the query fail
)

// PolicyOf returns the policy of a spec with "on_error": "stop", with a topic in "on_error", or with neither.
func PolicyOf(stops, hasTopic bool) Policy {
	switch {
	case stops:
		return Stop
	case hasTopic:
		return DeadLetter
	}
	return Wait
}

// CodeRefused is the code of the retryable error with which a sink waits at a row.
const CodeRefused = "row_refused"

const codeRowFailed = "row_failed"

// Refuse applies the policy to a row that the target cannot take. If it returns nil, the writer has to turn the row
// into a dead letter. Otherwise the writer must not pass the row.
func (c *Config) Refuse(row Skip) error {
	switch c.OnRefusal {
	case DeadLetter:
		return nil
	case Stop:
		return fault.New(fault.Unprocessable, codeRowFailed, `stopped at row %d of the results: %s; "on_error" is "stop"`,
			row.Offset, row.Reason)
	}
	if c.Patience != nil {
		c.Patience.refused = true
	}
	return fault.New(fault.Unavailable, CodeRefused, "row %d of the results is refused: %s", row.Offset, row.Reason)
}

// IsOutdated reports whether the writer has to ignore the refusal of a row, because a later row in the log replaces it
// in the target. So correcting the input ends a wait.
func (c *Config) IsOutdated(row log.Offset) bool {
	return c.OnRefusal == Wait && c.Patience != nil && c.Patience.outdated.has(row)
}

// Patience is what a sink remembers about the answers of its target between two attempts. The successive pumps of a
// sink share it, one after the other.
type Patience struct {
	Wait time.Duration // for which the target has asked before the next attempt

	refused    bool // since outdated was computed
	outdated   Omitted
	nextSearch time.Time
}

// findOutdated prepares Config.IsOutdated after a refusal. It reads the whole backlog, so it takes at most a tenth of
// the time for which a sink waits.
func (p *Pump) findOutdated(ctx context.Context) (err error) {
	c, began := &p.config, p.config.Clock.Now()
	memory := c.Patience
	keepsLastRow := c.Sink.Changes && c.Sink.Key != nil && !c.Sink.WritesRecords()
	if memory == nil || !memory.refused || !keepsLastRow || began.Before(memory.nextSearch) {
		return nil
	}
	own, err := c.Partition()
	if err != nil {
		return err
	}
	outdated, err := p.findReplaced(ctx, min(own.Next, c.End))
	if err != nil {
		return fmt.Errorf("look for corrections of a refused row: %w", err)
	}
	memory.refused, memory.outdated = false, outdated
	memory.nextSearch = began.Add(10 * c.Clock.Now().Sub(began))
	return nil
}

// Skip is a row that could not be written.
type Skip struct {
	Offset log.Offset `json:"offset"` // in the log
	Reason string     `json:"reason"`
}

// NewSkip describes a row that the target cannot take because of an error.
func NewSkip(offset log.Offset, err error) *Skip {
	return &Skip{Offset: offset, Reason: output.Truncate(err.Error(), output.MaxReasonBytes)}
}
