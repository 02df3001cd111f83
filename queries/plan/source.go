package plan

import (
	"cmp"
	"slices"
	"time"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/codecs/recordkey"
	"leat/dataflow"
	"leat/log/bus"
	"leat/queries/expr"
	"leat/queries/spec"
	"leat/queries/sql/sqltable"
)

// Source is a topic to read, with the settings for its event time.
type Source struct {
	Topic  string
	Writer *spec.Writer // whose results the topic has; nil for other topics
	// Paths are the fields that the decoder reads from a record: column i of a source batch has the field Paths[i].
	Paths             []codecs.Path
	Meta              []dataflow.MetaColumn // columns after those of Paths
	Start             spec.Start
	Format            codecs.Format     // nil = JSON without frames
	FormatID          string            // sources of a topic with the same one decode its records alike
	Debezium          bool              // the records have an envelope
	Options           *debezium.Options // how the values in the envelope are converted; nil = as in release 0.3
	UntilEnd          bool              // bounded run: it ends at the end that the partitions had when it began
	EventTime         int               // column, or operators.AppendTime
	Instants          codecs.Instants   // format of event times
	MaxDelay          int64             // from an event to its append time; 0 = event times move the watermark
	MaxOutOfOrderness int64
	MaxAhead          int64 // how far past its append time a record may be and still move the watermark; 0 = no limit
	AllowedLateness   int64
	IdleTimeout       int64 // 0 = partitions are never treated as idle
	IdleAdvance       bool  // event time advances with the clock while all partitions are idle

	Table bool // it is read as a table, without "ttl"
	// Static means that its rows precede all event times, see relation.Reach.Static. It has UntilEnd.
	Static bool
	// replacedMessage is the Protobuf message that the stored version of the query reads, if this one infers another.
	replacedMessage string
	// Cuts means that the table has a state of a database only at certain offsets: those of a bus.Cut, or those at which
	// the rounds of its Writer end.
	Cuts bool
	// Apart means that no step waits for its watermark, although one waits for that of another source. So it does not
	// hold back the watermark of the query.
	Apart bool

	details       bool                  // see codecs.FormatSpec.Details
	generatedFrom []dataflow.MetaColumn // see sqltable.Definition.RecordParts

	index        int // in Plan.Sources
	topic        bus.Topic
	packedPaths  []codecs.Path        // see DecodedPaths
	prefilter    *prefilter           // nil if there is none
	keyFormat    recordkey.Format     // nil = the record keys have no schemas
	described    *spec.SourceTable    // nil unless a source owns the topic
	sqlTable     *sqltable.Definition // nil unless "sql" reads it
	columnZone   *time.Location       // of the times in the columns of sqlTable that name none; nil = UTC
	byPrimaryKey bool                 // it is read as a table whose key is that of described
	namesKey     bool                 // its "table" has a "key"
	sinkDigits   int                  // the least precision with which a sink stores a decimal; 0 if none has a limit
	readerDigits func() int           // the same for the sinks of the queries that read the results; may be nil
	appended     bool                 // it is a stream whose event times are the append times of its topic
	byTimestamp  bool                 // its event times are Kafka's timestamps by default
	replaced     []string             // see spec.ReplacedByMaxDelay
	message      string               // its member "message"
	unpacksAny   bool                 // see codecs.FormatSpec
	hasLines     bool                 // its Format is a linerecord.Format
	isStage      bool                 // it reads stages instead of a topic
	isTable      bool                 // of either kind: keys and headers of records say which rows they replace or delete
	gained       map[int]string       // by column: the text of what its steps have added
	computed     map[int]string       // by column: the expression of the event time or of a key of a join
}

// ReadsHeaders reports whether the query uses headers of the records.
func (s *Source) ReadsHeaders() bool {
	return s.isTable || s.Writer != nil || slices.ContainsFunc(s.recordParts(), dataflow.MetaColumn.ReadsHeaders)
}

// ReadsKeys reports whether the query uses the keys of the records.
func (s *Source) ReadsKeys() bool {
	return s.isTable || s.Writer != nil || slices.ContainsFunc(s.recordParts(), dataflow.MetaColumn.ReadsKeys)
}

func (s *Source) recordParts() []dataflow.MetaColumn {
	if s.generatedFrom == nil {
		return s.Meta
	}
	return slices.Concat(s.Meta, s.generatedFrom)
}

// Mirrored reports whether the topic is the copy of a topic in Kafka.
func (s *Source) Mirrored() bool { return s.topic.Mirrored }

// DecodesRecords reports whether the rows depend on more than the values of the records. Only operators.Decode can then
// decode them.
func (s *Source) DecodesRecords() bool { return s.generatedFrom != nil }

// SourcesOf returns the topics that a query reads, without their formats and columns.
func SourcesOf(q *Query) (list []Source) {
	for _, s := range q.Topics() {
		list = append(list, sourceOf(s))
	}
	return list
}

func sourceOf(s *spec.Source) Source {
	return Source{
		Topic: s.Topic, Writer: s.Writer, Start: s.Start, UntilEnd: s.UntilEnd, Table: s.Table != nil,
		Instants: s.Instants, MaxAhead: s.MaxAhead, MaxOutOfOrderness: s.MaxOutOfOrderness, MaxDelay: s.MaxDelay,
		AllowedLateness: s.LatenessMs, IdleTimeout: s.IdleTimeout, IdleAdvance: s.IdleAdvance,
		Static: s.Static, described: s.Described, byPrimaryKey: hasPrimaryKey(s),
		namesKey: s.Table != nil && s.Table.Key != nil, replaced: spec.ReplacedByMaxDelay(s.At),
	}
}

// WatermarkDelay returns the distance from the highest event time to the watermark, in ms. With MaxDelay it is
// the distance from the append time.
func (s *Source) WatermarkDelay() int64 {
	return int64(dataflow.Time(max(s.MaxOutOfOrderness, s.MaxDelay)).Plus(s.AllowedLateness))
}

// node returns the step that reads the source.
func (s *Source) node(id string) planNode {
	if s.Writer != nil {
		return s.resultsNode(id)
	}
	n := planNode{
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
	if s.topic.Mirrored && s.Start.Kind == spec.StartTimestamp {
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
		return text + ", appended within " + spec.FormatDuration(s.MaxDelay)
	}
	text += ", out of order by up to " + spec.FormatDuration(s.MaxOutOfOrderness)
	if s.MaxAhead > 0 {
		text += ", ahead of append times by up to " + spec.FormatDuration(s.MaxAhead)
	}
	return text
}

func (s *Source) pathTexts() []string {
	texts := make([]string, 0, len(s.Paths))
	for _, path := range s.Paths {
		if s.isStage {
			texts = append(texts, cmp.Or(expr.PathText(path), "(row)"))
		} else if len(path.Steps()) > 0 && !debezium.IsOwn(path) { // an empty path is the whole record
			within, _ := debezium.Column(path)
			texts = append(texts, within.String())
		}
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
	return s.gained[column], false
}

// columnTexts returns the names of the first columns, for dead letters.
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
