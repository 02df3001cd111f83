package plan

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"leat/codecs"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/spec"
)

// The last records of a source may show that a spec does not mean what its author intends. This only causes warnings,
// because later records may be different.

// Limits of the sample of one source.
const (
	SampleRecords = 100
	sampleBytes   = 256 << 10 // maximum bytes read from one partition
)

// lastValues returns the last records of a topic, without those that cannot be read.
func (n Names) lastValues(topic string) (values [][]byte) {
	start, err := LastRecords(n.Topics, topic, SampleRecords)
	if err != nil {
		return nil
	}
	for p, from := range start {
		frames, err := n.Records.Read(topic, p, from, sampleBytes, nil)
		if err != nil {
			continue
		}
		cursor := frames.Records(from)
		for r, ok := cursor.Next(); ok && len(values) < SampleRecords; r, ok = cursor.Next() {
			values = append(values, r.Value)
		}
	}
	return values
}

// sampler returns a function that decodes paths from some records of the source, like Source.decode. It gets the
// records once, when they are first needed.
func (s *source) sampler(ctx context.Context, records func(topic string) [][]byte) func([]codecs.Path) *codecs.Columns {
	from := Source{Format: s.format, Debezium: s.debezium, Options: s.options}
	values := sync.OnceValue(func() [][]byte { return records(s.topic.Name) })
	return func(paths []codecs.Path) *codecs.Columns {
		if len(paths) == 0 {
			return nil
		}
		return from.decode(ctx, paths, values())
	}
}

// notice returns warnings that follow from the last records of the sources.
func (n Names) notice(ctx context.Context, b *bound) spec.Warnings {
	var warnings spec.Warnings
	if n.Records == nil {
		return nil
	}
	for i := range b.sources {
		s := &b.sources[i]
		if s.stages != nil || b.Spec.Writer() != nil {
			continue
		}
		sample := s.sampler(ctx, n.lastValues)
		warnings = slices.Concat(warnings, b.noticeNames(i, sample), b.noticeNeeds(i, sample))
		if at := s.eventTime; at >= 0 && at < len(s.paths) {
			columns := sample(s.paths[at : at+1])
			if columns == nil {
				continue
			}
			unit := misread(&columns.Cols[0], columns.Rows, b.Spec.Sources[i].Instants.Unit)
			if unit != codecs.UnstatedUnit {
				warnings = append(warnings, MisreadTimes(s.topic.Name, b.Spec.Sources[i].Instants.Unit, unit))
			}
		}
	}
	return append(warnings, n.noticeChanges(ctx, b, true)...)
}

// misread returns the unit that the numbers in a column seem to have, if that is not the unit as which they are read.
// It returns UnstatedUnit if the numbers are plausible as they are or do not agree on another unit.
func misread(times *codecs.Column, rows int, as codecs.TimeUnit) codecs.TimeUnit {
	stated := as != codecs.UnstatedUnit
	if !stated {
		as = codecs.Milliseconds
	}
	found := codecs.UnstatedUnit
	for row := range rows {
		v := times.Value(row)
		if v.IsNull() {
			continue
		}
		unit := codecs.ApparentUnit(v)
		if unit == codecs.UnstatedUnit || unit == as || stated && unit.CountsDays() ||
			found != codecs.UnstatedUnit && found != unit {
			return codecs.UnstatedUnit
		}
		found = unit
	}
	return found
}

// MisreadTimes returns a warning about event times that are read in one unit and seem to have another.
func MisreadTimes(topic string, as, seems codecs.TimeUnit) string {
	if seems == codecs.Dates {
		return fmt.Sprintf("each event time of topic %q may be a date, like 20240305, and is read as %s since 1970: write "+
			`dates like 2024-03-05, or convert a field x with "event_time": %q, with HHmmss in the format for a `+
			`time of day, and give the source a "time_zone"`, topic, as, seems.Conversion("x"))
	}
	if seems.CountsDays() {
		return fmt.Sprintf(`the event times of topic %q are read as %s since 1970, so they are all on 1970-01-01, and may `+
			`be %s: "event_time": %q converts a field x with such days to times in UTC, and "event_time_unit": "ms" `+
			`says that they are milliseconds`, topic, as, seems, seems.Conversion("x"))
	}
	return fmt.Sprintf(`the event times of topic %q are read as %s since 1970 and seem to be %s: "event_time_unit": `+
		`%q in the source reads them so`,
		topic, as, seems, seems.Name())
}

// LastRecords returns the offsets from which to read the last records of a topic, the same number from each partition
// if possible.
func LastRecords(topics Topics, name string, records int64) (map[int32]log.Offset, error) {
	topic, ok := topics.Topic(name)
	if !ok {
		return nil, fault.New(fault.NotFound, spec.CodeUnknownTopic, "source topic %q does not exist", name)
	}
	partitions := make([]bus.Partition, topic.Partitions)
	for i := range partitions {
		var err error
		if partitions[i], err = topics.Partition(name, int32(i)); err != nil {
			return nil, fmt.Errorf("look at %s/%d: %w", name, i, err)
		}
	}
	held := func(p bus.Partition) int64 { return int64(p.Next - p.First) }
	slices.SortStableFunc(partitions, func(a, b bus.Partition) int { return cmp.Compare(held(a), held(b)) })
	start := make(map[int32]log.Offset, len(partitions))
	for i, p := range partitions { // partitions with few records leave their share to the others
		take := min(held(p), records/int64(len(partitions)-i))
		records -= take
		start[p.Partition] = p.Next - log.Offset(take)
	}
	return start, nil
}

// NoticeNames returns warnings about names, values and times that the query expects and the given records do not have.
func (p *Plan) NoticeNames(ctx context.Context, sample func(topic string) []log.Record) (warnings spec.Warnings) {
	records := func(topic string) (values [][]byte) {
		for _, r := range sample(topic) {
			values = append(values, r.Value)
		}
		return values
	}
	for topic := range p.Sources {
		s, i := p.stageOf(topic)
		b, source := s.bound, &s.bound.sources[i]
		warnings = append(warnings, b.noticeNames(i, source.sampler(ctx, records))...)
		if source.debezium {
			first := decodeChanges(ctx, source, source.paths, records(source.topic.Name))
			warnings = append(warnings, b.noticeColumns(i, first)...)
		}
	}
	values, _ := p.noticeValues(ctx, records, false)
	// Without Records, this only adds what the spec shows.
	return slices.Concat(warnings, values, gapWarnings(p.tableGaps(ctx, sample, true)), Names{}.NoticeMistakes(ctx, p))
}
