package plan

import (
	"slices"

	"leat/operators"
	"leat/queries/plan/explain"
	"leat/queries/plan/relation"
)

// stage is one stage of a plan: a chain of steps that begins with one source, or with the sources of its joins. The
// last stage is the query itself, and makes the results.
type stage struct {
	relation.Stage
	Sources []Source         // those that read stages have no Topic
	Window  *relation.Window // nil = no groups

	rows  *relation.Node // the root of its tree
	names *Names         // with which it has been compiled
	spec  *Query         // for messages and edits; nil for a stage that a rewrite has added

	steps     []step // all that it does with the rows, in this order
	sources   []*sourceStep
	join      *join // nil = there is one source
	lookups   []*lookup
	overs     []*overStep
	groups    *groupStep   // nil without groups
	extension *extendStep  // nil without a relation.Extend
	ranked    *topStep     // nil without a relation.TopN
	output    *stageOutput // nil for the last stage

	storesRows bool // a step keeps rows with all of their columns until the watermark has passed them
	hasPairs   bool // its output has the rows of a join in their order of arrival
	unnests    bool // a source may return several rows for one record

	columns   *columns      // of the rows after the steps that have been laid out
	layout    layout        // of the joined rows, or of those of the only source
	selects   []outputField // nil for whole records and whole grouped rows
	with      []outputField // members that whole records gain
	key       []int         // columns that tell groups, the rows of tables or the first rows of a stream apart
	whole     int           // column of the whole record, -1 if it is not needed
	windowEnd int           // column with the end of the window, -1 if the rows have none

	kept []operators.Kept // the parts of records that the sink keeps
}

// last returns the stage that makes the results.
func (p *Plan) last() *stage { return p.stages[len(p.stages)-1] }

// HasStages reports whether the query is more than one chain of steps.
func (p *Plan) HasStages() bool { return len(p.stages) > 1 }

// stageOf returns the stage that reads a topic of Plan.Sources, and the number of that source in the stage.
func (p *Plan) stageOf(topic int) (*stage, int) {
	for _, s := range p.stages {
		reads := func(from *sourceStep) bool { return from.topic != nil && from.index == topic }
		if i := slices.IndexFunc(s.sources, reads); i >= 0 {
			return s, i
		}
	}
	panic("plan: no stage reads the source")
}

// id returns the ID in the plan for a step of the stage.
func (s *stage) id(step string) string {
	if s.Final {
		return step
	}
	return s.Name + "." + step
}

// nodesOf returns the nodes of a step with the IDs that they have in the plan.
func (s *stage) nodesOf(of step) []explain.Node {
	nodes := of.nodes(s)
	for i := range nodes {
		n := &nodes[i]
		for k, input := range n.Inputs {
			n.Inputs[k] = s.id(input)
		}
		n.ID = s.id(n.ID)
		if !s.Final {
			n.Stage = s.Name
		}
	}
	if from, is := of.(*sourceStep); is { // the IDs of other stages have their own prefixes
		for _, input := range from.inputs {
			nodes[0].Inputs = append(nodes[0].Inputs, input.id(stepRows))
		}
	}
	return nodes
}

// markAwaited sets source.awaited in all stages.
func markAwaited(stages []*stage) {
	awaited := map[*stage]bool{} // a later stage waits for its watermark
	for _, s := range slices.Backward(stages) {
		for _, from := range s.sources {
			// Of the sides of a join of tables, only a stream that is made a table waits.
			from.awaited = awaited[s] || s.waits() && (!s.rows.OverTables() || from.read.Merges())
			for _, input := range from.inputs {
				awaited[input] = awaited[input] || from.awaited && !input.rows.IsTable()
			}
		}
	}
}

// Branches reports whether the rows of a partition go to several stages before any step has combined them.
func (p *Plan) Branches() bool {
	read := map[*stage]bool{}
	for _, s := range p.stages {
		for _, from := range s.sources {
			for _, input := range from.inputs {
				if input.rows.Order == relation.Partitioned && read[input] {
					return true
				}
				read[input] = true
			}
		}
	}
	return false
}

// step is a node of the tree, or several of them, with the numbers of its columns.
type step interface {
	// build adds the operators of the step to the graph. It gets the positions of its columns from building.layout.
	build(b *builder) error
	// nodes describes the step in the JSON form of the plan. Without Inputs, a node reads from the one before it.
	nodes(s *stage) []explain.Node
	// text describes the step in the text form of the plan: a line, and further lines below it. It returns nil if the
	// text of the next step includes this one.
	text(s *stage) []string
}
