package engine

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/node/statebudget"
	"leat/queries/plan"
	"leat/queries/plan/sample"
	"leat/queries/spec"
	"leat/queries/stored/checkpoint"
)

// LocalConfig configures RunLocal.
type LocalConfig struct {
	Plan *plan.Plan
	// Topics holds the input. Every partition must eventually report Sealed, which marks its end. Each record is read
	// once and in order, so records that have been read may be dropped.
	Topics  bus.TopicReader
	Values  Values // namespaces for lookups; nil for a plan without lookups
	Clock   bus.Clock
	Options Options
	Output  Output
	NowMs   *int64 // the value of now(); nil for the time of Clock at the start
}

// RunLocal runs a plan over everything in the topics, closes every window and stores nothing.
// "start", "until" and "idle_timeout" are ignored, changes are not emitted, and sinks are not
// written to. A row is late only in a source that states a delay. Otherwise it is the same job as in a node.
// If the first records contradict the query, it fails before its first row.
//
// Output is called from the calling goroutine, epoch by epoch. The counts are those of the last epoch, even after an
// error. An error either has a fault.Kind or comes from Output.
func RunLocal(ctx context.Context, c LocalConfig) (checkpoint.RowCounts, error) {
	p := c.Plan.AwaitingAllRows()
	for i := range p.Sources {
		s := &p.Sources[i]
		s.Start, s.UntilEnd, s.IdleTimeout = spec.Start{Kind: spec.StartEarliest}, false, 0
	}
	p.Changes, p.PairsOnArrival = false, false // which changes are emitted depends on the clock
	first := &firstRecords{TopicReader: c.Topics, records: map[string][]log.Record{}}
	check := func() error { return p.MistakesIn(ctx, first.of) }
	if write := c.Output.Results; write != nil {
		checkOnce := sync.OnceValue(check)
		c.Output.Results = func(row []byte) error {
			if err := checkOnce(); err != nil {
				return err
			}
			return write(row)
		}
	}
	last, err := RunScratch(ctx, Config{
		Plan: p, Values: c.Values, Clock: c.Clock, Options: c.Options, ReadOnce: true, NowMs: c.NowMs,
		Strictness: &Strictness{},
	}, first, c.Output)
	if mistake := check(); mistake != nil {
		return last.Rows, mistake
	}
	holdsAll := !slices.Equal(p.Delays(), c.Plan.Delays())
	if waits, _ := p.Waits(); waits && holdsAll && fault.CodeOf(err) == statebudget.CodeStateLimit {
		err = fmt.Errorf(`%w; or state a delay like "max_out_of_orderness": "1h", because without one all windows stay `+
			`open until the input ends`, err)
	}
	if err != nil {
		err = fmt.Errorf("run query %q: %w", p.Name, err)
	}
	named := p.NoticeNames(ctx, first.of)
	if warnings := append(slices.Clip(last.Warnings), named...); len(warnings) > 0 && c.Output.Warned != nil {
		c.Output.Warned(warnings)
	}
	return last.Rows, err
}

// firstRecords wraps topics that are read once, and keeps the first records of each.
type firstRecords struct {
	bus.TopicReader

	mu      sync.Mutex
	records map[string][]log.Record // by topic; without keys and headers
}

func (f *firstRecords) of(topic string) []log.Record {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.records[topic]
}

// Read implements bus.TopicReader.
func (f *firstRecords) Read(topic string, p int32, from log.Offset, maxBytes int, buf []byte) (log.Frames, error) {
	frames, err := f.TopicReader.Read(topic, p, from, maxBytes, buf)
	f.mu.Lock()
	defer f.mu.Unlock()
	if seen := f.records[topic]; err == nil && len(seen) < sample.MaxRecords {
		cursor := frames.Records(from)
		for r, ok := cursor.Next(); ok && len(seen) < sample.MaxRecords; r, ok = cursor.Next() {
			seen = append(seen, log.Record{Offset: r.Offset, TimeMs: r.TimeMs, Value: bytes.Clone(r.Value)})
		}
		f.records[topic] = seen
	}
	return frames, err
}
