package joins

import (
	"fmt"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/log"
)

// BenchmarkJoin joins two sides with one row per ms of event time. Each row matches one of the other side, or ten.
func BenchmarkJoin(b *testing.B) {
	const window = 10_000
	for _, c := range []struct {
		name  string
		reach Reach
		outer [2]bool
		keys  int // distinct keys in a window
		apart int64
	}{
		{"windows", Windows(nil, window), [2]bool{}, window, 1},
		{"sparse", Windows(nil, window), [2]bool{}, window, window},
		{"interval", Interval(0, window, [2]bool{}, false), [2]bool{}, window, 1},
		{"outer", Interval(0, window, [2]bool{true, true}, false), [2]bool{true, true}, window, 1},
		{"several", Windows(nil, window), [2]bool{}, window / 10, 1},
	} {
		b.Run(c.name, func(b *testing.B) {
			j := New(Config{
				Reach: c.reach, Keys: [2][]int{{0}, {0}}, Outer: c.outer, Partitions: [2]int{1, 1}, Counts: true,
				Columns: []Column{{Side: Left, Column: 0}, {Side: Left, Column: 1}, {Side: Right, Column: 1}},
			})
			out := &counted{b: b}
			batch := newBenchBatch()
			b.ReportAllocs()
			for n := 0; b.Loop(); n++ {
				for side := range 2 {
					batch.fill(side, n, c.keys, c.apart)
					if err := j.Process(0, &batch.Batch, out); err != nil {
						b.Fatal(err)
					}
				}
				w := batch.Times[benchRows-1]
				for done := false; !done; {
					var err error
					if done, err = j.OnWatermark(w, out); err != nil {
						b.Fatal(err)
					}
				}
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(2*benchRows*b.N), "ns/row")
			b.ReportMetric(float64(out.rows)/float64(2*benchRows*b.N), "pairs/row")
		})
	}
}

const benchRows = 1300

type benchBatch struct {
	dataflow.Batch
	names [1 << 15]string
}

func newBenchBatch() *benchBatch {
	b := &benchBatch{Batch: dataflow.Batch{Rows: benchRows, Times: make([]dataflow.Time, benchRows),
		Watermarks: make([]dataflow.Time, benchRows), Order: make([]log.Offset, benchRows)}}
	for i := range b.names {
		b.names[i] = fmt.Sprintf("evt-%08d", i)
	}
	b.Columns.Reset(benchRows, 2)
	return b
}

func (b *benchBatch) fill(source, n, keys int, apart int64) {
	b.Source, b.Selected = source, b.Selected[:0]
	for i := range benchRows {
		at := n*benchRows + i
		b.Times[i], b.Order[i] = dataflow.Time(int64(at)*apart), log.Offset(at)
		b.Watermarks[i] = b.Times[i]
		b.Columns.Cols[0].Set(i, codecs.StringValue(b.names[at%keys]))
		b.Columns.Cols[1].Set(i, codecs.FloatValue(float64(i)))
		b.Selected = append(b.Selected, int32(i))
	}
}

// counted counts joined rows.
type counted struct {
	b    testing.TB
	rows int
}

func (c *counted) Emit(b *dataflow.Batch) error {
	c.rows += len(b.Selected)
	return nil
}
func (c *counted) Filtered(int)                                            {}
func (c *counted) Used(int)                                                {}
func (c *counted) Waiting(int)                                             {}
func (c *counted) LateWindows(int64)                                       {}
func (c *counted) Unnested(int)                                            {}
func (c *counted) Full() bool                                              { return false }
func (c *counted) Late(*dataflow.Batch, int, dataflow.Time, dataflow.Time) { c.b.Error("a late row") }
func (c *counted) Dead(_ *dataflow.Batch, _ int, reason string)            { c.b.Error(reason) }
