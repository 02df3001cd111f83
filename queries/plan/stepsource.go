package plan

import (
	"fmt"
	"slices"
	"strings"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/operators"
	"leat/operators/stages"
	"leat/queries/expr"
	"leat/queries/plan/explain"
	"leat/queries/plan/internal/sourcebind"
	"leat/queries/relation"
	"leat/queries/spec"
)

// sourceStep is the step that reads a topic, constants or the output of other stages. It tracks which fields its stage
// uses.
type sourceStep struct {
	rows   *relation.Node    // the relation.Source
	read   *relation.Node    // its input: a relation.Scan, Values, Union or Latest
	record relation.ColumnID // the column for a whole input row
	number int               // its index among the sources of its stage

	topic     *sourcebind.Source // has no columns yet; nil if it reads stages or constants
	index     int                // in Plan.Sources
	versioned bool               // it is a table on the right side of a stream join

	values *constants // nil unless it reads constants

	inputs       []*stage     // the stages that it reads; nil for a topic or constants
	inputColumns [][]int      // [column][input] is the output column of that input stage
	compared     []*expr.Expr // the key of a relation.Latest, with equal times spelled alike
	key          []int        // the key columns, if the input stages form a table

	columns   *columns
	fields    expr.Fields  // the paths and record attributes that are read
	added     []string     // names of the columns that operators add, see stage.storedColumns
	table     *table       // nil = a stream
	steps     []step       // its own steps; for a stream's topic, they run before event times are assigned
	early     *earlyFilter // the last of steps; nil if there is none
	eventTime int          // column of the event time, -1 = append time
	computed  []computed   // columns for the event time and the join keys
	blank     int          // see blankColumn; 0 = none
	awaited   bool         // a step of this stage or a later one waits for its watermark
	packs     bool         // its rows may have packed arrays
	layout    layout
}

// newSource returns the step of a relation.Source, still without columns. earlier are the stages that it may read.
func newSource(rows *relation.Node, number int, earlier []*stage, failure *layoutFailure) *sourceStep {
	chain := rows.Chain()
	s := &sourceStep{rows: rows, read: chain[len(chain)-1], number: number, eventTime: -1}
	s.record = s.read.Resolve(codecs.Path{})
	s.columns = newColumns(failure, func(_ codecs.Path, name string) int {
		s.added = append(s.added, name)
		return addedBase + len(s.added) - 1
	})
	if scan, is := s.read.Op.(relation.Scan); is {
		s.topic, s.fields, s.columns.decoded[s.record] = scan.From.(*sourcebind.Source), *scan.Fields, s.field
	} else if values, is := s.read.Op.(relation.Values); is {
		s.readValues(values)
	} else {
		s.readStages(earlier)
	}
	return s
}

// field returns the column for the record field at path.
func (s *sourceStep) field(path codecs.Path) int {
	column, err := s.fields.Column(path)
	s.columns.failure.note(err)
	return column
}

// parse compiles an expression over the records. It is for expressions that the planner adds, not the user.
func (s *sourceStep) parse(text string) *expr.Expr {
	e, err := expr.Parse(text, &s.fields)
	s.columns.failure.note(err)
	return e
}

// layOutKeyAndFilter lays out the nodes of the source that come before a relation.Unnest.
func (s *sourceStep) layOutKeyAndFilter() {
	rest, keyed := s.layOutAsTable(), s.rows
	for _, n := range rest {
		if relation.Is[relation.Unnest](n) || relation.Is[relation.Expand](n) {
			keyed = n.Inputs[0]
		}
	}
	switch {
	case s.topic == nil && s.rows.OverTables():
		s.key = s.columns.all(keyed.Key)
		for i := 0; relation.Is[relation.Latest](s.read) && i < len(s.key); i++ {
			s.compared = append(s.compared, s.columns.expr(s.read.KeyValue(s.read.Key[i])).TableKey())
		}
	case s.read.OverTables():
		s.layOutTable()
	}
	for _, n := range slices.Backward(rest) {
		s.steps = append(s.steps, filterSteps(n, s.columns, s.number)...)
	}
}

// describe returns the Source for this step, with its columns at their final positions.
func (s *sourceStep) describe() Source {
	d, l := Source{isStage: s.topic == nil}, s.layout
	d.AllowedLateness = s.rows.Op.(relation.Source).LatenessMs
	if s.topic != nil {
		d.Source = *s.topic
	}
	d.SetColumns(byPosition(l, 0, s.fields.Paths), byPosition(l, len(s.fields.Paths), s.fields.Meta))
	d.packedPaths = s.packedPaths()
	d.EventTime, d.isTable, d.addedNames = l.at(s.eventTime), s.table != nil || s.versioned, map[int]string{}
	for i := range d.Meta {
		d.Meta[i].Field = l.at(d.Meta[i].Field)
	}
	d.hasFineKey = s.table != nil && hasFineTableKey(s.read)
	d.appended = d.hasAppendTimes()
	d.computed = map[int]string{}
	for _, c := range s.computed {
		d.computed[l.at(c.column)] = c.expr.String()
	}
	if s.values != nil {
		d.addedNames[l.at(s.values.serial)] = relation.Serial
	}
	for _, own := range s.substeps() {
		switch own := own.(type) {
		case *table:
			for _, c := range own.computed {
				d.addedNames[l.at(c.column)] = c.expr.String()
			}
		case *asTable:
			d.addedNames[l.at(own.serial)] = relation.Serial
		case *expand:
			d.addedNames[l.at(own.operand)], d.addedNames[l.at(own.ordinal)] = "(unnested)", "(ordinal)"
			for _, column := range own.columns {
				d.addedNames[l.at(column)] = "(element)"
			}
		case *unnest:
			if own.Index != nil {
				d.addedNames[l.at(own.index)] = own.Index.Name
			}
			d.addedNames[l.at(own.whole)] = "the row"
			for i, column := range own.columns {
				d.addedNames[l.at(column)] = own.As.Path.Concat(own.paths[i]).String()
			}
		}
	}
	return d
}

