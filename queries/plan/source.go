package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/dataflow"
	"leat/internal/fault"
	"leat/log/bus"
	"leat/operators"
	"leat/queries/expr"
	"leat/queries/spec"
)

// Source is a topic to read, with the settings for its event time.
type Source struct {
	Topic  string
	Writer *spec.Writer // whose results the topic has; nil for other topics
	// Paths are the fields that the decoder reads from a record: column i of a source batch has the field Paths[i].
	Paths             []codecs.Path
	Meta              []dataflow.MetaColumn // columns after those of Paths
	Computed          []Computed            // columns after those of Meta
	Start             spec.Start
	Format            codecs.Format     // nil = JSON without frames
	FormatID          string            // sources of a topic with the same one decode its records alike
	Debezium          bool              // the records have an envelope
	Options           *debezium.Options // how the values in the envelope are converted; nil = as in release 0.3
	UntilEnd          bool              // bounded run: it ends at the end that the partitions had when it began
	EventTime         int               // column, -1 = append time
	Instants          codecs.Instants   // format of event times
	MaxOutOfOrderness int64
	MaxAhead          int64 // how far past its append time a record may be and still move the watermark; 0 = no limit
	AllowedLateness   int64
	IdleTimeout       int64 // 0 = partitions are never treated as idle
	IdleAdvance       bool  // event time advances with the clock while all partitions are idle

	Table bool // it is read as a table, without "ttl"
	// Cuts means that the table has a state of a database only at certain offsets: those of a bus.Cut, or those at which
	// the rounds of its Writer end.
	Cuts bool
	// Apart means that no step waits for its watermark, although one waits for that of another source. So it does not
	// hold back the watermark of the query.
	Apart bool

	described    *spec.SourceTable // nil unless a source owns the topic
	byPrimaryKey bool              // it is read as a table whose key is that of described
	namesKey     bool              // its "table" has a "key"
	sinkDigits   int               // the least precision with which a sink stores a decimal; 0 if none has a limit
	readerDigits func() int        // the same for the sinks of the queries that read the results; may be nil
	isStage      bool              // it reads stages instead of a topic
	isTable      bool              // of either kind: keys and headers of records say which rows they replace or delete
	gained       map[int]string    // by column: the text of what its steps have added
}

// ReadsHeaders reports whether the query uses headers of the records.
func (s *Source) ReadsHeaders() bool {
	return s.isTable || s.Writer != nil || slices.ContainsFunc(s.Meta, dataflow.MetaColumn.ReadsHeaders)
}

// ReadsKeys reports whether the query uses the keys of the records.
func (s *Source) ReadsKeys() bool {
	return s.isTable || s.Writer != nil || slices.ContainsFunc(s.Meta, dataflow.MetaColumn.ReadsKeys)
}

// SourcesOf returns the topics that a query reads, without the fields that Source.bind sets.
func SourcesOf(q *Query) (list []Source) {
	for _, s := range q.Topics() {
		list = append(list, sourceOf(s))
	}
	return list
}

func sourceOf(s *spec.Source) Source {
	return Source{
		Topic: s.Topic, Writer: s.Writer, Start: s.Start, UntilEnd: s.UntilEnd, Table: s.Table != nil, isStage: s.From != nil,
		Instants: s.Instants, MaxAhead: s.MaxAhead, MaxOutOfOrderness: s.MaxOutOfOrderness,
		AllowedLateness: s.LatenessMs, IdleTimeout: s.IdleTimeout, IdleAdvance: s.IdleAdvance,
		described: s.Described, byPrimaryKey: hasPrimaryKey(s),
		namesKey: s.Table != nil && s.Table.At.Member("key") != nil,
	}
}

