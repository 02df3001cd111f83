package engine

import (
	"strings"
	"testing"

	"leat/queries/querytest"
)

// TestJoinSortsOnlyIfNeeded: the planner's choice reaches the join. The results cannot show that, but the order of the
// dead letters does: an unordered join passes rows on in the order of their offsets, and not of their times.
func TestJoinSortsOnlyIfNeeded(t *testing.T) {
	t.Parallel()
	for aggregate, want := range map[string]string{"count()": "later", "first(left.t)": "earlier"} {
		b := querytest.Bus(t, []string{`{"k":1,"t":7,"x":"later"}`, `{"k":2,"t":3,"x":"earlier"}`})
		const side = `{"topic":"in","until":"end","event_time":"t","max_out_of_orderness":10}`
		got := runTrial(t, b, `{"name":"q","join":{"on":[["k","k"]],"left":`+side+`,"right":`+side+
			`,"window":{"tumbling":10}},"filter":"int(left.x) > 0","window":{"tumbling":10},`+
			`"aggregate":{"n":"`+aggregate+`"}}`, Options{})
		if len(got.DeadLetters) != 2 || !strings.Contains(string(got.DeadLetters[0]), want) {
			t.Errorf("%s: the dead letters are %s, want two, and that of the %s row first", aggregate, got.DeadLetters, want)
		}
	}
}
