package spec

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"leat/codecs"
	"leat/internal/fault"
	"leat/queries/expr"
)

// A query with "sql" has no steps. Environment.SQL binds the statement, and adds a source for each table that it reads.
// So whatever concerns topics treats the query like any other.

// statementMembers are the members of a query with "sql".
var statementMembers = []string{"name", "sql", "tables", "with", "emit", "allowed_lateness", "sink", "late", "on_error",
	"max_state_bytes", "max_disk_bytes", "results"}

// clauses says what a statement has in place of a member.
var clauses = map[string]string{
	"source": "FROM", "join": "JOIN", "filter": "WHERE", "group_by": "GROUP BY", "aggregate": "aggregates",
	"window": "tumble, hop or session", "having": "HAVING", "select": "the columns", "top": "ORDER BY and LIMIT",
	"distinct": "DISTINCT", "lag": "lag(…) OVER (…)", "lookup": "a join with kv.NAMESPACE", "unnest": "unnest(…)",
	"ttl": "a window, or a condition with now(),",
}

// timeMembers are the members of a source that only a stream or a versioned table has.
var timeMembers = []string{"event_time", "event_time_unit", "max_out_of_orderness", "max_ahead", "idle_advance"}

// Statement is the member "sql" of a query that is being parsed.
type Statement struct {
	*Reader
	SQL    string
	parser *parser
}

// Reading says how a statement reads one of its tables. One of Topic, Query and Stage is set.
type Reading struct {
	SQLName             string // see Source.SQLName
	Given               string // its member of "tables"; "" if it has none
	Topic, Query, Stage string
	Options             map[string]json.RawMessage // members of a source
	EventTime           string                     // the member that the option "event_time" means, if it is one
	Table, Versioned    bool
	Timeless            bool         // the rows need no event times
	Key                 []string     // members; nil for the key of the records, or that of the source's table
	Described           *SourceTable // nil if it has to be looked up
}

// parseStatement parses a query with "sql".
func (p *parser) parseStatement(n *Node) {
	q, root, known := p.spec, p.spec.At, slices.Clone(statementMembers)
	for _, m := range root.Children {
		switch {
		case clauses[m.Name] == "" && !slices.Contains(sourceMembers, m.Name):
			continue
		case m.Kind == codecs.Null:
		case clauses[m.Name] != "":
			p.AddName(m, fault.Invalid, CodeInvalid, `"sql" and %q exclude each other: write %s in the statement`, m.Name,
				clauses[m.Name])
		default:
			p.AddName(m, fault.Invalid, CodeInvalid, `%q belongs to a table: write "tables": {"NAME": {%[1]q: …}}`, m.Name)
		}
		known = append(known, m.Name)
	}
	p.members(root, known, nil)
	q.SQL, p.at.root = n, root
	p.name(root)
	p.limits(root)
	p.emit(root.Member("emit"))
	p.copies(root)
	p.results(root.Member("results"))
	q.AllowedLateness = p.duration(root.Member("allowed_lateness"))

	before, s := p.found, &Statement{Reader: p.Reader, parser: p}
	s.SQL = strings.Join(p.TextList(n), "\n")
	if p.found == before {
		p.env.SQL(s)
	}
	if p.found > before { // it may read any stage, so the problems and the topics of all of them count
		for _, name := range s.StageNames() {
			p.stage(n, name)
		}
	}
}

// TextList reads a text, or a list of at least one.
func (p *Reader) TextList(n *Node) (texts []string) {
	for _, element := range n.oneOrMore() {
		text, _ := p.Text(element)
		texts = append(texts, text)
	}
	return texts
}

func (n *Node) oneOrMore() []*Node {
	if n.Kind == codecs.Array && len(n.Children) > 0 {
		return n.Children
	}
	return []*Node{n}
}

// Query returns the query, which is not complete yet.
func (s *Statement) Query() *Query { return s.parser.spec }

// JSON returns the text of a value.
func (s *Statement) JSON(n *Node) json.RawMessage { return json.RawMessage(s.doc.excerpt(n)) }

// Tables returns the members of "tables", and reports those that are not objects with known members.
func (s *Statement) Tables() []*Node {
	const example = `{"columns": {"id": "bigint", "at": "timestamptz"}, "event_time": "at"}`
	n := s.Query().At.Member("tables")
	if n == nil {
		return nil
	}
	if n.Kind != codecs.Object {
		s.Invalid(n, `"tables" is an object like {"orders": %s}, not %s`, example, Article(n.Kind))
		return nil
	}
	return slices.DeleteFunc(n.given(), func(m *Node) bool {
		return !s.Object(m, "a table is an object like "+example, append(TableOptions(), "columns", "key")...)
	})
}

