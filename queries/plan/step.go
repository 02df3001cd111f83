package plan

import "leat/queries/plan/explain"

// step is a node of the tree, or several of them, with the numbers of its columns.
type step interface {
	// build adds the operators of the step to the graph. It gets the positions of its columns from building.layout.
	build(b *building) error
	// nodes describes the step in the JSON form of the plan. Without Inputs, a node reads from the one before it.
	nodes(s *stage) []explain.Node
	// text describes the step in the text form of the plan: a line, and further lines below it. It returns nil if the
	// text of the next step includes this one.
	text(s *stage) []string
}

// stepNodes returns the nodes of all steps, each after its inputs.
func (p *Plan) stepNodes() []explain.Node {
	var all []explain.Node
	for _, s := range p.stages {
		for _, step := range s.steps {
			for _, n := range s.nodesOf(step) {
				if n.Inputs == nil {
					n.Inputs = []string{all[len(all)-1].ID}
				}
				all = append(all, n)
			}
		}
	}
	return explain.Sorted(all, stepResults)
}
