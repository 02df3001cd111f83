package pattern

import (
	"fmt"
	"slices"

	"leat/dataflow"
	"leat/operators/aggregates"
	"leat/operators/internal/entry"
)

// attempt is a sequence of rows that may become a match.
type attempt struct {
	// deadline is when it ends. It is not before the deadline of an earlier attempt of its key. The match of a
	// firing key has the earliest time at which the alarm expires.
	deadline dataflow.Time
	// step is the current step, or the number of steps once all have ended. A step that does not repeat ends with its
	// last row.
	step int
	// count is the number of rows in the current step. It stops at Step.Rows, or at 1 if that is 0.
	count int64
	// matched means that the attempt is a match, unless an earlier attempt becomes one.
	matched bool
	// skipped is the number of later attempts that MaxAttempts has prevented, and that this one leads. They could win
	// only after this one's deadline, so it then becomes their stand-in.
	skipped int64

	// slot has the accumulators of the current step, if count is positive and the step has values.
	slot uint32
	// segment is another slot, for an attempt in a run.
	segment uint32

	values  []byte // the results of the ended steps, as package entry writes them; the bytes never change
	failure []byte // why one of them could not be computed; empty if all could
}

// standIn marks, in attempt.failure, an expired attempt that represents the attempts that MaxAttempts has dropped after
// it. It expires with the last of them, and matches if any of them would, but lacks their values. The text is stored.
const standIn = "the key had too many attempts"

// step is a Step with the accumulators of all attempts in memory that are in it.
type step struct {
	Step
	list     *aggregates.List // nil if there are no values
	groups   *aggregates.Groups
	free     []uint32            // the unused slots of groups, which have been reset
	operands aggregates.Operands // of the current row
	empty    []byte              // the results without rows
	parts    [1]aggregates.Partial
}

// steps are the steps of a pattern, in order.
type steps []step

func newSteps(c *Config) (steps, error) {
	all := make(steps, len(c.Steps))
	for i := range all {
		s := &all[i]
		s.Step = c.Steps[i]
		if len(s.Values) == 0 {
			continue
		}
		var err error
		if s.list, err = aggregates.Compile(s.Values); err != nil {
			return nil, fmt.Errorf("step %d of the pattern: %w", i+1, err)
		}
		if at := slices.IndexFunc(s.Values, hasNoFixedSize); at >= 0 {
			return nil, fmt.Errorf("step %d of the pattern: %s has no fixed size", i+1, s.Values[at].Text)
		}
		s.groups, s.operands = s.list.NewGroups(), s.list.NewOperands()
		slot := s.newSlot()
		s.empty, _ = s.appendResults(nil, slot) // only the sum of some rows can overflow
		s.freeSlot(slot)
	}
	return all, nil
}

func hasNoFixedSize(s aggregates.Spec) bool { return !aggregates.Named(s.Fn).HasFixedSize() }

func (s *step) newSlot() uint32 {
	if n := len(s.free); n > 0 {
		slot := s.free[n-1]
		s.free = s.free[:n-1]
		return slot
	}
	return s.groups.AddSlot(0)
}

func (s *step) freeSlot(slot uint32) {
	s.list.Reset(s.groups, slot)
	s.free = append(s.free, slot)
}

// appendResults appends the values of a slot. After an error it still appends all of them.
func (s *step) appendResults(dst []byte, slot uint32) (_ []byte, failure error) {
	s.parts[0] = s.groups.Partial(slot, 0)
	for i := range s.Values {
		v, err := s.list.Result(i, s.parts[:])
		if failure == nil {
			failure = err
		}
		dst = entry.AppendValue(dst, v)
	}
	return dst, failure
}

// hasSlot reports whether a.slot is in use.
func (all steps) hasSlot(a *attempt) bool { return a.count > 0 && all[a.step].list != nil }

// discard frees the slot of an attempt that is not in a run.
func (all steps) discard(a *attempt) {
	if all.hasSlot(a) {
		all[a.step].freeSlot(a.slot)
	}
}

// appendValues appends the values that an attempt would have if it went on to a later step.
func (all steps) appendValues(dst []byte, a *attempt, to int) (_ []byte, failure error) {
	dst = append(dst, a.values...)
	for i := a.step; i < to; i++ {
		if i == a.step && all.hasSlot(a) {
			dst, failure = all[i].appendResults(dst, a.slot)
		} else {
			dst = append(dst, all[i].empty...)
		}
	}
	return dst, failure
}

// hasRequiredRows reports whether an attempt could end without further rows.
func (all steps) hasRequiredRows(a *attempt) bool {
	for i, count := a.step, a.count; i < len(all); i, count = i+1, 0 {
		if count < all[i].Rows {
			return false
		}
	}
	return true
}

// leads reports whether an attempt that has taken the current row would stay in step with an attempt that begins with
// that row. No row can then end the earlier attempt without ending the later one, or complete only the later one.
func (all steps) leads(a *attempt) bool {
	next := 0 // the step of the later attempt
	if !all[0].Repeats && all[0].Rows == 1 {
		next = 1
	}
	if a.step != next || next == len(all) || !all[next].Repeats {
		return false
	}
	for i := range all {
		if all[i].When.ReadsValues {
			return false
		}
	}
	return true
}
