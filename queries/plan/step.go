package plan

import (
	"slices"

	"leat/codecs"
	"leat/queries/sink/targets"
	"leat/queries/spec"
)

// kinds lists what a query can do with its rows. Each kind is a value in a file of its own. The names in a query are
// resolved in this order, which is also that of the operators, see topKind for the exception.
var kinds = []kind{
	sourceKind, unnestKind, eventTimeKind, joinKind, lookupKind, lagKind, filterKind, distinctKind, groupKind,
	topColumnsKind, selectKind, topKind,
}

// kind is a kind of step.
type kind struct {
	// Step describes the member of the query, and reads it. If other packages also need what the member has, Read is nil,
	// and package spec reads it into a field of spec.Query. If there are several members, Step is empty.
	spec.Step
	// lower adds the nodes of a member that Read has read to the tree of a stage; nil for other kinds.
	lower func(q *Query, read any)
	// bind resolves the names that a query uses in steps of this kind, and adds these to bound.steps. It does nothing for
	// a query without any. read is what Step.Read has returned.
	bind func(b *binder, read any)
	// keeps reports whether a running query keeps its state when the member changes; nil = it cannot.
	keeps func(old, next *stage) bool
}

// Parse parses the text of a query. zones are the time zone rules from its creation, nil for the current ones.
func Parse(text []byte, zones codecs.ZoneRules) (*Query, spec.Problems) {
	return Names{Zones: zones}.Parse(text)
}

// Parse parses the text of a query that may read others, and the topics of sources. It uses only Zones, Others, Tables
// and Keys. The query is nil only if the text is SQL or not a JSON object.
func (n Names) Parse(text []byte) (*Query, spec.Problems) {
	if n.Others != nil && n.Keys != Keys04 {
		n.Others = exactWriters{n.Others}
	}
	parsed, problems := spec.Parse(text, spec.Environment{
		Steps: readHere(), Zones: n.Zones, Others: n.Others, Tables: n.Tables, Rows: newLowering(n.Keys),
	})
	if parsed == nil {
		return nil, problems
	}
	q, more := lower(parsed, n.Keys)
	return q, problems.And(more)
}

// Members returns the members of queries that steps and sinks describe, in the order in which rows pass the steps. It
// leaves out those that a source may have, too.
func Members() (list []spec.Member) {
	for _, k := range kinds {
		if k.Name != "" && !k.OfSource {
			list = append(list, k.Member)
		}
	}
	return append(list, targets.Description())
}

// readHere returns the descriptions of the members that are read by their steps.
func readHere() (list []spec.Step) {
	for _, k := range kinds {
		if k.Read != nil {
			list = append(list, k.Step)
		}
	}
	return list
}

// step is a step of a query with resolved names. Its methods are called only if the query has no problems.
type step interface {
	// build adds the operators of the step to the graph. It gets the positions of its columns from building.layout.
	build(b *building) error
	// nodes describes the step in the JSON form of the plan. Without Inputs, a node reads from the one before it.
	nodes(s *stage) []planNode
	// text describes the step in the text form of the plan: a line, and further lines below it. It returns nil if the
	// text of the next step includes this one.
	text(s *stage) []string
}

// stepNodes returns the nodes of all steps, each after its inputs.
func (p *Plan) stepNodes() (sorted []planNode) {
	var all []planNode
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
	added := map[string]bool{}
	var add func(id string)
	add = func(id string) {
		if added[id] {
			return
		}
		added[id] = true
		n := all[slices.IndexFunc(all, func(n planNode) bool { return n.ID == id })]
		for _, input := range n.Inputs {
			add(input)
		}
		sorted = append(sorted, n)
	}
	add(stepResults)
	return sorted
}
