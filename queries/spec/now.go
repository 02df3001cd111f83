package spec

import (
	"cmp"
	"slices"

	"leat/codecs"
	"leat/queries/expr"
)

// A filter with now() retracts rows as time passes, so its result is a table. Over a table it stays where it is. Any
// other chain of steps is split at the filter: the steps before it become an implicit stage, and the filter becomes
// that of the source which reads this stage. The rest is then a query over a table.

// membersBefore returns the members of a stage whose steps come before "filter" or "having".
func (p *parser) membersBefore(filter string) []string {
	members := []string{"source", "join", "allowed_lateness"}
	for _, step := range p.env.Steps {
		if step.Name == filter {
			return members
		}
		members = append(members, step.Name)
	}
	return append(members, groupMembers...)
}

// groupMembers are the members that belong to the groups of a stage.
var groupMembers = []string{"group_by", "window", "aggregate", "ttl", "max_state_bytes", "max_disk_bytes"}

// Timing says how the result of the filter changes as time passes. f may be nil.
func (f *Filter) Timing() expr.Timing {
	if f == nil {
		return expr.Timing{}
	}
	return f.timing
}

// isTimed reports whether a member, which may be nil, is a filter that calls now().
func isTimed(n *Node) bool {
	return n != nil && expr.Calls(expressionOf(n), "now")
}

// rolls reports whether the rows are those of a stream, and a table only because of a filter with now().
func (s *Source) rolls() bool {
	return s.Rolling || len(s.From) == 1 && !s.Newest && s.From[0].rolls()
}

func (q *Query) rolls() bool {
	return q.Window == nil && q.Top == nil && len(q.Sources) == 1 && q.Sources[0].rolls()
}

// refuseRollingSide reports a join of streams in which a filter with now() has made a table of only one side. table is
// the field "table" of the right side.
func (p *parser) refuseRollingSide(right *Source, table *Node) (refused bool) {
	rightIsTable := right.Table != nil || table != nil && table.Member("ttl") == nil
	if p.spec.Sources[0].rolls() && !rightIsTable && right.At != nil || !p.spec.overTables() && right.rolls() {
		p.Invalid(right.At, `a filter with now() turns one side of the join into a table, but the other side is a `+
			`stream: move the condition with now() to the "filter" after the join`)
		return true
	}
	return false
}

// rolling makes a table of a source that is a stream, if its filter uses now(). It is called before "table" is read.
func (p *parser) rolling(s Source) Source {
	if !isTimed(s.At.Member("filter")) || s.Table != nil || s.From == nil && s.Topic == "" {
		return s
	}
	if table := s.At.Member("table"); table != nil && (table.Kind != codecs.Bool || table.Value.Bool()) {
		return s
	}
	s = p.staged(s)
	s.Rolling, s.Table = true, &Table{At: s.At}
	return s
}

// staged returns a source that reads a stage, with the same rows as a stream. It keeps the filter and the steps.
func (p *parser) staged(s Source) Source {
	if s.From != nil {
		return s
	}
	records := s
	records.Filter, records.Steps = nil, map[string]any{}
	q := p.implicitStage(s.Topic, records)
	p.stages = append(p.stages, q)
	return Source{From: []*Query{q}, Filter: s.Filter, Steps: s.Steps, At: s.At}
}

// splitAtNow is called when the sources of a stage have been read. It splits the stage at its "having", or at its
// "filter" over a stream, if that uses now().
func (p *parser) splitAtNow() {
	root := p.at.root
	switch filter := root.Member("filter"); {
	case len(p.spec.Sources) == 0:
	case isTimed(p.at.having) && p.at.grouped():
		p.split(p.at.having, "groups", p.membersBefore("having"))
	case isTimed(filter) && !p.spec.overTables():
		p.split(filter, cmp.Or(p.spec.Sources[0].Topic, "stream"), p.membersBefore("filter"))
	}
	if len(p.spec.Sources) == 0 || !p.spec.Sources[0].Rolling {
		return
	}
	for _, name := range []string{"window", "ttl", "distinct"} {
		if n := p.at.root.Member(name); n != nil {
			p.Invalid(n, `%q cannot follow a filter with now(), whose rows enter and leave as time passes: leave %[1]q out `+
				`for a rolling result, or write it in a stage, and the filter in the query that reads that stage`, name)
			p.at = nodesOf(p.at.root.with(func(m *Node) bool { return m != n }), p.at.join)
		}
	}
}

// split moves some members of the stage to an implicit stage, and reads that with a filter.
func (p *parser) split(filter *Node, name string, members []string) {
	reader := p.moveToStage(name, members, filter, filter == p.at.having)
	reader.Filter, reader.Rolling, reader.Table = p.Filter(filter), !reader.From[0].Changes, &Table{At: filter}
	p.at = nodesOf(p.at.root.with(func(m *Node) bool { return m != filter }), nil)
}

// moveToStage moves the sources and some members of the stage to an implicit stage, and returns the source that reads
// it. at is the member that needs this. With emits, the new stage also gets "emit".
func (p *parser) moveToStage(name string, members []string, at *Node, emits bool) *Source {
	s, root := p.spec, p.at.root
	moves := func(m *Node) bool { return slices.Contains(members, m.Name) }
	before := &Query{
		Implicit: true, Sources: s.Sources, Join: s.Join, AllowedLateness: s.AllowedLateness, Zones: p.zones, doc: p.doc,
		At: root.with(func(m *Node) bool { return moves(m) || m.Name == "emit" && emits }),
	}
	if s != p.root {
		name = s.Name + "_" + name
	}
	before.Name, before.PartOf = p.unusedName(name), s.PartOf
	(&parser{graph: p.graph, spec: before, at: nodesOf(before.At, p.at.join)}).parseSteps()
	before.ChangesEveryMs = 0 // that of the query counts
	p.stages = append(p.stages, before)

	reader := Source{From: []*Query{before}, Steps: map[string]any{}, At: at, unknown: before.readsUnknown()}
	s.Sources, s.Join, s.AllowedLateness = []Source{reader}, nil, 0
	p.at = nodesOf(root.with(func(m *Node) bool { return !moves(m) }), nil)
	return &s.Sources[0]
}

// with returns a copy of an object that has only some of its members.
func (n *Node) with(keeps func(member *Node) bool) *Node {
	part := *n
	part.Children = slices.DeleteFunc(slices.Clone(n.Children), func(m *Node) bool { return !keeps(m) })
	return &part
}
