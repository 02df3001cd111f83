package plan

import (
	"fmt"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators"
	"leat/operators/aggregates"
	"leat/operators/joins"
	"leat/operators/tables"
	"leat/queries/plan/relation"
	"leat/queries/plan/statecompat"
)

// building is a graph to which steps add their operators.
type builder struct {
	Pipeline
	plan       *Plan
	partitions []Partitions // by source of the plan
	values     KeyValues    // for lookups
	total      int          // number of the partitions of all sources
	produced   map[*stage]produced

	// Of the current stage.
	stage     *stage
	lanes     []lanes // by source
	ends      []int   // by source: its last node
	last      int     // node whose output the next step reads
	layout    layout  // of these rows
	laneCount int     // number of lanes that these rows belong to; 0 after a join, which mixes them

	tables map[int]*tables.Table // by source that is a table of a topic
	edits  map[int]*joins.Edits  // by source that is the table of a stream's join
}

// add adds an operator that reads the rows of the previous one.
func (b *builder) add(name, text string, op dataflow.Operator) {
	b.last = b.Graph.Add(name, text, op, b.last)
}

// Pipeline is the graph of a plan with the parts that the engine uses directly.
type Pipeline struct {
	Graph *dataflow.Graph
	Times []*operators.EventTime // by source partition
	// Decoders has the decoders that have to be prepared for each batch, by source partition; nil for others.
	Decoders []codecs.FramedDecoder
	Endless  []int           // nodes whose state no watermark releases
	Tables   []*tables.Table // by source partition; nil for streams
	// Sessions is the operator of sessions or of groups with "ttl", if the query has a sink to a topic; otherwise nil.
	Sessions Sessions
	// SpilledValues are those of the windows and sessions whose aggregates can have any.
	SpilledValues []*aggregates.SpilledValues
	// Gathers is the node of the groups if changes should be passed on to it while the query catches up; otherwise 0.
	Gathers int
	// Eager are the nodes whose changes should be passed on at once, so that they do not have to be stored.
	Eager []int
	// Origins says where the steps of the graph belong, by their names.
	Origins map[string]Origin

	stateful []statecompat.StatefulNode
}

// Origin describes the stage of a step, for its dead letters and late rows.
type Origin struct {
	Stage   string   // "" for the query itself, and for an implicit stage
	Grouped []string // the columns of its grouped rows
}

// Sessions is an operator whose groups end after a time without rows.
type Sessions interface {
	// OldestStart returns the lowest start of the sessions that have not been emitted, MaxTime if there are none. It has
	// to follow dataflow.Graph.Flush.
	OldestStart() dataflow.Time
}

// Partitions has the number of partitions of a source, and the number that it had when the query began.
type Partitions struct{ Count, Began int }

// Build creates the operators of the plan. partitions are in the order of Sources. values is used by lookups.
func (p *Plan) Build(partitions []Partitions, values KeyValues) (Pipeline, error) {
	b := &builder{plan: p, partitions: partitions, values: values, produced: map[*stage]produced{}}
	inputs := make([]dataflow.Input, len(p.Sources))
	for i := range p.Sources {
		s, source := p.stageOf(i)
		inputs[i] = dataflow.Input{Text: fmt.Sprintf("%s, %d partitions", p.Sources[i].Topic, partitions[i].Count),
			Partitions: partitions[i].Count, Step: s.id(s.sourceID(source)), Apart: p.Sources[i].Apart}
		b.total += partitions[i].Count
	}
	b.Graph, b.Origins, b.Tables = dataflow.NewGraph(inputs...), map[string]Origin{}, make([]*tables.Table, b.total)
	for _, s := range p.stages {
		if err := b.addStage(s); err != nil {
			return Pipeline{}, fmt.Errorf("build query %q: %w", p.Name, err)
		}
	}
	if p.once { // its state is not saved, and so needs no numbers
		b.Graph.OnlyFinal()
		return b.Pipeline, nil
	}
	if p.HasStages() { // there may be more nodes than numbers
		b.Graph.NumberConsecutively()
	}
	if err := p.numberState(b.Graph, b.stateful); err != nil {
		return Pipeline{}, p.Misfit(err)
	}
	return b.Pipeline, nil
}

// addStage adds the operators of a stage.
func (b *builder) addStage(s *stage) error {
	b.begin(s)
	origin := Origin{Grouped: s.groupedNames(), Stage: s.PartOf}
	for _, step := range s.steps {
		nodes := s.nodesOf(step)
		b.Graph.Begin(nodes[0].ID)
		b.Origins[nodes[0].ID] = origin
		if err := step.build(b); err != nil {
			return err
		}
		b.recordStatefulNodes(step)
		for _, n := range nodes[1:] { // it has no operator of its own
			b.Graph.LeaveBy(b.last, n.ID)
		}
	}
	return nil
}

// begin makes a stage the current one. Its sources get the settings that callers may have changed in their copy of the
// plan.
func (b *builder) begin(s *stage) {
	current := *s
	current.Sources = slices.Clone(s.Sources)
	b.stage, b.lanes, b.ends, b.laneCount = &current, nil, nil, 0
	b.tables, b.edits = map[int]*tables.Table{}, map[int]*joins.Edits{}
	first := len(b.Times)
	for i, from := range s.sources {
		var own lanes
		switch {
		case from.topic != nil:
			current.Sources[i], own.Partitions = b.plan.Sources[from.index], b.partitions[from.index]
			for p := range own.Count {
				own.sources = append(own.sources, first+p)
			}
			b.Graph.Shift(from.index, b.laneCount-first)
			first += own.Count
		case from.rows.Order == relation.Partitioned:
			own, _ = unionLanes(b.inputs(from))
		}
		b.lanes, b.laneCount = append(b.lanes, own), b.laneCount+own.Count
	}
}

// emitsChanges reports whether the current stage also emits rows that are not final, see Plan.Changes.
func (b *builder) emitsChanges() bool { return b.plan.Changes && b.stage.rows.IsTable() }

// firstLane returns the lane of the first partition of a source.
func (b *builder) firstLane(source int) (lane int) {
	for _, before := range b.lanes[:source] {
		lane += before.Count
	}
	return lane
}
