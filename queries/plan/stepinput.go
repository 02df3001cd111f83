package plan

import (
	"slices"
	"strings"

	"leat/codecs"
	"leat/operators/stages"
	"leat/queries/expr"
	"leat/queries/plan/explain"
	"leat/queries/relation"
)

// readStages prepares a source whose rows come from a relation.Union of earlier stages.
func (s *sourceStep) readStages(earlier []*stage) {
	union := s.read
	for _, in := range union.Inputs {
		s.inputs = append(s.inputs, earlier[slices.IndexFunc(earlier, func(e *stage) bool { return e.rows == in })])
	}
	s.columns.decoded[s.record] = func(path codecs.Path) int {
		origins, err := union.Origins(path)
		if err != nil {
			s.columns.failure.note(err)
			return 0
		}
		isFineKey := relation.Is[relation.Latest](s.read) && slices.ContainsFunc(s.read.Key, func(c relation.Column) bool {
			return c.Path.Equal(path) && hasFraction(s.read, c)
		})
		return s.take(path, func(input int, o *stageOutput) int {
			if from := origins[input]; isFineKey && from.Kind != relation.FromKey && from.Value.Tree.HasMicroseconds() {
				key := derivedColumn{name: "key of " + expr.PathText(path), value: o.columns.expr(from.Value).Key()}
				return o.pass(key.name, key)
			}
			return o.column(path, origins[input])
		})
	}
	if _, latest := relation.Find[relation.Latest](s.rows); latest != nil {
		s.read = latest
	}
	if _, timed := relation.Find[relation.TemporalFilter](s.rows); timed != nil && !timed.Inputs[0].IsTable() {
		number := timed.Key[0] // the filter sets the values of relation.RowNumber
		s.columns.placed[number.ID] = s.take(number.Path, func(_ int, o *stageOutput) int {
			return o.pass("row number", derivedColumn{name: number.Name})
		})
	}
}

// take returns the source column that reads one output column from each input stage. output selects that column for
// each stage. If the source has no such column yet, take adds one and names it path.
func (s *sourceStep) take(path codecs.Path, output func(input int, o *stageOutput) int) int {
	var columns []int
	for k, input := range s.inputs {
		columns = append(columns, output(k, input.output))
	}
	if at := slices.IndexFunc(s.inputColumns, func(c []int) bool { return slices.Equal(c, columns) }); at >= 0 {
		return at
	}
	if len(s.inputColumns) == expr.MaxFields {
		s.columns.failure.note(expr.ErrTooManyFields)
	}
	s.inputColumns, s.fields.Paths = append(s.inputColumns, columns), append(s.fields.Paths, path)
	return len(s.inputColumns) - 1
}

// lanes lists the topic partitions whose rows reach a source of a stage, see dataflow.Batch.Lane. It is empty after an
// exchange.
type lanes struct {
	Partitions
	sources []int // for each lane, the source partition; 0 for an unused lane
}

// unionLanes returns the lanes of a union. places[k][i] is the union's lane for lane i of input k.
//
// Lane numbers must stay stable when partitions are added. So the lanes that the query began with come first, input by
// input. The lanes added later follow, alternating among the inputs.
func unionLanes(inputs []produced) (all lanes, places [][]int) {
	for _, e := range inputs {
		all.Began += e.lanes.Began
	}
	first := 0
	for k, e := range inputs {
		places = append(places, make([]int, e.lanes.Count))
		for own, source := range e.lanes.sources {
			lane := first + own
			if added := own - e.lanes.Began; added >= 0 {
				lane = all.Began + added*len(inputs) + k
			}
			all.sources = append(all.sources, make([]int, max(0, lane+1-len(all.sources)))...)
			all.sources[lane], places[k][own] = source, lane
		}
		first += e.lanes.Began
	}
	all.Count = len(all.sources)
	return all, places
}

// inputs returns the outputs of the stages that a source reads.
func (b *builder) inputs(s *sourceStep) (list []produced) {
	for _, input := range s.inputs {
		list = append(list, b.produced[input])
	}
	return list
}

// buildInput adds the operators that bring the rows of other stages to a source.
func (s *sourceStep) buildInput(b *builder) {
	inputs, names := b.inputs(s), b.stage.Sources[s.number].pathTexts()
	_, places := unionLanes(inputs)
	var nodes []int
	for k, e := range inputs {
		c := stages.InputConfig{Names: names, Sources: b.total}
		for _, columns := range byPosition(s.layout, 0, s.inputColumns) {
			c.Columns = append(c.Columns, e.columns[columns[k]])
		}
		for _, lane := range places[k] {
			c.Lanes = append(c.Lanes, b.firstLane(s.number)+lane)
		}
		nodes = append(nodes, b.Graph.Add("source", "stage "+s.inputs[k].Name, stages.NewInput(c), e.node))
	}
	b.last = nodes[0]
	switch {
	case s.read.Merges():
		b.last = b.Graph.Add("union", "in the order of event times", stages.NewMerge(names), nodes...)
	case len(nodes) > 1:
		b.last = b.Graph.Add("union", "", stages.Union{}, nodes...)
	}
	if relation.Is[relation.Latest](s.read) {
		c := stages.LatestConfig{Keys: b.layout.all(s.key), Names: names}
		for column := range names {
			c.Columns = append(c.Columns, column)
		}
		for _, e := range s.compared {
			c.Compared = append(c.Compared, b.layout.value(e))
		}
		b.latest("table", c)
	}
}

// stageNames describes the stages or constants that a source reads.
func (s *sourceStep) stageNames() string {
	if s.values != nil {
		return s.values.title()
	}
	var names []string
	for _, input := range s.inputs {
		names = append(names, input.Name)
	}
	text := "stage " + names[0]
	if len(names) > 1 {
		text = "the union of " + strings.Join(names, ", ")
	}
	if relation.Is[relation.Latest](s.read) {
		text += ", " + latestRowText(s.read.Key)
	}
	return text
}

// inputNode describes a source of a stage that reads other stages.
func (s *sourceStep) inputNode(in *stage) explain.Node {
	n := explain.Node{ID: in.sourceID(s.number), Kind: "input", Text: s.stageNames(), Inputs: []string{},
		Detail: map[string]any{"fields": in.Sources[s.number].pathTexts()}}
	if len(s.inputs) > 1 {
		n.Kind = "union"
	}
	return n
}
