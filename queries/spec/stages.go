package spec

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"leat/codecs"
	"leat/internal/fault"
)

// maxStages is the maximum number of members of "with".
const maxStages = 64

// queryMembers are the members that concern a whole query, which a stage does not have.
var queryMembers = []string{"name", "with", "sink", "late", "on_error", "results"}

// graph is what the parsers of the stages of a query share. A stage is parsed when it is first read, so that its reader
// knows what kind of rows it gets.
type graph struct {
	*Reader
	env  Environment
	root *Query
	with *Node // nil if there is none, or if it has a problem

	parsed  map[string]*Query // by name; nil for a stage that has a problem with its form
	read    map[string]*Query // the stages that stand for other queries, by the names of these
	reading []string          // the stages that are being parsed, each a reader of the next
	stages  []*Query          // those that have been parsed, each after the ones that it reads
	names   map[string]bool   // of all stages, implicit ones included

	zeroLateness bool // a stage has an "allowed_lateness" of 0, which counts as a stated delay for all sources
}

// AllStages returns the stages of a query and then the query itself, each after those that it reads.
func (q *Query) AllStages() []*Query { return append(slices.Clip(q.Stages), q) }

// Topics returns the sources of all stages that are topics. Their order is that of checkpoints: it begins with the
// first source of each Source.Shared, and lacks the other sources that have one.
func (q *Query) Topics() []*Source {
	var shared, others []*Source
	for _, stage := range q.AllStages() {
		for i := range stage.Sources {
			switch s := &stage.Sources[i]; {
			case s.From != nil, s.Values != nil:
			case s.Shared == "":
				others = append(others, s)
			case !slices.ContainsFunc(shared, func(first *Source) bool { return first.Shared == s.Shared }):
				shared = append(shared, s)
			}
		}
	}
	return append(shared, others...)
}

// parseQuery parses the whole query. fill reads the members of its last stage.
func (g *graph) parseQuery(fill func(*parser)) {
	g.parsed, g.read, g.names = map[string]*Query{}, map[string]*Query{}, map[string]bool{}
	g.readWith(g.root.At.Member("with"))
	fill(&parser{graph: g, spec: g.root})
	g.splitAtTop()
	g.root.Stages = slices.Clip(g.stages)
	g.checkUnused()
	g.passLatenessBack()
	g.findSharedTopics()
	for _, stage := range g.root.Stages {
		g.root.Namespaces = append(g.root.Namespaces, stage.Namespaces...)
	}
	g.addLimits()
}

// readWith checks the form of "with".
func (g *graph) readWith(n *Node) {
	if n == nil {
		return
	}
	switch {
	case n.Kind != codecs.Object:
		g.Invalid(n, `"with" must be an object with a spec for each stage, like {"big": {"source": {"topic": "orders"}, `+
			`"filter": "amount > 100"}}, not %s`, Article(n.Kind))
	case len(n.given()) > maxStages:
		g.AddName(n.given()[maxStages], fault.Invalid, CodeInvalid, `"with" has %d stages, more than %d: move some of `+
			`them to a separate query, and read it with {"query": NAME}`, len(n.given()), maxStages)
		fallthrough
	default:
		g.with = n
		for _, m := range n.given() {
			g.names[m.Name] = true
			if !validName(m.Name, 128, "") {
				g.AddName(m, fault.Invalid, CodeInvalid, "a stage's name must have 1 to 128 of the characters A-Z a-z 0-9 . "+
					"_ - and start with a letter or digit")
			}
		}
	}
}

// stage returns the stage that the field "query" of a source names; nil after a problem.
func (g *graph) stage(reference *Node, name string) *Query {
	if at := slices.Index(g.reading, name); at >= 0 {
		circle := append(slices.Clone(g.reading[at:]), name)
		g.Invalid(reference, `stages cannot read each other in a cycle, but %s: let one of them read a topic, like `+
			`{"topic": %q}, or another stage`, strings.Join(circle, " reads "), name)
		return nil
	}
	if q, parsed := g.parsed[name]; parsed {
		return q
	}
	n := g.with.Member(name)
	switch {
	case n == nil:
		return g.unknownStage(reference, name)
	case len(g.parsed)+len(g.reading) >= maxStages: // reported by readWith
		return nil
	case g.refuseSQL(n):
		g.parsed[name] = nil
		return nil
	case n.Kind != codecs.Object:
		g.Invalid(n, `a stage must be a spec without "name" and "sink", like {"source": {"topic": "orders"}}, not %s`,
			Article(n.Kind))
		g.parsed[name] = nil
		return nil
	}
	q := &Query{Name: name, PartOf: name, At: n, Zones: g.zones, doc: g.doc}
	g.reading = append(g.reading, name)
	(&parser{graph: g, spec: q}).parse()
	g.reading = g.reading[:len(g.reading)-1]
	g.parsed[name], g.stages = q, append(g.stages, q)
	return q
}