// substeps returns the source's own steps, preceded by its table step if it has one.
func (s *sourceStep) substeps() []step {
	if s.table == nil {
		return s.steps
	}
	return append([]step{s.table}, s.steps...)
}

// sourceID returns the ID of the step that reads a source.
func (s *stage) sourceID(source int) string {
	switch {
	case len(s.Sources) == 1:
		return "source"
	case source < 2:
		return [...]string{"left", "right"}[source]
	}
	return "source_" + s.join.steps[source-1].label()
}

func (s *sourceStep) build(b *builder) (err error) {
	b.layout = s.layout
	switch {
	case s.topic != nil:
		err = s.buildTopic(b)
	case s.values != nil:
		s.buildValues(b)
		err = s.buildSubsteps(b)
	default:
		s.buildInput(b)
		err = s.buildSubsteps(b)
	}
	b.ends = append(b.ends, b.last)
	b.last, b.layout = b.ends[0], b.stage.layout
	return err
}

func (s *sourceStep) buildSubsteps(b *builder) error {
	for _, own := range s.substeps() {
		if err := own.build(b); err != nil {
			return err
		}
	}
	return nil
}

// buildTopic adds the operators that turn the records of the source into rows with event times. Its partitions are
// numbered after those of the earlier sources.
func (s *sourceStep) buildTopic(b *builder) error {
	from, first, partitions := &b.stage.Sources[s.number], len(b.Times), b.lanes[s.number].Count
	decoders := make([]codecs.Decoder, b.total)
	for i := range partitions {
		decoder, prepare := from.Decoder()
		decoders[first+i] = decoder
		b.Decoders = append(b.Decoders, prepare)
	}
	b.last = s.index // the input of the graph
	decode := operators.NewDecode(decoders, from.Meta)
	b.add("decode", from.FormatText()+": "+strings.Join(from.pathTexts(), " "), decode)
	if from.Writer != nil {
		return s.buildResults(b)
	}
	if from.DecodesRecords() {
		decode.UseRecords()
	}
	if from.DecodesKeys() {
		decode.DecodeKeys(from.KeyFormat)
	}
	if from.isTable {
		decode.KeepTombstones(debezium.IsTombstone)
	}
	s.buildPlaceholderCheck(b)
	if from.Static {
		b.add("event_time", from.timeText(), operators.Backdate{})
	}
	if s.table != nil { // table rows have no event time, but the table needs the order of the records
		s.buildTimes(b, partitions)
	} else if from.isTable {
		s.buildVersions(b, first)
	}
	err := s.buildSubsteps(b)
	if s.table == nil {
		s.buildTimes(b, partitions)
	}
	return err
}

// buildTimes adds the operators that give the rows their event times.
func (s *sourceStep) buildTimes(b *builder, partitions int) {
	from := &b.stage.Sources[s.number]
	if t := s.computedAt(s.eventTime); t != nil {
		b.add("event_time", from.timeName(), operators.NewCompute(s.layout.computed([]computed{*t})))
	}
	c := operators.EventTimeConfig{
		Column: from.EventTime, Instants: from.Instants, DelayMs: from.WatermarkDelay(), MaxAheadMs: from.MaxAhead,
		Partitions: b.total, MaxDelay: from.MaxDelay > 0,
		Appended: from.appended,
	}
	times := operators.NewEventTime(c)
	b.Times = append(b.Times, slices.Repeat([]*operators.EventTime{times}, partitions)...)
	b.add("event_time", fmt.Sprintf("%s, watermark %d ms behind", from.timeName(), c.DelayMs), times)
}

// computedAt returns the definition of column, or nil if that column is not computed.
func (s *sourceStep) computedAt(column int) *computed {
	if i := slices.IndexFunc(s.computed, func(c computed) bool { return c.column == column }); i >= 0 {
		return &s.computed[i]
	}
	return nil
}

// computedForJoin returns the columns that a join computes: the keys that it compares, and the blank column.
func (s *sourceStep) computedForJoin() []operators.Computed {
	isTime := func(c computed) bool { return c.column == s.eventTime }
	list := s.layout.computed(slices.DeleteFunc(slices.Clone(s.computed), isTime))
	if s.blank != 0 {
		list = append(list, operators.Computed{Column: s.layout.at(s.blank), Expr: stages.Missing{}})
	}
	return list
}

func (s *sourceStep) text(in *stage) []string {
	from := &in.Sources[s.number]
	if from.Writer != nil {
		return from.resultLines()
	}
	lines := []string{"read topic " + from.Topic + " from " + from.startText() + from.untilText()}
	if s.topic == nil {
		lines[0] = "read " + s.stageNames()
	}
	if from.Format != nil {
		lines = append(lines, "format: "+from.Format.String())
	}
	for _, own := range s.substeps() {
		for _, n := range own.nodes(in) {
			lines = append(lines, n.ID+": "+n.Text)
		}
	}
	if s.topic != nil {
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

func (s *sourceStep) nodes(in *stage) []explain.Node {
	node := in.Sources[s.number].node(in.sourceID(s.number))
	if s.topic == nil {
		node = s.inputNode(in)
	}
	for _, own := range s.substeps() {
		for _, n := range own.nodes(in) {
			node.Detail[n.ID] = n.Text
		}
	}
	return []explain.Node{node}
}
