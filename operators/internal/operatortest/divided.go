package operatortest

import (
	"leat/dataflow"
	"leat/dataflow/crew"
)

// Receiver is an operator whose state can be divided.
type Receiver interface {
	dataflow.Operator
	dataflow.Receiver
}

// Divide divides a new operator among some workers. The result passes batches to it through an exchange, as a graph
// does. It takes batches of the given number of source partitions, and those without a source.
func Divide(op Receiver, workers, partitions int) dataflow.Operator {
	d := &divided{graph: dataflow.NewGraph(dataflow.Input{Partitions: partitions})}
	d.graph.Add("operator", "", struct{ Receiver }{op}, d.graph.Add("test", "", &d.feeder, 0))
	w := crew.New(crew.Config{Size: workers})
	d.graph.Divide(w, dataflow.NewLocalExchange(w))
	return d
}

type divided struct {
	graph  *dataflow.Graph
	feeder feeder
}

func (d *divided) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	d.feeder.next = b
	_, _, err := d.graph.Advance(0, sink{out})
	return err
}

// feeder emits a batch at a watermark, which is the only time at which a node may choose the source of a batch.
type feeder struct {
	dataflow.Operator
	next *dataflow.Batch
}

func (f *feeder) OnWatermark(_ dataflow.Time, out dataflow.Emitter) (done bool, err error) {
	return true, out.Emit(f.next)
}

// sink passes the output of a graph to an Emitter.
type sink struct{ dataflow.Emitter }

func (s sink) Rows(b *dataflow.Batch) error                      { return s.Emit(b) }
func (s sink) Dead(b *dataflow.Batch, row int, _, reason string) { s.Emitter.Dead(b, row, reason) }
func (s sink) Enter(int) int                                     { return 0 }
func (s sink) Passed(_, _, _ int)                                {}
func (s sink) Unmatched(int, [2]int64)                           {}
