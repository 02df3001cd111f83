package change

import (
	"slices"

	"leat/queries/plan"
	"leat/queries/plan/statecompat"
	"leat/queries/results/sweep"
	"leat/queries/stored/catalogue"
)

// continuedAlarms returns Handover.Alarms for a plan next that takes over from q, whose plan is old. An alarm continues
// one with the same key, preferably that of the same step. It is a loss if one of old is not continued.
func continuedAlarms(q *catalogue.Query, old, next *plan.Plan) (numbers map[string]int, _ sweep.LossList) {
	left, numbers := old.Alarms(), map[string]int{}
	for _, anyStep := range []bool{false, true} {
		for _, a := range next.Alarms() {
			if number, known := numbers[a.Step]; known && number >= 0 {
				continue
			}
			numbers[a.Step] = -1
			at := slices.IndexFunc(left, func(b plan.Alarm) bool {
				return slices.Equal(a.By, b.By) && (anyStep || a.Step == b.Step)
			})
			if at >= 0 {
				numbers[a.Step] = stateNumber(q, left[at].Step)
				left = slices.Delete(left, at, at+1)
			}
		}
	}
	if len(numbers) == 0 {
		numbers = nil // as after decoding
	}
	if len(left) == 0 {
		return numbers, nil
	}
	return numbers, sweep.LossList{{Text: `the new spec writes no alarm with the same "by" and a "clear", so the ` +
		`alarms that are firing would never be cleared`}}
}

// stateNumber returns the number of a step in the state of q, or -1.
func stateNumber(q *catalogue.Query, step string) int {
	if at := slices.IndexFunc(q.StatefulNodes, func(n statecompat.StatefulNode) bool { return n.ID == step }); at >= 0 {
		return q.StatefulNodes[at].Number
	}
	return -1
}