// bind sets the fields that are known only after the names have been resolved.
func (s *Source) bind(from *source) {
	l := from.layout
	s.Paths, s.Meta = arranged(l, 0, from.paths), arranged(l, len(from.paths), from.meta)
	s.EventTime = l.at(from.eventTime)
	for i := range s.Meta {
		s.Meta[i].Field = l.at(s.Meta[i].Field)
	}
	s.Format, s.FormatID, s.Debezium = from.format, from.formatID, from.debezium
	if s.Debezium {
		s.FormatID += " in debezium"
	}
	if s.Options = from.options; s.Options != nil {
		s.FormatID += " " + s.Options.String()
		if s.EventTime >= 0 {
			s.Instants = eventTimes(s.Instants)
		}
	}
	for i, c := range l.computed(from.computed) {
		s.Computed = append(s.Computed, Computed{c, from.computed[i].expr.String()})
	}
	s.gained = map[int]string{}
	for _, own := range from.ownSteps() {
		switch own := own.(type) {
		case *table:
			for _, c := range own.computed {
				s.gained[l.at(c.column)] = c.expr.String()
			}
		case *unnest:
			s.gained[l.at(own.whole)] = "the row"
			for i, column := range own.columns {
				s.gained[l.at(column)] = inSide(own.as, own.paths[i]).String()
			}
		}
	}
}

// sourceKind reads a topic, or the output of stages.
var sourceKind = kind{bind: func(b *binder, _ any) {
	for i := range b.spec.Sources {
		s := &b.bound.sources[i]
		switch {
		case !b.spec.inputs[i].rows.OverTables():
		case s.stages != nil:
			b.stageKey(i)
		default:
			b.table(i)
		}
		if where := b.spec.Sources[i].Filter; where != nil {
			if step := b.filterStep(where, i); step != nil {
				s.steps = append(s.steps, step)
			}
		}
		b.bound.steps = append(b.bound.steps, &sourceStep{s, i})
	}
}}

// eventTimeKind gives the rows of a source their event times.
var eventTimeKind = kind{bind: func(b *binder, _ any) {
	for i := range b.spec.Sources {
		if field := b.spec.Sources[i].EventTime; field != nil {
			b.eventTime(field, i)
		}
	}
}}

// source is a topic or the output of stages, with the fields that its stage uses.
type source struct {
	stages    *stageScope  // nil for a topic
	index     int          // of a topic in Plan.Sources
	key       []int        // columns of the key, if the rows of stages are a table
	compared  []*expr.Expr // the values of key, with one notation for equal times
	unnested  int          // how often the rows of a partition have been unnested, here and in earlier stages
	awaited   bool         // a step of this stage or a later one waits for its watermark
	topic     bus.Topic
	paths     []codecs.Path
	meta      []dataflow.MetaColumn // columns after those of paths
	format    codecs.Format         // of the records; nil = JSON without frames
	formatID  string                // see Source
	debezium  bool                  // see Source
	options   *debezium.Options     // see Source
	keyFormat codecs.Format         // of the record keys of a table; nil = they are text
	table     *table                // nil = a stream
	steps     []step                // what it does with its records before they have event times, or with its rows
	eventTime int                   // column of the event time, -1 = append time
	added     addedColumns          // columns that operators add to the rows
	computed  []computed            // computed columns for the event time and the join keys
	layout    layout
}

func (b *binder) topic(topics Topics, source *spec.Source, bound *source) {
	bound.eventTime = -1
	if source.Topic == "" {
		return // already reported by Parse
	}
	topic, ok := topics.Topic(source.Topic)
	if !ok || topic.Internal {
		hint := ""
		if b.query.At.Member("with").Member(source.Topic) != nil {
			hint = fmt.Sprintf(`: the stage of that name is read with {"query": %q}`, source.Topic)
		}
		b.Add(source.At.Member("topic"), fault.NotFound, spec.CodeUnknownTopic, "there is no topic %q%s", source.Topic, hint)
		return
	}
	bound.topic = topic
	if source.Start.Kind != spec.StartOffset {
		return
	}
	for _, m := range source.At.Member("start").Member("offset").Children {
		partition, err := strconv.ParseInt(m.Name, 10, 32)
		if err == nil && int32(partition) >= topic.Partitions {
			b.AddName(m, fault.Invalid, spec.CodeInvalid, "topic %q has no partition %d: it has %d, from 0", topic.Name,
				partition, topic.Partitions)
		}
	}
}

