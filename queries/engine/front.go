package engine

import (
	"context"

	"leat/codecs"
	"leat/dataflow"
	"leat/internal/fault"
	"leat/operators"
	"leat/queries/engine/epochoutput"
	"leat/queries/engine/input"
)

// front is a batch that has been read ahead, with the copy of the graph in which a worker prepares it, see
// dataflow.Front. It belongs to that worker until prepared is closed, and then to the job.
//
// The job need not use the prepared results. If the preparation has failed, or used an outdated idle marker, the job
// processes the records itself, and reports the error if it recurs.
type front struct {
	input.Batch
	memory   *readBuffer // has the records
	source   int
	prepared chan struct{}
	taken    int // records that the job has processed

	rule          timeRule   // of the source when the batch was read
	before, after *timeRelay // of the event time
	timed         bool       // the batch has passed operators.EventTime
	usable        bool       // graph and output have the results of preparing it

	graph      *dataflow.Front
	eventTimes []*operators.EventTime // of the copy of the graph, by source partition
	decoders   []frontDecoder         // by source of the plan
	misfits    []string               // of the decoder
	output     epochoutput.Buffer
}

type frontDecoder struct {
	codecs.Decoder
	framed codecs.FramedDecoder // nil if the decoder needs no preparation
}

// timeRule holds what determines the watermarks of a partition apart from its records.
type timeRule struct {
	mark   dataflow.Time // the last idle marker
	guided bool
}

func (f *flow) timeRule(source int) timeRule {
	return timeRule{f.sources.Times[source].Mark(source), f.sources.Readers[source].Guided}
}

// timeRelay passes a partition's event time from one batch to the next. A batch waits only for its predecessor, which
// another worker has started earlier.
type timeRelay struct {
	done     chan struct{} // closed when the other fields are set
	progress operators.TimeProgress
	known    bool // false if the batch failed before its event times were computed
}

func newTimeRelay() *timeRelay { return &timeRelay{done: make(chan struct{})} }

// timeRelayOf returns a timeRelay that is complete.
func timeRelayOf(p operators.TimeProgress) *timeRelay {
	h := newTimeRelay()
	h.set(p, true)
	return h
}

func (h *timeRelay) set(p operators.TimeProgress, known bool) {
	h.progress, h.known = p, known
	close(h.done)
}

// get waits for the progress.
func (h *timeRelay) get() (p operators.TimeProgress, known bool) {
	<-h.done
	return h.progress, h.known
}

// Before implements operators.Relay.
func (f *front) Before() (operators.TimeProgress, bool) { return f.before.get() }

// After implements operators.Relay.
func (f *front) After(p operators.TimeProgress) {
	f.timed = true
	f.after.set(p, true)
}

// prepare decodes the records and passes them through the copy of the graph.
func (f *front) prepare(ctx context.Context, of *flow, a *aheadQueue) {
	defer close(f.prepared)
	defer func() {
		fault.LogPanic(of.options.Logger, "preparing a batch", recover())
		if !f.timed {
			f.after.set(operators.TimeProgress{}, false)
		}
	}()
	o := &f.output
	o.Discard()
	o.Enter(of.graph.EntryStep(f.source))
	if !f.decode(ctx, a) {
		return
	}
	f.eventTimes[f.source].SetMark(f.source, f.rule.mark)
	f.eventTimes[f.source].SetGuided(f.rule.guided)
	o.Begin(len(f.Values))
	err := f.graph.Prepare(f.ForOperators(f.source, operators.MaxElements), o)
	o.Enter(0)
	o.DivideTime(of.crew.Len())
	f.usable = err == nil && ctx.Err() == nil // canceled expressions must not turn rows into dead letters
}

// decode decodes the records of the front. It returns false if a schema is missing.
func (f *front) decode(ctx context.Context, a *aheadQueue) bool {
	d := &f.decoders[a.input]
	if d.Decoder == nil {
		d.Decoder, d.framed = a.from.Decoder()
	}
	if a.from.DecodesRecords() {
		// The copy of the graph decodes them. It cannot load schemas, so records that may need one are left to the job.
		f.Rows.Bad, f.Rows.Decoded = nil, false
		return d.framed == nil
	}
	if d.framed != nil && d.framed.Prepare(ctx, f.Values) != nil {
		return false
	}
	f.Rows.Bad, f.Rows.Decoded = d.Decode(f.Values, &f.Rows.Columns), true
	if d.framed != nil {
		f.misfits = append(f.misfits, d.framed.Misfits()...)
	}
	return true
}
