package plan

import (
	"context"
	"fmt"
	"slices"

	"leat/dataflow"
	"leat/log"
	"leat/operators"
	"leat/queries/plan/sample"
	"leat/queries/spec"
	"leat/queries/spec/advice"
)

// A late row is left out only with consent: a stated delay, a sink for "late", or Semantics.DropsLateRows. Otherwise a
// new query is refused if a sample has such a row, a running query fails at it, and a single answer waits for it.

// mirrorDelayMs is the default delay in a copy of a Kafka topic, whose producers have clocks and buffers of their own.
const mirrorDelayMs = 60_000

// advisedDelays are the values from which advice takes the shortest one that is enough.
var advisedDelays = []string{"1s", "5s", "30s", "1m", "5m", "30m", "1h", "6h", "1d", "7d", "30d", "365d", "3650d"}

// hasOwnTimes reports whether the event times of a stream can be out of order.
func (s *Source) hasOwnTimes() bool {
	return !s.isTable && !s.Static && !s.appended
}

func (s *Source) setDefaultDelay(dropsLateRows bool) {
	s.NeedsDelay = !s.StatesDelay && !dropsLateRows && s.hasOwnTimes()
	if s.NeedsDelay && s.Info.Mirrored {
		s.MaxOutOfOrderness = mirrorDelayMs
	}
}

// StopsAtLateRows reports whether the query fails at a late row of s, which is one of its sources.
func (p *Plan) StopsAtLateRows(s *Source) bool { return s.NeedsDelay && p.query.Late == nil }

// AwaitingAllRows returns a copy of the plan for an input that ends. A source that states no delay has no late rows
// in the copy, because windows and joins keep their state until the end.
func (p *Plan) AwaitingAllRows() *Plan {
	all := *p
	all.Sources = slices.Clone(p.Sources)
	for i := range all.Sources {
		if s := &all.Sources[i]; !s.StatesDelay && p.query.Late == nil && !s.isInOrder() {
			s.MaxOutOfOrderness = endlessDelayMs
		}
	}
	return &all
}

// DelayAdvice says how to make the query wait for the rows of s that are up to behindMs behind its watermark.
func (p *Plan) DelayAdvice(s *Source, behindMs int64) string {
	ms := s.WatermarkDelay() + behindMs
	delay := spec.FormatDuration(ms)
	if i := slices.IndexFunc(advisedDelays, func(text string) bool { return durationMs(text) >= ms }); i >= 0 {
		delay = advisedDelays[i]
	}
	query, option := p.Subject(), advice.Set("max_out_of_orderness", delay)
	how := fmt.Sprintf("add %s to %s", query.Spell(option), query.Source(s.Topic))
	if s.Writer != nil {
		how = fmt.Sprintf("give the query %s", query.Spell(advice.Set("allowed_lateness", delay)))
	} else if query.IsSQL {
		how = "run " + query.Alter([]advice.Option{option}, s.Topic)
	}
	return fmt.Sprintf("to wait for such rows, %s; with any stated delay, even 0s, later ones are left out", how)
}

func durationMs(text string) int64 {
	ms, _ := spec.ParseDuration(text) // only constants are passed
	return ms
}

// CheckLateRows returns a problem for each source at one of whose sampled records the query would fail, because it is
// late. n needs Topics and Records.
func (n Names) CheckLateRows(ctx context.Context, p *Plan) spec.Problems {
	if p.HasLookup() { // which rows reach the step that waits can depend on the values of keys
		return nil
	}
	report, reader := p.query.Reporter(), sample.NewReader(ctx, n.Topics, n.Records)
	for i := range p.Sources {
		s := &p.Sources[i]
		stage, number := p.stageOf(i)
		if !p.StopsAtLateRows(s) || !stage.sources[number].awaited || n.followsWriter(ctx, s) {
			continue
		}
		var behindMs int64
		var first int32
		for partition, records := range reader.InOrder(s.Topic, s.Start, !p.hasSessions()) {
			if ms := p.neededDelay(ctx, i, records); ms > behindMs {
				behindMs, first = ms, partition
			}
		}
		if behindMs == 0 {
			continue
		}
		where := fmt.Sprintf("partition %d of topic %q has records", first, s.Topic)
		if s.Writer != nil {
			where = fmt.Sprintf("query %q has rows", s.Writer.Name)
		}
		report.Invalid(p.query.Topics()[i].At, "%s that are out of order, and would be late: %s", where,
			p.DelayAdvice(s, behindMs))
	}
	return report.Problems()
}

