package plan

import (
	"slices"

	"leat/queries/relation"
	"leat/queries/spec"
)

// stage is one stage of a plan: a chain of steps that begins with one source, or with the sources of its joins. The
// last stage is the query itself, and makes the results.
type stage struct {
	Sources []Source     // as in the spec; those that read stages have no Topic
	Window  *spec.Window // nil = no groups
	// Changes also emits the current rows of open windows, with at least ChangesEveryMs in between.
	Changes        bool
	ChangesEveryMs int64
	Tables         bool // the rows are those of tables, which change
	// Withdraws emits a withdrawal for each row of changes that is no longer valid. Fixed says, by member, whether a
	// withdrawal has its value.
	Withdraws bool
	Fixed     []bool

	steps []step // all that it does with the rows, in this order
	bound *bound // its resolved spec
}

// newStage compiles a bound stage. It cannot fail: bind has found all problems.
func newStage(b *bound) *stage {
	q := b.Spec
	s := &stage{
		bound: b, steps: b.steps, Window: q.Window, Withdraws: q.Rows.Changes == relation.Retract, Changes: q.Rows.IsTable(),
		ChangesEveryMs: q.ChangesEveryMs, Tables: q.Rows.OverTables(),
	}
	for i := range q.Sources {
		s.Sources = append(s.Sources, sourceOf(&q.Sources[i]))
		s.Sources[i].bind(&b.sources[i])
		s.Sources[i].isTable = b.sources[i].table != nil || q.IsVersioned(i)
	}
	if s.Withdraws && s.isLast() {
		s.Fixed = b.fixedMembers()
	}
	return s
}

// last returns the stage that makes the results.
func (p *Plan) last() *stage { return p.stages[len(p.stages)-1] }

// isLast reports whether the stage makes the results.
func (s *stage) isLast() bool { return s.bound.output == nil }

// HasStages reports whether the query is more than one chain of steps.
func (p *Plan) HasStages() bool { return len(p.stages) > 1 }

// stageOf returns the stage that reads a topic of Plan.Sources, and the number of that source in the stage.
func (p *Plan) stageOf(topic int) (*stage, int) {
	for _, s := range p.stages {
		reads := func(from source) bool { return from.stages == nil && from.index == topic }
		if i := slices.IndexFunc(s.bound.sources, reads); i >= 0 {
			return s, i
		}
	}
	panic("plan: no stage reads the source")
}

// stepID returns the ID in the plan for a step of a stage that other stages read.
func stepID(of *Query, step string) string { return of.Name + "." + step }

// id returns the ID in the plan for a step of the stage.
func (s *stage) id(step string) string {
	if s.isLast() {
		return step
	}
	return stepID(s.bound.Spec, step)
}

// nodesOf returns the nodes of a step with the IDs that they have in the plan.
func (s *stage) nodesOf(of step) []planNode {
	nodes := of.nodes(s)
	for i := range nodes {
		n := &nodes[i]
		for k, input := range n.Inputs {
			n.Inputs[k] = s.id(input)
		}
		if n.ID = s.id(n.ID); !s.isLast() {
			n.Stage = s.bound.Spec.Name
		}
		if n.stages != nil {
			n.Inputs = n.stages
		}
	}
	return nodes
}

// markAwaited sets source.awaited in all stages, which are in the order of spec.Query.AllStages.
func markAwaited(all []*bound) {
	awaited := map[*bound]bool{} // a later stage waits for its watermark
	for _, b := range slices.Backward(all) {
		for i := range b.sources {
			s := &b.sources[i]
			// Of the sides of a join of tables, only a stream that is made a table waits.
			waits := b.waits() && (!b.Spec.Rows.OverTables() || b.Spec.inputs[i].read.Merges())
			if s.awaited = awaited[b] || waits; s.stages == nil {
				continue
			}
			for _, r := range s.stages.entries {
				from := r.stage.bound
				awaited[from] = awaited[from] || s.awaited && !from.Spec.Rows.IsTable()
			}
		}
	}
}

// Branches reports whether the rows of a partition go to several stages before any step has combined them.
func (p *Plan) Branches() bool {
	read := map[*Query]bool{}
	for _, s := range p.stages {
		for _, source := range s.bound.Spec.inputs {
			for _, from := range source.from {
				if from.Rows.Order == relation.Partitioned && read[from] {
					return true
				}
				read[from] = true
			}
		}
	}
	return false
}