// TableOptions returns the members of a source that the declaration of a table may have.
func TableOptions() []string { return append([]string{"table"}, sourceMembers...) }

// StageNames returns the names of the members of "with".
func (s *Statement) StageNames() (names []string) {
	if with := s.parser.with; with != nil {
		for _, m := range with.given() {
			names = append(names, m.Name)
		}
	}
	return names[:min(len(names), maxStages)]
}

// StageSpec returns a query whose results are the rows of a member of "with".
func (s *Statement) StageSpec(name string) []byte {
	text := fmt.Appendf(nil, `{"source":{"query":%s}`, codecs.AppendJSONString(nil, name))
	for _, member := range []string{"name", "with", "max_state_bytes", "max_disk_bytes"} {
		if n := s.Query().At.Member(member); n != nil {
			text = fmt.Appendf(text, ",%q:%s", member, s.JSON(n))
		}
	}
	return append(text, '}')
}

// Source returns the JSON of a source that reads the table.
func (r *Reading) Source() []byte {
	members := map[string]any{}
	for name, value := range r.Options {
		members[name] = value
		if name == "schema" && value[0] != '"' {
			members[name] = string(value) // see SchemaOf, which would look for the object in the text of the query
		}
	}
	var key []string
	for _, name := range r.Key {
		key = append(key, expr.FieldText(codecs.MemberPath(name)))
	}
	isTable := r.Table && !r.Versioned
	switch {
	case r.Topic == "":
		members["query"] = r.Query + r.Stage
	case isTable || r.Timeless:
		maps.DeleteFunc(members, func(name string, _ any) bool { return slices.Contains(timeMembers, name) })
	case r.EventTime != "":
		members["event_time"] = expr.FieldText(codecs.MemberPath(r.EventTime))
	}
	if r.Topic != "" {
		members["topic"], members["table"] = r.Topic, isTable
	}
	if isTable && key != nil {
		members["table"] = map[string]any{"key": key}
	}
	text, _ := json.Marshal(members) // the options are valid JSON
	return text
}

// Read adds a source to the query.
func (s *Statement) Read(r Reading) {
	p, q := s.parser, s.Query()
	doc, _ := readDocument(r.Source())
	n := doc.root
	if n == nil {
		s.Invalid(q.SQL, "the options of table %q are too long", r.SQLName)
		return
	}
	n.Name = "source"
	if r.Given == "" {
		n.standFor(q.SQL)
	} else {
		n.standFor(q.At.Member("tables").Member(r.Given))
	}
	if filter := n.Member("filter"); isTimed(filter) {
		s.Invalid(filter, `the "filter" of a table cannot use now(): write that condition in WHERE`)
	}
	if known, _ := q.SourceTables.SourceTable(r.Topic); known == nil && r.Described != nil {
		q.SourceTables = append(q.SourceTables, *r.Described)
	}
	source := Source{At: n}
	if r.Query != "" {
		p.refuse(n, "for the results of a query", sourceMembers...)
		// The statement has a stage of its own, because the values there are converted to the types of the columns.
		if from := p.otherQuery(n.Member("query"), r.Query); from != nil {
			from.Sources[0].SQLName, source.From, source.Table = r.SQLName, []*Query{from}, from.Sources[0].Table
		}
	} else {
		source = p.source(n)
		p.tableOf(&source, n.Member("table"))
		if source.From == nil && source.Table != nil {
			p.checkTable(&source)
		}
	}
	if r.Versioned && source.Table != nil {
		s.Invalid(n, "the rows of %q change, and have no event times by which as_of could choose one: join it without as_of",
			r.SQLName)
	}
	source.SQLName, source.Versioned = r.SQLName, r.Versioned
	q.Sources = append(q.Sources, source)
}

// standFor gives a node that is not in the text of the query the place of one that is.
func (n *Node) standFor(written *Node) {
	n.proxy, n.start, n.nameStart = written, written.start, written.nameStart
	for _, child := range n.Children {
		if m := written.Member(child.Name); m != nil {
			child.standFor(m)
		} else {
			child.standFor(written)
		}
	}
}
