package spec

import (
	"slices"

	"leat/codecs"
	"leat/internal/fault"
)

// maxUnion is the maximum number of entries of a union.
const maxUnion = 64

// maxPaths bounds Query.paths, which doubles with each union of a stage with itself.
const maxPaths = 256

// paths returns the number of ways by which a record reaches a source, up to maxPaths+1.
func (s *Source) paths() (sum int) {
	for _, from := range s.From {
		sum = min(sum+from.paths, maxPaths+1)
	}
	return max(1, sum)
}

// reference reads a source that names a stage.
func (p *parser) reference(n *Node, s *Source) {
	p.refuseTopicMembers(n)
	var from *Query
	if name, ok := p.Text(n.Member("query")); ok {
		from = p.stage(n.Member("query"), name)
	}
	s.readStage(from)
}

// refuseTopicMembers reports the members that a source cannot have if it reads a stage.
func (p *parser) refuseTopicMembers(n *Node) {
	for _, m := range n.given() {
		switch {
		case m.Name == "topic":
			p.AddName(m, fault.Invalid, CodeInvalid, `"topic" and "query" cannot be used together; to read both, write a `+
				`union, like [{"topic": "orders"}, {"query": "returns"}]`)
		case m.Name == "event_time" && (n.Member("unnest") != nil || p.at.root.Member("unnest") != nil):
			p.AddName(m, fault.Invalid, CodeInvalid, `the rows of "query" already have event times: for the time of an `+
				`element, unnest all levels in the source that reads the topic, like "unnest": [{"path": "orders", "as": "o"}, `+
				`{"path": "o.lines", "as": "line"}], and write "event_time" there`)
		case m.Name != "filter" && slices.Contains(sourceMembers, m.Name):
			p.AddName(m, fault.Invalid, CodeInvalid, `%q has no meaning with "query", whose rows come with their types and event `+
				`times: write it in the source that reads the topic`, m.Name)
		}
	}
}

// readStage makes a source read a stage, which is nil after a problem.
func (s *Source) readStage(from *Query) {
	s.unknown = from == nil || from.readsUnknown()
	if from == nil {
		return
	}
	s.From = []*Query{from}
	if from.Changes {
		s.Table = &Table{At: s.At}
	}
}

// tableOf reads the field "table" of a source, which may be nil.
func (p *parser) tableOf(s *Source, n *Node) {
	switch {
	case n == nil, s.Rolling, s.InsertOnly, s.unknown && s.From != nil:
	case s.From == nil:
		s.Table = p.table(n)
	case s.Table != nil && (n.Kind != codecs.Bool || !n.Value.Bool()):
		p.Invalid(n, `the rows of %q change, so they are already a table with a key: remove "table"`,
			s.From[0].Name)
	case s.Table == nil:
		p.newestOf(s, n)
	}
}

// newestOf makes a table of the newest row of each key in the stream of a stage.
func (p *parser) newestOf(s *Source, n *Node) {
	from := s.From[0]
	if s.Table = p.table(n); s.Table == nil {
		return
	}
	s.Newest = true
	switch {
	case n.Member("envelope") != nil:
		p.Invalid(n.Member("envelope"), `"envelope" has no meaning with "query": write it in the source that reads the topic`)
	case n.Member("key") == nil && from.Window == nil && (from.Writer() == nil || !from.Writer().Grouped):
		p.Invalid(n, `the rows of %q have no key: name the fields that identify a row, as in "table": {"key": "id"}`,
			from.Name)
	}
	for _, f := range s.Table.Key {
		if f.Expr != "" {
			p.Invalid(f.At, `with "query", a key must be a field path: give the expression a name in the "select" of %q`,
				from.Name)
		}
	}
}

// union reads a list of sources.
func (p *parser) union(n *Node) (s Source) {
	s.At, s.Steps = n, map[string]any{}
	if len(n.Children) == 0 || len(n.Children) > maxUnion {
		p.Invalid(n, `a union must be a list of 1 to %d sources, like [{"topic": "web"}, {"topic": "store"}]`, maxUnion)
		return s
	}
	var entries []*Query
	for _, m := range n.Children {
		entry := p.entry(m)
		switch {
		case entry == nil || entry.readsUnknown():
			s.unknown = true
		case entries != nil && entry.Changes != entries[0].Changes:
			p.mixedUnion(m, entries[0], entry)
		default:
			entries = append(entries, entry)
		}
	}
	if len(entries) == 0 {
		return s
	}
	s.From = entries
	if s.paths() > maxPaths {
		p.Invalid(n, "this union and earlier ones read the same record more than %d times: list each stage once", maxPaths)
		s.From = entries[:1]
	}
	if entries[0].Changes {
		s.Table = &Table{At: n}
	}
	return s
}

// entry returns the stage with the rows of an entry of a union; nil after a problem.
func (p *parser) entry(n *Node) *Query {
	if n.Kind == codecs.Array {
		p.Invalid(n, "unions cannot be nested: move these sources to the outer list")
		return nil
	}
	s := p.source(n)
	p.tableOf(&s, n.Member("table"))
	name := s.Topic
	switch {
	case s.From != nil && s.Filter == nil && len(s.Steps) == 0 && !s.Newest && !s.InsertOnly:
		return s.From[0]
	case s.From != nil:
		name = s.From[0].Name
	case name == "":
		return nil
	case s.Table != nil:
		p.checkTable(&s)
	}
	q := p.implicitStage(name, s)
	p.stages = append(p.stages, q)
	return q
}

// mixedUnion reports an entry whose rows are of another kind than those of the first.
func (p *parser) mixedUnion(n *Node, first, entry *Query) {
	if first.rolls() || entry.rolls() {
		p.Invalid(n, `a union cannot mix streams and tables, and a filter with now() turns only one of these sources `+
			`into a table: move the condition with now() to the "filter" after the union, or give each source such a filter`)
		return
	}
	kinds := "the first source is a table, whose rows change, and this one is a stream"
	if entry.Changes {
		kinds = "the first source is a stream, and this one is a table, whose rows change"
	}
	p.Invalid(n, `a union cannot mix streams and tables, but %s: make a table of the stream with "table": {"key": `+
		`"id"}, or read the topic of the table without "table" for a stream of all its records`, kinds)
}