// followsWriter reports whether a topic is written by a query, so that its records may not decide its watermark.
func (n Names) followsWriter(ctx context.Context, s *Source) bool {
	return s.Writer == nil && n.Writers != nil &&
		(n.Writers.WriterOf(ctx, s.Topic) != "" || n.Writers.Passes(ctx, s.Topic, 0))
}

// hasSessions reports whether a row behind the watermark can be in time because of an earlier row with its key.
func (p *Plan) hasSessions() bool {
	return slices.ContainsFunc(p.stages, func(s *stage) bool {
		return s.Window != nil && (s.Window.SessionMs > 0 || s.Window.TTLMs > 0)
	})
}

// neededDelay passes records of one partition of a source through the operators. It returns by how much the delay of
// the source has to grow so that none is late, or 0 if none is.
func (p *Plan) neededDelay(ctx context.Context, source int, records []log.Record) (ms int64) {
	if !p.hasLateRows(ctx, source, records, 0) {
		return 0
	}
	present := p.Sources[source].WatermarkDelay()
	i, _ := slices.BinarySearchFunc(advisedDelays, 0, func(text string, _ int) int {
		if more := durationMs(text) - present; more <= 0 || p.hasLateRows(ctx, source, records, more) {
			return -1
		}
		return 0
	})
	return durationMs(advisedDelays[min(i, len(advisedDelays)-1)]) - present
}

// hasLateRows reports whether one of the records is late if the source waits moreMs longer. An error ends the search,
// and is left to the job.
func (p *Plan) hasLateRows(ctx context.Context, source int, records []log.Record, moreMs int64) bool {
	trial := *p
	trial.Changes, trial.PairsOnArrival, trial.Sources = false, false, slices.Clone(p.Sources)
	trial.Sources[source].MaxOutOfOrderness += moreMs
	built, err := trial.Build(slices.Repeat([]Partitions{{Count: 1, Began: 1}}, len(p.Sources)), nil, nil)
	if err != nil || built.Graph.Open() != nil {
		return false
	}
	var found Discard
	for part := range slices.Chunk(records, sample.MaxRecords) {
		b := batchOf(part)
		b.Source, b.Order, b.MaxRows = source, b.Offsets, operators.MaxElements
		if d := built.Decoders[source]; d != nil && d.Prepare(ctx, b.Values) != nil {
			break
		}
		if built.Graph.Process(b, &found) != nil || found.HasLateRows {
			break
		}
	}
	return found.HasLateRows
}

// Discard is a dataflow.Sink that keeps no rows.
type Discard struct {
	HasLateRows bool // a row has missed at least one of its windows
}

func (d *Discard) Late(*dataflow.Batch, int, dataflow.Time, dataflow.Time) { d.HasLateRows = true }

func (d *Discard) LateWindows(n int64) { d.HasLateRows = d.HasLateRows || n > 0 }

func (*Discard) Rows(*dataflow.Batch) error                { return nil }
func (*Discard) Filtered(int)                              {}
func (*Discard) Used(int)                                  {}
func (*Discard) Unnested(int)                              {}
func (*Discard) Waiting(int)                               {}
func (*Discard) Dead(*dataflow.Batch, int, string, string) {}
func (*Discard) Full() bool                                { return false }
func (*Discard) Enter(int) int                             { return 0 }
func (*Discard) Passed(int, int, int)                      {}
func (*Discard) Unmatched(int, [2]int64)                   {}
