package plan

import (
	"fmt"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators"
	"leat/operators/joins"
	"leat/operators/tables"
)

// building is a graph to which steps add their operators.
type building struct {
	Pipeline
	plan       *Plan
	partitions []Partitions // by source
	values     KeyValues    // for lookups
	total      int          // number of the partitions of all sources
	ends       []int        // by source: its last node
	last       int          // node whose output the next step reads
	behind     int          // number of source partitions that these rows belong to; 0 after a join, which mixes them

	edits map[int]*joins.Edits // by source that is the table of a stream's join
}

// add adds an operator that reads the rows of the previous one.
func (b *building) add(name, text string, op dataflow.Operator) {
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
	b := &building{plan: p, partitions: partitions, values: values, edits: map[int]*joins.Edits{}}
	inputs := make([]dataflow.Input, len(p.Sources))
	for i := range p.Sources {
		inputs[i] = dataflow.Input{Text: fmt.Sprintf("%s, %d partitions", p.Sources[i].Topic, partitions[i].Count),
			Partitions: partitions[i].Count, Step: p.sourceID(i)}
		b.total += partitions[i].Count
	}
	b.Graph, b.behind = dataflow.NewGraph(inputs...), b.total
	for _, s := range p.steps {
		nodes := s.nodes(p)
		b.Graph.Begin(nodes[0].ID)
		if err := s.build(b); err != nil {
			return Pipeline{}, fmt.Errorf("build query %q: %w", p.Name, err)
		}
		for _, n := range nodes[1:] { // it has no operator of its own
			b.Graph.LeaveBy(b.last, n.ID)
		}
	}
	return b.Pipeline, nil
}

// StateNumbers returns the numbers that the operators with state have in the state log.
func (p *Plan) StateNumbers() ([]int, error) {
	partitions := make([]Partitions, len(p.Sources))
	for i := range partitions {
		partitions[i] = Partitions{Count: 1, Began: 1}
	}
	built, err := p.Build(partitions, nil)
	if err != nil {
		return nil, err
	}
	return built.Graph.StateNumbers(), nil
}
