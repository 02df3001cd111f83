package top

import (
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/internal/testenv"
	"leat/log"
)

// TestWriteBuffers: after a large batch, the state and the results are the same as after each of its rows alone.
func TestWriteBuffers(t *testing.T) {
	t.Parallel()
	for seed := range testenv.Seeds(t, 60) {
		random := rand.New(rand.NewPCG(seed, 6))
		c := StreamConfig{Config: randomRanking(random), Identity: []int{4}, TTLMs: 8 * random.Int64N(2)}
		c.N, c.Offset = 2+random.IntN(8), random.IntN(2)
		source, rankings := random.IntN(2)-1, []int64{1, 3, maxBuffers / 3}[random.IntN(3)]
		streams := [2]*Stream{NewStream(c), NewStream(c)}
		outs := [2]*changelog{newChangelog(t, 4), newChangelog(t, 4)}
		for batch := range int64(3) {
			const rows = 300
			b := risingRows(random, batch*rows, rows, rankings)
			b.Source = source
			feed(t, streams[0], b, outs[0])
			for row := range int32(rows) {
				b.Selected = []int32{row}
				feed(t, streams[1], b, outs[1])
			}
			if !maps.Equal(entriesOf(streams[0]), entriesOf(streams[1])) {
				t.Fatalf("seed %d: the state differs after batch %d", seed, batch)
			}
			for i, out := range outs {
				out.until(random, func(*rand.Rand) {}, func() (bool, error) { return streams[i].OnChanges(out) })
			}
			if !maps.Equal(outs[0].ids, outs[1].ids) {
				t.Fatalf("seed %d: the results are %v, want %v", seed, outs[0].ids, outs[1].ids)
			}
		}
	}
}

// risingRows returns samples of which most are ahead of the earlier ones. A few have long ranks.
func risingRows(random *rand.Rand, first int64, rows int, rankings int64) *dataflow.Batch {
	b := &dataflow.Batch{Rows: rows}
	b.Columns.Reset(rows, 4)
	for row := range rows {
		id := first + int64(row)
		for c, v := range []int64{id, id/4 + random.Int64N(6), random.Int64N(2), random.Int64N(rankings)} {
			b.Columns.Cols[c].Set(row, codecs.IntValue(v))
		}
		if random.IntN(200) == 0 {
			b.Columns.Cols[2].Set(row, codecs.StringValue(strings.Repeat("x", maxBufferedRank)))
		}
		b.Selected = append(b.Selected, int32(row))
		b.Times, b.Order = append(b.Times, dataflow.Time(id/2*2)), append(b.Order, log.Offset(id))
	}
	return b
}

type storedName struct {
	space       int
	key, member string
}

func entriesOf(s *Stream) map[storedName]string {
	all := map[storedName]string{}
	for i, space := range s.Spaces() {
		for e := range space.Part(0).Changes(true) {
			all[storedName{i, string(e.Key), string(e.Member)}] = string(e.Value)
		}
	}
	return all
}
