package spec

import (
	"encoding/json"
	"slices"
	"strings"

	"leat/codecs"
	"leat/internal/fault"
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

// Statement is the field "sql" of a query that is being parsed.
type Statement struct {
	*Reader
	SQL    string
	parser *parser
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
			p.AddName(m, fault.Invalid, CodeInvalid, `"sql" and %q cannot be used together: write %s in the statement`, m.Name,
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
	q.AllowedLateness = p.lateness(root.Member("allowed_lateness"))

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
		s.Invalid(n, `"tables" must be an object like {"orders": %s}, not %s`, example, Article(n.Kind))
		return nil
	}
	return slices.DeleteFunc(n.given(), func(m *Node) bool {
		return !s.Object(m, "a table must be an object like "+example, append(TableOptions(), "columns", "key")...)
	})
}

// StageNames returns the names of the members of "with".
func (s *Statement) StageNames() (names []string) {
	if with := s.parser.with; with != nil {
		for _, m := range with.given() {
			names = append(names, m.Name)
		}
	}
	return names[:min(len(names), maxStages)]
}

// Read adds a source to the query.
func (s *Statement) Read(r Reading) {
	q := s.Query()
	options, _ := r.options() // repeated members have been reported where the options were written
	if options == nil {
		s.Invalid(q.SQL, "the options of table %q are too long", r.SQLName)
		return
	}
	written := q.SQL
	if r.Given != "" {
		written = q.At.Member("tables").Member(r.Given)
	}
	options.standFor(written)
	if filter := options.Member("filter"); isTimed(filter) {
		s.Invalid(filter, `the "filter" of a table cannot use now(): write that condition in WHERE`)
	}
	if known, _ := q.SourceTables.SourceTable(r.Topic); known == nil && r.Described != nil {
		q.SourceTables = append(q.SourceTables, *r.Described)
	}
	source := s.parser.sourceOf(&r, options, written)
	if r.Versioned && source.Table != nil {
		s.Invalid(written, "the rows of %q change and have no event times, which as_of needs: join it "+
			"without as_of", r.SQLName)
	}
	source.SQLName, source.Versioned = r.SQLName, r.Versioned
	q.Sources = append(q.Sources, source)
}
