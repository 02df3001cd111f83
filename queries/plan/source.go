package plan

import (
	"cmp"
	"context"
	"slices"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/codecs/recordkey"
	"leat/dataflow"
	"leat/operators"
	"leat/queries/expr"
	"leat/queries/plan/explain"
	"leat/queries/plan/internal/sourcebind"
	"leat/queries/spec"
)

// Source is a bound source, together with the decisions that layout has made about it.
type Source struct {
	sourcebind.Source
	// Cuts means that the table matches a state of the database only at certain offsets. These are the offsets of a
	// bus.Cut, or those at which the rounds of Writer end.
	Cuts bool
	// Apart means that the source does not hold back the watermark of the query. It is set if no step waits for this
	// source's watermark, but some step waits for that of another source.
	Apart bool
	// NeedsDelay means that the user has not said how long to wait for the source's rows, so none of them may be left out
	// as late; see laterows.go.
	NeedsDelay bool

	packedPaths  []codecs.Path  // see DecodedPaths
	prefilter    *prefilter     // nil if there is none
	sinkDigits   int            // the lowest decimal precision among the sinks; 0 if none has a limit
	readerDigits func() int     // the same for the sinks of downstream queries; may be nil
	appended     bool           // it is a stream whose event times are the append times of its topic
	isStage      bool           // it reads stages instead of a topic
	isTable      bool           // a table with or without "ttl": record keys and headers identify rows
	hasFineKey   bool           // it is a table whose key has a fraction
	addedNames   map[int]string // by position: the names of the columns that its steps add
	computed     map[int]string // by position: the expressions of the event time and join keys
}

// ReadsHeaders reports whether the query uses headers of the records.
func (s *Source) ReadsHeaders() bool {
	return s.isTable || s.Writer != nil || slices.ContainsFunc(s.RecordParts(), dataflow.MetaColumn.ReadsHeaders)
}

// ReadsKeys reports whether the query uses the keys of the records.
func (s *Source) ReadsKeys() bool {
	return s.isTable || s.Writer != nil || slices.ContainsFunc(s.RecordParts(), dataflow.MetaColumn.ReadsKeys)
}

// SourcesOf returns the topics that a query reads, without their formats and columns.
func SourcesOf(q *Query) (list []Source) {
	for _, s := range q.Topics() {
		list = append(list, Source{Source: sourcebind.Unbound(s)})
	}
	return list
}

// node returns the plan node for reading the source.
func (s *Source) node(id string) explain.Node {
	if s.Writer != nil {
		return s.resultsNode(id)
	}
	n := explain.Node{
		ID: id, Kind: "source", Text: "topic " + s.Topic, Inputs: []string{},
		Detail: map[string]any{
			"topic": s.Topic, "start": s.startText(), "bounded": s.UntilEnd,
			"event_time": nil, "max_out_of_orderness_ms": s.MaxOutOfOrderness,
			"fields": s.pathTexts(),
		},
	}
	if s.EventTime >= 0 {
		n.Detail["event_time"] = s.timeName()
	}
	if s.Format != nil {
		n.Detail["format"] = s.Format.String()
	}
	if s.IdleAdvance {
		n.Detail["idle_advance"] = true
	}
	for name, ms := range map[string]int64{
		"idle_timeout_ms": s.IdleTimeout, "max_ahead_ms": s.MaxAhead, "max_delay_ms": s.MaxDelay,
		"live_from_ms": s.LiveFrom,
	} {
		if ms > 0 {
			n.Detail[name] = ms
		}
	}
	if s.Instants.Unit != codecs.UnstatedUnit {
		n.Detail["event_time_unit"] = s.Instants.Unit.Name()
	}
	if s.Instants.Zone != nil {
		n.Detail["time_zone"] = s.Instants.Zone.String()
	}
	return n
}

func (s *Source) startText() string {
	if s.Info.Mirrored && s.Start.Kind == spec.StartTimestamp {
		return "timestamp " + spec.InstantText(s.Start.Timestamp)
	}
	return s.Start.String()
}

func (s *Source) untilText() string {
	if s.UntilEnd {
		return " until end"
	}
	return ""
}

func (s *Source) timeText() string {
	if s.Static {
		return "before all other rows"
	}
	text := s.timeName()
	if u := s.Instants.Unit; u != codecs.UnstatedUnit {
		text += " in " + u.String()
	}
	if s.Instants.Zone != nil {
		text += ", time zone " + s.Instants.Zone.String()
	}
	if s.MaxDelay > 0 {
		text += ", appended within " + spec.FormatDuration(s.MaxDelay)
		if s.LiveFrom > 0 {
			text += " from " + spec.InstantText(s.LiveFrom) + " on"
		}
		return text
	}
	text += ", out of order by up to " + spec.FormatDuration(s.MaxOutOfOrderness)
	if s.MaxAhead > 0 {
		text += ", ahead of append times by up to " + spec.FormatDuration(s.MaxAhead)
	}
	return text
}

func (s *Source) pathTexts() []string {
	if !s.isStage {
		return s.FieldNames()
	}
	texts := make([]string, 0, len(s.Paths))
	for _, path := range s.Paths {
		texts = append(texts, cmp.Or(expr.PathText(path), "(row)"))
	}
	return texts
}

// columnText returns the path or the expression of a column.
func (s *Source) columnText(column int) (text string, isExpr bool) {
	if column < len(s.Paths) && (s.isStage || s.Paths[column].Equal(codecs.RecordType)) {
		return expr.PathText(s.Paths[column]), false
	}
	if column < len(s.Paths) {
		if within, _ := debezium.Column(s.Paths[column]); s.Options != nil && !within.Equal(s.Paths[column]) {
			return expr.FieldText(s.Paths[column]), false
		}
		return s.Paths[column].String(), false
	}
	if meta := column - len(s.Paths); meta < len(s.Meta) {
		return expr.MetaText(s.Meta[meta]), false
	}
	if text, is := s.computed[column]; is {
		return text, true
	}
	return s.addedNames[column], false
}

// columnTexts returns the names of the first width columns, for dead letters.
func (s *Source) columnTexts(width int) (names []string) {
	for column := range width {
		text, _ := s.columnText(column)
		names = append(names, text)
	}
	return names
}

// timeName returns the path or the expression of the event time.
func (s *Source) timeName() string {
	if s.EventTime < 0 {
		return "append time"
	}
	text, _ := s.columnText(s.EventTime)
	return text
}

// decodeRecords decodes Paths like Decode, from a batch that also has the keys, headers and times of its records.
func (s *Source) decodeRecords(ctx context.Context, b *dataflow.Batch) *codecs.Columns {
	if s.DecodesKeys() {
		var err error
		if b.DecodedKeys, err = recordkey.NewReader(s.KeyFormat).Values(ctx, b.RecordKeys); err != nil {
			return nil
		}
	}
	if !s.DecodesRecords() {
		return s.Decode(ctx, s.Paths, b.Values)
	}
	decoder, framed := s.Decoder()
	whole, is := decoder.(operators.RecordDecoder)
	if !is {
		return s.Decode(ctx, s.Paths, b.Values)
	}
	if framed != nil && framed.Prepare(ctx, b.Values) != nil {
		return nil
	}
	whole.DecodeRecords(b)
	return &b.Columns
}
