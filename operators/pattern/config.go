package pattern

import (
	"leat/codecs"
	"leat/dataflow"
	"leat/operators/aggregates"
)

// Limits of a pattern.
const (
	MaxSteps  = 16
	MaxValues = 64 // of all steps together
	// MaxAttempts is the number of attempts that one key can have at a time. Further rows begin none, and the
	// operator fails if one of those might have been a match.
	MaxAttempts = 1000
)

// Config configures a Pattern.
//
// Its expressions do not read the incoming batches. Their first columns are the values of all steps, in order, and the
// following ones are the Inputs.
type Config struct {
	// Inputs are the columns that the operator reads. The first ones form the key, one for each element of KeyTypes.
	Inputs []Input
	// KeyTypes has the type of each part of the key whose values may contain decimals, and nil for the others.
	KeyTypes []*codecs.Type
	Steps    []Step

	// WithinMs is the span that a match must stay below, and the silence after which an alarm expires. It may be 0 if
	// ForMs is set and Clear is not.
	WithinMs int64
	// ForMs, unless it is 0, is the age at which an attempt matches. It does not exceed a WithinMs that is set.
	ForMs int64
	Clear *Condition // nil unless the matches are alarms

	// Names has the names of the output columns: the key, the values and, for alarms, the state.
	Names []string
	// NoValues are the values in a row that clears the alarm of another version, see Correct. The default is null.
	NoValues []codecs.Value
	// Step is the ID of the step in the plan, for errors.
	Step string

	Partitions int   // number of source partitions, 0 after an exchange
	Sources    []int // see held.Config
}

// Input is a column of the incoming batches.
type Input struct {
	Name   string // identifies the column across edits of the query
	Column int
}

// Step takes consecutive rows of a key.
type Step struct {
	When    Condition
	Rows    int64 // how many rows it needs; 0 only if it repeats and is not the first step
	Repeats bool  // it goes on taking rows while When holds
	Values  []aggregates.Spec
}

// Condition is a test of a row.
type Condition struct {
	Expr dataflow.Expr // returns a Bool; nil holds for every row
	// ReadsValues means that the result depends on the attempt, because Expr reads values of earlier steps.
	ReadsValues bool
	Inputs      []int // the indexes in Config.Inputs that Expr reads
}

// The states of an alarm.
const (
	Firing  = "firing"
	Cleared = "cleared"
	Expired = "expired"
)

// values returns the number of values of all steps.
func (c *Config) values() (n int) {
	for i := range c.Steps {
		n += len(c.Steps[i].Values)
	}
	return n
}

// attemptMs returns the time from the first row of an attempt to its deadline.
func (c *Config) attemptMs() int64 {
	if c.ForMs > 0 {
		return c.ForMs
	}
	return c.WithinMs
}

// finalStep returns the step whose required rows complete an attempt at once, or -1 if only a further row or the
// deadline does. An alarm does not wait for optional rows, because it would then fire when its cause is over.
func (c *Config) finalStep() int {
	last := len(c.Steps) - 1
	if c.ForMs > 0 || c.Clear == nil && c.Steps[last].Repeats {
		return -1
	}
	for c.Steps[last].Rows == 0 {
		last--
	}
	return last
}

// emitsAtDeadlines reports whether a deadline can cause output. If a condition reads values, an attempt can overtake an
// earlier one, and then waits for that one's deadline.
func (c *Config) emitsAtDeadlines() bool {
	for i := range c.Steps {
		if c.Steps[i].When.ReadsValues {
			return true
		}
	}
	return c.ForMs > 0 || c.Clear != nil || c.Steps[len(c.Steps)-1].Repeats
}