// unknownStage is called for a name that is not in "with". It is that of another query.
func (g *graph) unknownStage(reference *Node, name string) *Query {
	if g.with == nil && g.root.At.Member("with") != nil {
		return nil // the problem has been reported
	}
	if g.read[name] == nil {
		g.read[name] = g.otherQuery(reference.Parent, reference, name)
	}
	return g.read[name]
}

// checkUnused parses the stages that the query does not read, for their problems.
func (g *graph) checkUnused() {
	if g.with == nil {
		return
	}
	for _, m := range g.with.given()[:min(len(g.with.given()), maxStages)] {
		if q := g.stage(m, m.Name); q != nil && !slices.Contains(g.root.Stages, q) {
			g.warnings = append(g.warnings, fmt.Sprintf(`stage %q does not run, because the query does not read it with `+
				`{"query": %[1]q}`, m.Name))
		}
	}
}

// implicitStage returns a stage that passes on the rows of a source. name is what it reads.
func (g *graph) implicitStage(name string, source Source) *Query {
	q := &Query{Implicit: true, Sources: []Source{source}, At: source.At, Zones: g.zones, doc: g.doc}
	q.Name, q.Changes = g.unusedName(name), q.overTables()
	if len(g.reading) > 0 {
		q.PartOf = g.reading[len(g.reading)-1]
	}
	q.noteSources()
	return q
}

// noteSources passes on what the readers of a stage need to know about the way its rows have come.
func (q *Query) noteSources() {
	for i := range q.Sources {
		s := &q.Sources[i]
		q.paths = max(q.paths, s.paths())
		q.endless = q.endless || s.Topic != "" && !s.UntilEnd ||
			slices.ContainsFunc(s.From, func(from *Query) bool { return from.endless })
	}
	if len(q.Sources) > 0 && !q.combinesRows() && !q.HasPattern() && q.Steps["distinct"] == nil {
		q.changeStream = q.Sources[0].changeStream()
	}
}

// unusedName reserves a name for an implicit stage, which begins with the given one.
func (g *graph) unusedName(base string) string {
	name := base
	for n := 2; g.names[name]; n++ {
		name = fmt.Sprintf("%s_%d", base, n)
	}
	g.names[name] = true
	return name
}

// passLatenessBack sets Source.LatenessMs. Rows are late or not by the watermarks that they get in their source, also
// if they pass other stages before they reach the one that waits for them.
func (g *graph) passLatenessBack() {
	wanted := map[*Query]int64{}
	for _, q := range slices.Backward(g.root.AllStages()) {
		for i := range q.Sources {
			s := &q.Sources[i]
			if s.Writer == nil || s.Writer.Partitioned { // other results are in order, and never late
				s.LatenessMs = max(q.AllowedLateness, wanted[q])
			}
			s.StatesDelay = s.StatesDelay || s.LatenessMs > 0 || g.zeroLateness
			for _, from := range s.From {
				if s.LatenessMs > 0 && g.env.Rows.Partitioned(from) {
					wanted[from] = max(wanted[from], s.LatenessMs)
				}
			}
		}
	}
}

// addLimits gives a query without a limit of its own the sum of those of its stages.
func (g *graph) addLimits() {
	const most = 1 << 56 // so that sums do not overflow
	var memory, disk int64
	for _, q := range g.root.Stages {
		memory, disk = memory+min(q.MaxStateBytes, most), disk+min(q.MaxDiskBytes, most)
	}
	g.root.MaxStateBytes = cmp.Or(g.root.MaxStateBytes, memory)
	g.root.MaxDiskBytes = cmp.Or(g.root.MaxDiskBytes, disk)
}

// stageMembers checks what a stage has in place of the members of a whole query.
func (p *parser) stageMembers() {
	for _, name := range queryMembers {
		n := p.at.root.Member(name)
		switch {
		case n == nil:
		case name == "name":
			p.AddName(n, fault.Invalid, CodeInvalid, `a stage cannot have "name": its key in "with" is its name`)
		case name == "with":
			p.AddName(n, fault.Invalid, CodeInvalid, `stages cannot be nested: move these to the "with" of the query, `+
				`where any stage may read any other`)
		default:
			p.AddName(n, fault.Invalid, CodeInvalid, `%q belongs to the whole query, not to a stage: move it to the top `+
				`level of the spec`, name)
		}
	}
	if p.spec.ChangesEveryMs > 0 && !p.spec.Implicit {
		p.Invalid(p.at.root.Member("emit"), `a stage cannot delay its changes: write "emit": "changes" here, and `+
			`"every" in the "emit" of the query`)
	}
	if q := p.spec; q.Running() && q.Window.TTLMs == 0 { // its rows are never final
		q.Changes = true
	}
}