func (b *binder) eventTime(field *spec.Field, source int) {
	s := &b.bound.sources[source]
	col, e := b.field(field, b.scopes[source], &s.added, &s.computed)
	if e != nil && e.Kinds().Excludes(expr.KindNumber|expr.KindText) {
		b.Invalid(field.At, "an event time is a number of milliseconds or an RFC 3339 text, and %q is %s",
			field.Text, e.Kinds())
	}
	s.eventTime = col
}

// ownSteps returns the steps of the source with that of its table.
func (s *source) ownSteps() []step {
	if s.table == nil {
		return s.steps
	}
	return append([]step{s.table}, s.steps...)
}

// sourceID returns the ID of the step that reads a source.
func (p *stage) sourceID(source int) string {
	switch {
	case len(p.Sources) == 1:
		return "source"
	case source < 2:
		return [...]string{"left", "right"}[source]
	}
	return "source_" + p.bound.join.steps[source-1].label()
}

// sourceStep is the step that reads a source.
type sourceStep struct {
	*source
	number int // of the source
}

func (s *sourceStep) build(b *building) (err error) {
	if b.layout = s.layout; s.stages == nil {
		err = s.buildTopic(b)
	} else {
		s.buildInput(b)
		err = s.buildOwn(b)
	}
	b.ends = append(b.ends, b.last)
	b.last, b.layout = b.ends[0], b.stage.bound.layout
	return err
}

func (s *sourceStep) buildOwn(b *building) error {
	for _, own := range s.ownSteps() {
		if err := own.build(b); err != nil {
			return err
		}
	}
	return nil
}

// buildTopic adds the operators that turn the records of the source into rows with event times. Its partitions are
// numbered after those of the earlier sources.
func (s *sourceStep) buildTopic(b *building) error {
	from, first, partitions := &b.stage.Sources[s.number], len(b.Times), b.lanes[s.number].Count
	decoders := make([]codecs.Decoder, b.total)
	for i := range partitions {
		decoder, prepare := from.Decoder()
		decoders[first+i] = decoder
		b.Decoders = append(b.Decoders, prepare)
	}
	b.last = s.index // the input of the graph
	decode := operators.NewDecode(decoders, from.Meta)
	b.add("decode", from.formatText()+": "+strings.Join(from.pathTexts(), " "), decode)
	if from.Writer != nil {
		return s.buildResults(b)
	}
	if from.isTable {
		decode.KeepTombstones(debezium.IsTombstone)
	}
	if s.table != nil { // its rows have no event time, but their records have an order
		from.buildTimes(b, partitions)
	} else if from.isTable {
		s.buildVersions(b, first)
	}
	err := s.buildOwn(b)
	if s.table == nil {
		from.buildTimes(b, partitions)
	}
	return err
}

// buildTimes adds the operators that give the rows their event times.
func (s *Source) buildTimes(b *building, partitions int) {
	column, text := operators.AppendTime, "append time"
	if s.EventTime >= 0 {
		column = s.EventTime
		text, _ = s.columnText(column)
	}
	if list := s.computed(true); list != nil {
		b.add("event_time", text, operators.NewCompute(list))
	}
	delay := s.WatermarkDelay()
	times := operators.NewEventTime(operators.EventTimeConfig{
		Column: column, Instants: s.Instants, DelayMs: delay, MaxAheadMs: s.MaxAhead, Partitions: b.total,
		CapsAhead: b.stage.bound.dialect != CurrentDialect,
	})
	for range partitions {
		b.Times = append(b.Times, times)
	}
	b.add("event_time", fmt.Sprintf("%s, watermark %d ms behind", text, delay), times)
}

// computed returns the computed columns for the event time, or those for the join keys.
func (s *Source) computed(forTime bool) (list []operators.Computed) {
	for _, c := range s.Computed {
		if (c.Column == s.EventTime) == forTime {
			list = append(list, c.Computed)
		}
	}
	return list
}

