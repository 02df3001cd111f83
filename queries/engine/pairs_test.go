package engine

import (
	"slices"
	"testing"

	"leat/internal/testenv"
)

// TestPairsOfARowTakeSeveralSteps: a job that is killed between the partners of one row, in memory or on disk, writes
// the rows of the ordered join and has its counts.
func TestPairsOfARowTakeSeveralSteps(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, kind := range joinKinds() {
		t.Run(kind.name, func(t *testing.T) {
			in := newJoinInput(t)
			for at := 0; at < 3000; at += 4 {
				in.addRows(at, 1, func() int { return 1 + in.random.IntN(200) })
				if at >= 1200 && at < 1200+4*12 {
					in.addRows(at, 60_000, func() int { return 0 })
				}
			}
			plain := newSpillTrial(t, in.spillInput, kind.fields, Options{})
			want := plain.rows(plain.run())
			for _, emit := range []string{``, `,"emit":"changes"`} {
				for _, memory := range []int64{0, 1} {
					o := Options{KeyedMemory: memory, BatchRows: 100, EpochRows: 100, EpochBytes: 200 << 10, Workers: 2}
					killed := newSpillTrial(t, in.spillInput, kind.fields+emit, o)
					killed.killSome(in.random, 60)
					if killed.config.Plan.PairsOnArrival {
						slices.Sort(want)
					}
					killed.wantRows("killed"+emit, killed.run(), want)
					killed.wantUnmatchedOf(plain)
				}
			}
		})
	}
}
