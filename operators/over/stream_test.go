package over

import (
	"math/rand/v2"
	"slices"
	"testing"

	"leat/dataflow"
	"leat/internal/testenv"
	"leat/operators/internal/operatortest"
	"leat/operators/internal/statetest"
)

func TestStreamAgreesWithNaiveEvaluation(t *testing.T) {
	eachCase(t, testenv.Count(60, 100), func(random *rand.Rand) {
		s := randomScenario(random, true)
		rig := statetest.New(t, func() *Stream {
			op := must(NewStream(s.config(false)))
			op.fanout, op.budget = pick(random, 4, 8), pick(random, 8, 50, stepWork)
			return op
		})
		var rows []testRow
		out, now := newOutput(t, random), -50
		advance := func(w dataflow.Time) {
			for !must(rig.Op.OnWatermark(w, out)) {
				rig.Disturb(random)
			}
			if next := len(out.added); next < len(rows) && rows[next][colOrder].Int() < int64(rig.Op.Behind(w)) {
				t.Fatalf("%+v: row %d still waits at the watermark %d", s, next, w)
			}
		}
		for len(rows) < 120 {
			from := len(rows)
			for range pick(random, 1, 3, 30) {
				r := randomRow(random, len(rows), 1)
				now += pick(random, 0, 0, 1, 2)
				r[colOrder] = integer(now)
				rows = append(rows, r)
			}
			must(0, rig.Op.Process(0, batchOf(rows[from:]...), out))
			now += pick(random, 0, 0, 1, 9, 60)
			advance(dataflow.Time(now))
		}
		advance(pick(random, dataflow.MaxTime, dataflow.Time(now+100)))
		out.expect(s, rows)
		if !slices.IsSorted(out.added) || rig.Op.Expires() && rig.Bytes() > 0 {
			t.Fatalf("%+v: %d bytes of state are left after the rows %v", s, rig.Bytes(), out.added)
		}
	})
}

func TestStreamKeepsOnlyTheRowsOfLaterFrames(t *testing.T) {
	s := scenario{calls: []Call{
		over("sum", soFar), over("max", soFar), over("count_distinct", Frame{Start: Bound{Offset: -50}}), {Function: Rank},
		{Function: NthValue, Value: dataflow.Column(colNumber), Distance: 2, Frame: soFar},
	}}
	rig, out := statetest.New(t, func() *Stream { return must(NewStream(s.config(false))) }), &operatortest.Collector{}
	for id := range 1000 {
		must(0, rig.Op.Process(0, batchOf(numbered(id, id, id)), out))
		for done := id%10 > 0; !done; {
			done = must(rig.Op.OnWatermark(dataflow.Time(id), out))
		}
	}
	if rig.Bytes() > 16<<10 {
		t.Fatalf("%d bytes of state", rig.Bytes())
	}
}