// WatermarkDelay returns the distance from the highest event time to the watermark, in ms.
func (s *Source) WatermarkDelay() int64 {
	return int64(dataflow.Time(s.MaxOutOfOrderness).Plus(s.AllowedLateness))
}

func (s *sourceStep) text(p *stage) []string {
	from := &p.Sources[s.number]
	if from.Writer != nil {
		return from.resultLines()
	}
	lines := []string{"read topic " + from.Topic + " from " + from.Start.String() + from.untilText()}
	if s.stages != nil {
		lines[0] = "read " + p.bound.Spec.stageNames(s.number)
	}
	if from.Format != nil {
		lines = append(lines, "format: "+from.Format.String())
	}
	for _, own := range s.ownSteps() {
		for _, n := range own.nodes(p) {
			lines = append(lines, n.ID+": "+n.Text)
		}
	}
	if s.stages == nil {
		lines = append(lines, "event time: "+from.timeText())
	}
	if from.IdleTimeout > 0 {
		lines = append(lines, "ignore a partition that is idle for "+spec.FormatDuration(from.IdleTimeout))
	}
	if from.IdleAdvance {
		lines = append(lines, "advance with the clock while all are idle")
	}
	if len(from.pathTexts()) > 0 {
		lines = append(lines, "fields: "+strings.Join(from.pathTexts(), ", "))
	}
	return lines
}

func (s *sourceStep) nodes(p *stage) []planNode {
	node := p.Sources[s.number].node(p.sourceID(s.number))
	if s.stages != nil {
		node = p.inputNode(s.number)
	}
	for _, own := range s.ownSteps() {
		for _, n := range own.nodes(p) {
			node.Detail[n.ID] = n.Text
		}
	}
	return []planNode{node}
}

// node returns the step that reads the source.
func (s *Source) node(id string) planNode {
	if s.Writer != nil {
		return s.resultsNode(id)
	}
	n := planNode{
		ID: id, Kind: "source", Text: "topic " + s.Topic, Inputs: []string{},
		Detail: map[string]any{
			"topic": s.Topic, "start": s.Start.String(), "bounded": s.UntilEnd,
			"event_time": s.timeField(), "max_out_of_orderness_ms": s.MaxOutOfOrderness,
			"fields": s.pathTexts(),
		},
	}
	if s.Format != nil {
		n.Detail["format"] = s.Format.String()
	}
	if s.IdleAdvance {
		n.Detail["idle_advance"] = true
	}
	for name, ms := range map[string]int64{"idle_timeout_ms": s.IdleTimeout, "max_ahead_ms": s.MaxAhead} {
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

func (s *Source) untilText() string {
	if s.UntilEnd {
		return " until end"
	}
	return ""
}

func (s *Source) timeText() string {
	text := "append time"
	if s.EventTime >= 0 {
		text, _ = s.columnText(s.EventTime)
	}
	if u := s.Instants.Unit; u != codecs.UnstatedUnit {
		text += " in " + u.String()
	}
	if s.Instants.Zone != nil {
		text += ", time zone " + s.Instants.Zone.String()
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
			texts = append(texts, cmp.Or(pathText(path), "(row)"))
		} else if len(path.Steps()) > 0 && !debezium.IsOwn(path) { // an empty path is the whole record
			within, _ := debezium.Column(path)
			texts = append(texts, within.String())
		}
	}
	return texts
}

// columnText returns the path or the expression of a column.
func (s *Source) columnText(column int) (text string, isExpr bool) {
	if column < len(s.Paths) && s.isStage {
		return pathText(s.Paths[column]), false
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
	for _, c := range s.Computed {
		if c.Column == column {
			return c.Text, true
		}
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

// timeField returns the path or the expression of the event time, nil for the append time.
func (s *Source) timeField() any {
	if s.EventTime < 0 {
		return nil
	}
	text, _ := s.columnText(s.EventTime)
	return text
}
