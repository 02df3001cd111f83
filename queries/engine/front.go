package engine

import (
	"context"

	"leat/codecs"
	"leat/dataflow"
	"leat/internal/fault"
	"leat/operators"
	"leat/queries/engine/internal/epochoutput"
	"leat/queries/engine/internal/input"
)

// front is a batch that has been read ahead. A worker prepares it in a private copy of the graph, see dataflow.Front.
// The front belongs to that worker until the channel prepared is closed, and then to the job.
//
// The job need not use the prepared results. If the preparation has failed, or used an outdated idle marker, the job
// processes the records itself, and reports the error if it recurs.
type front struct {
	input.Batch
	memory   *readBuffer // the buffer that the records point into
	source   int
	prepared chan struct{}
	taken    int // number of records that the job has processed

	rule          timeRule   // the partition's watermark settings when the batch was read
	before, after *timeRelay // the partition's event time before and after the batch
	timed         bool       // operators.EventTime has processed the batch
	usable        bool       // preparation succeeded, so graph and output hold its results

	graph      *dataflow.Front
	eventTimes []*operators.EventTime // the event-time operators in the graph's copy, by source partition
	decoders   []frontDecoder         // indexed like Plan.Sources
	misfits    []string               // schema mismatches that the decoder found
	output     epochoutput.Buffer
}

type frontDecoder struct {
	codecs.Decoder
	framed codecs.FramedDecoder // nil if the decoder needs no preparation
}

// timeRule holds the settings that, together with its records, determine the watermark of a partition.
type timeRule struct {
	mark   dataflow.Time // the watermark of the last idle marker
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

// timeRelayOf returns a timeRelay that is already set to p.
func timeRelayOf(p operators.TimeProgress) *timeRelay {
	h := newTimeRelay()
	h.set(p, true)
	return h
}

func (h *timeRelay) set(p operators.TimeProgress, known bool) {
	h.progress, h.known = p, known
	close(h.done)
}

// get blocks until the relay has been set, and returns its value.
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
	f.eventTimes[f.source].SetGaps(f.source, a.gaps)
	o.Begin(len(f.Values))
	err := f.graph.Prepare(f.ForOperators(f.source, operators.MaxElements), o)
	o.Enter(0)
	o.DivideTime(of.crew.Len())
	f.usable = err == nil && ctx.Err() == nil // canceled expressions must not turn rows into dead letters
}

// decode decodes the records of the batch. It returns false if a schema is missing.
func (f *front) decode(ctx context.Context, a *aheadQueue) bool {
	d := &f.decoders[a.input]
	if d.Decoder == nil {
		d.Decoder, d.framed = a.from.Decoder()
	}
	if a.from.DecodesRecords() {
		// The graph's copy decodes these records. It cannot load schemas, so leave records that may need one to the
		// job.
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
