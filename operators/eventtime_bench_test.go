package operators

import (
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators/internal/operatortest"
)

// dropped takes batches and does nothing; what event times do not call is not there.
type dropped struct{ dataflow.Emitter }

func (dropped) Emit(*dataflow.Batch) error        { return nil }
func (dropped) Dead(*dataflow.Batch, int, string) {}

func BenchmarkEventTime(b *testing.B) {
	const rows = 4096
	for name, v := range map[string]codecs.Value{
		"int": codecs.IntValue(1709647620000), "rfc3339": codecs.StringValue("2024-03-05T14:07:00.250Z"), "log": codecs.StringValue("05/Mar/2024:14:07:00 +0000"),
	} {
		b.Run(name, func(b *testing.B) {
			batch := operatortest.Column(make([]codecs.Value, rows)...)
			for row := range rows {
				batch.Columns.Cols[0].Set(row, v)
			}
			all := append([]int32(nil), batch.Selected...)
			e := NewEventTime(EventTimeConfig{Partitions: 1})
			b.ReportAllocs()
			for b.Loop() {
				batch.Selected = append(batch.Selected[:0], all...)
				if err := e.Process(0, batch, dropped{}); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/rows, "ns/row")
		})
	}
}
