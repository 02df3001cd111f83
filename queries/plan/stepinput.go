package plan

import (
	"slices"
	"strings"

	"leat/codecs"
	"leat/operators/stages"
	"leat/queries/expr"
	"leat/queries/plan/explain"
	"leat/queries/plan/relation"
)

// readStages prepares a source whose rows come from a relation.Union of earlier stages.
func (s *source) readStages(earlier []*stage) {
	union := s.read
	for _, in := range union.Inputs {
		s.entries = append(s.entries, earlier[slices.IndexFunc(earlier, func(e *stage) bool { return e.rows == in })])
	}
	s.columns.decoded[s.record] = func(path codecs.Path) int {
		origins, err := union.Origins(path)
		if err != nil {
			s.columns.failure.note(err)
			return 0
		}
		return s.take(path, func(entry int, o *stageOutput) int { return o.column(path, origins[entry]) })
	}
	if _, latest := relation.Find[relation.Latest](s.rows); latest != nil {
		s.read = latest
	}
	if _, timed := relation.Find[relation.TemporalFilter](s.rows); timed != nil && !timed.Inputs[0].IsTable() {
		number := timed.Key[0] // the filter sets the values of relation.RowNumber
		s.columns.placed[number.ID] = s.take(number.Path, func(_ int, o *stageOutput) int {
			return o.pass("row number", derived{name: number.Name})
		})
	}
}

// take returns the column of the source that reads one output column of each entry. output chooses these. If the source
// has no such column yet, it gets one with the name path.
func (s *source) take(path codecs.Path, output func(entry int, o *stageOutput) int) int {
	var columns []int
	for k, entry := range s.entries {
		columns = append(columns, output(k, entry.output))
	}
	if at := slices.IndexFunc(s.taken, func(c []int) bool { return slices.Equal(c, columns) }); at >= 0 {
		return at
	}
	if len(s.taken) == expr.MaxFields {
		s.columns.failure.note(expr.ErrTooManyFields)
	}
	s.taken, s.fields.Paths = append(s.taken, columns), append(s.fields.Paths, path)
	return len(s.taken) - 1
}

// lanes are the source partitions whose rows reach a source of a stage, see dataflow.Batch.Lane. There are none after
// an exchange.
type lanes struct {
	Partitions
	sources []int // by lane: the source partition; 0 for a lane that is not used
}

// unite returns the lanes of a union, and for each entry the lane of the union by its own. A lane never changes: first
// come those that the query began with, entry by entry, and then the added ones, with the entries taking turns.
func unite(entries []produced) (all lanes, places [][]int) {
	for _, e := range entries {
		all.Began += e.lanes.Began
	}
	first := 0
	for k, e := range entries {
		places = append(places, make([]int, e.lanes.Count))
		for own, source := range e.lanes.sources {
			lane := first + own
			if added := own - e.lanes.Began; added >= 0 {
				lane = all.Began + added*len(entries) + k
			}
			all.sources = append(all.sources, make([]int, max(0, lane+1-len(all.sources)))...)
			all.sources[lane], places[k][own] = source, lane
		}
		first += e.lanes.Began
	}
	all.Count = len(all.sources)
	return all, places
}

// entries returns the outputs of the stages that a source reads.
func (b *building) entries(s *source) (list []produced) {
	for _, entry := range s.entries {
		list = append(list, b.produced[entry])
	}
	return list
}

// buildInput adds the operators that bring the rows of other stages to a source.
func (s *source) buildInput(b *building) {
	entries, names := b.entries(s), b.stage.Sources[s.number].pathTexts()
	_, places := unite(entries)
	var inputs []int
	for k, e := range entries {
		c := stages.InputConfig{Names: names, Sources: b.total}
		for _, columns := range s.taken {
			c.Columns = append(c.Columns, e.columns[columns[k]])
		}
		for _, lane := range places[k] {
			c.Lanes = append(c.Lanes, b.firstLane(s.number)+lane)
		}
		inputs = append(inputs, b.Graph.Add("source", "stage "+s.entries[k].Name, stages.NewInput(c), e.node))
	}
	b.last = inputs[0]
	switch {
	case s.read.Merges():
		b.last = b.Graph.Add("union", "in the order of event times", stages.NewMerge(names), inputs...)
	case len(inputs) > 1:
		b.last = b.Graph.Add("union", "", stages.Union{}, inputs...)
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

// stageNames returns what a source reads, for plans.
func (s *source) stageNames() string {
	if s.values != nil {
		return s.values.title()
	}
	var names []string
	for _, entry := range s.entries {
		names = append(names, entry.Name)
	}
	text := "stage " + names[0]
	if len(names) > 1 {
		text = "the union of " + strings.Join(names, ", ")
	}
	if relation.Is[relation.Latest](s.read) {
		text += ", " + newestText(s.read.Key)
	}
	return text
}

// inputNode describes a source of a stage that reads other stages.
func (s *source) inputNode(p *stage) explain.Node {
	n := explain.Node{ID: p.sourceID(s.number), Kind: "input", Text: s.stageNames(), Inputs: []string{},
		Detail: map[string]any{"fields": p.Sources[s.number].pathTexts()}}
	if len(s.entries) > 1 {
		n.Kind = "union"
	}
	return n
}
