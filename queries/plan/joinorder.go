package plan

import (
	"fmt"
	"slices"

	"leat/operators/aggregates"
	"leat/queries/relation"
	"leat/queries/spec"
	"leat/queries/spec/advice"
)

// A join marked relation.Join.Early emits pairs on arrival only if every later step processes them at once and in any
// order. Otherwise no result would come sooner, or the results would depend on timing.
//
// This choice determines how the join stores its rows, so changing these rules requires a new field in Choices.

// chooseArrival sets joinStep.onArrival, stage.hasPairs and Plan.PairsOnArrival.
func (p *Plan) chooseArrival() {
	for _, s := range slices.Backward(p.stages) { // the choice for a join depends on the joins after it
		for _, j := range slices.Backward(s.joins()) {
			j.onArrival = j.asksForArrival(s) && p.whyJoinWaits(s, j) == ""
			p.PairsOnArrival = p.PairsOnArrival || j.onArrival
		}
	}
	for _, s := range p.stages {
		if s.groups != nil || s.rows.IsTable() {
			continue
		}
		s.hasPairs = slices.ContainsFunc(s.joins(), func(j *joinStep) bool { return j.onArrival }) ||
			slices.ContainsFunc(s.sources[0].inputs, func(input *stage) bool { return input.hasPairs })
	}
}

func (j *joinStep) asksForArrival(s *stage) bool {
	return j.Early && !s.rows.OverTables() && !s.names.Choices.OrderedJoins
}

// whyJoinWaits returns the reason why a join of s cannot pair its rows on arrival, or "" if it can.
func (p *Plan) whyJoinWaits(s *stage, j *joinStep) string {
	switch {
	case j.Table:
		return "a newer version of the right row may still arrive"
	case j.Once:
		return "an earlier right row may still arrive"
	case j.Type == relation.Anti:
		return "it writes only rows without a partner"
	case j.Type == relation.Semi && j.filter != nil && !j.OnlyTimeBounds:
		// Its dead letters and joins.Comparison need all right rows.
		return "it is a semi join with a further condition"
	}
	return p.whyStepsWait(s, s.steps[slices.Index(s.steps, step(j))+1:], map[*stage]bool{})
}

const needsOrderedRows = "a later step needs its rows in the order of event time"

// whyStepsWait is like whyJoinWaits, for the steps of s that receive the pairs. seen has the stages whose readers have
// already been checked.
func (p *Plan) whyStepsWait(s *stage, steps []step, seen map[*stage]bool) string {
	for _, next := range steps {
		switch next := next.(type) {
		case *sourceStep, *filter, *earlyFilter, *lookup, *unnest:
		case *resultStep, *asTable:
			return ""
		case *joinStep:
			if !next.onArrival {
				return "a later join waits for it"
			}
			return ""
		case *groupStep:
			return next.whyWaits()
		case *stageOutput:
			return p.whyReadersWait(s, seen)
		default:
			return needsOrderedRows
		}
	}
	return ""
}

// whyReadersWait applies whyStepsWait to every stage that reads the given one.
func (p *Plan) whyReadersWait(of *stage, seen map[*stage]bool) string {
	if seen[of] {
		return ""
	}
	seen[of] = true
	for _, s := range p.stages {
		for _, from := range s.sources {
			if !slices.Contains(from.inputs, of) {
				continue
			}
			if from.read.Merges() || relation.Is[relation.Latest](from.read) {
				return needsOrderedRows
			}
			steps := s.steps
			if s.join != nil {
				steps = []step{s.join.steps[max(0, from.number-1)]}
			}
			if reason := p.whyStepsWait(s, slices.Concat(from.steps, steps), seen); reason != "" {
				return reason
			}
		}
	}
	return ""
}

// whyWaits is like whyJoinWaits, for an aggregation that receives the pairs.
func (g *groupStep) whyWaits() string {
	if !g.Early {
		return "the groups after it write only final rows"
	}
	for i := range g.aggregates {
		if a := &g.aggregates[i]; (aggregates.Spec{Fn: a.Fn}).DiffersForTables() {
			return a.String() + " depends on the order of the rows"
		}
	}
	return ""
}

// arrivalNotices warns about joins that wait for the watermark although the query asks for pairs on arrival. If the
// query emits changes of groups, it does not warn about kinds of joins that can never pair on arrival.
func (p *Plan) arrivalNotices() (notices spec.Warnings) {
	for _, s := range p.stages {
		for _, j := range s.joins() {
			if j.onArrival || !j.asksForArrival(s) || p.Changes && (j.Table || j.Once || j.Type == relation.Anti) {
				continue
			}
			notices = append(notices, fmt.Sprintf("step %q waits for the watermark in spite of %s, because %s",
				s.id(j.id()), p.Subject().Spell(advice.Set("emit", "changes")), p.whyJoinWaits(s, j)))
		}
	}
	return notices
}

// needsNoOrder reports whether the results of the stage are independent of the order of joined rows within a window,
// see joins.Config.Unordered. The window then has the same dead letters, though perhaps in another order.
//
// An edit that keeps the state cannot change the answer, see statecompat.Grouping.LacksTimes.
func (j *joinStep) needsNoOrder(s *stage) bool {
	if j.TumblingMs == 0 {
		return false
	}
	if j.Once || j.Type.Filters() && j.filter != nil {
		return false // the order decides which row matches first, and which failing pair becomes the dead letter
	}
	for _, next := range s.steps[slices.Index(s.steps, step(j))+1:] {
		switch next := next.(type) {
		case *filter, *lookup:
		case *groupStep:
			specs, _ := next.specs(s, s.layout, nil) // groupStep.build reports the errors
			list, err := aggregates.Compile(specs)
			return err == nil && list.InAnyOrder() && j.fitsPanesOf(next.Window)
		default:
			return false
		}
	}
	return false
}

// fitsPanesOf reports whether all rows in one window of the join fall into the same aggregation windows of w.
func (j *joinStep) fitsPanesOf(w *relation.Window) bool {
	size, every := sizeAndSlide(w)
	switch {
	case isSession(w) || size == 0:
		return false
	case j.Calendar == nil && w.Calendar == nil:
		return size%j.TumblingMs == 0 && every%j.TumblingMs == 0
	case j.Calendar == nil || w.Calendar == nil:
		return false
	}
	return calendarText(j.Calendar) == calendarText(w.Calendar)
}
