package spec

import (
	"slices"
	"strings"

	"leat/codecs"
)

// Step describes a member of a query that says what to do with its rows. Package lower has the steps.
type Step struct {
	Member
	// Read reads the member at n. Query.Steps keeps the result for package lower. The members of the query that have
	// fields of their own have been read.
	Read func(r *Reader, q *Query, n *Node) any
	// Waits says that rows wait in the state until the watermark has passed them, so that "allowed_lateness" and
	// "max_state_bytes" apply.
	Waits bool
	// OfSource says that the member stands in a source, or beside the only one. Source.Steps keeps what Read has
	// returned.
	OfSource bool
	// Unchanging says what to write instead for a table, if the step cannot follow rows that change; "" = it can.
	Unchanging string
}

// Member describes a member for the manual and for the completion of the console.
type Member struct {
	Name   string
	About  string   // Markdown; links are relative to docs/queries
	Value  string   // what completion inserts: ${} are the places to fill in
	Offers []string // values to choose from; those with @ are lists that the console has, such as @fields
	Inside []Member // members of the value
	Like   string   // instead of Inside: the name of a list of members in the console
	Gains  bool     // the members of the value are expressions, and rows gain their names
	Item   string   // what completion inserts for a further element if the value may be a list; "" = it may not
}

// steps reads the members that package lower describes.
func (p *parser) steps() {
	p.spec.Steps = map[string]any{}
	for _, s := range p.env.Steps {
		n := p.at.root.Member(s.Name)
		switch {
		case n == nil:
		case s.OfSource:
			p.besideSource(n, s)
		default:
			p.spec.Steps[s.Name] = s.Read(p.Reader, p.spec, n)
			p.at.waits = p.at.waits || s.Waits
		}
	}
}

// besideSource reads a step of the source that stands beside it.
func (p *parser) besideSource(n *Node, s Step) {
	sources := p.spec.Sources
	switch {
	case p.at.join != nil:
		p.Invalid(n, `in a join %q belongs to a side: "left": {"topic": "orders", %[1]q: {…}}`, s.Name)
	case len(sources) == 0:
	case sources[0].Steps[s.Name] != nil:
		p.Invalid(n, `%q is given twice, inside and outside "source": remove one`, s.Name)
	default:
		sources[0].Steps[s.Name] = s.Read(p.Reader, p.spec, n)
	}
}

// AddedValues reads the field "values" of a step, whose members the rows of a stage gain.
func (p *Reader) AddedValues(q *Query, values *Node, example string) (list []Select) {
	if values.Kind != codecs.Object || len(values.Children) == 0 || len(values.Children) > MaxGroupBy {
		p.Invalid(values, `"values" must be an object of 1 to %d fields like %s`, MaxGroupBy, example)
		return nil
	}
	for _, m := range values.Children {
		if slices.Contains(q.Added, m.Name) {
			p.Invalid(m, "another step already adds a field %q", m.Name)
		}
		text, ok := p.Text(m)
		switch {
		case m.Name == "":
			p.Invalid(m, `a field of "values" has an empty name`)
		case ok && strings.TrimSpace(text) == "":
			p.Invalid(m, "the expression for %q is empty", m.Name)
		case ok:
			list = append(list, Select{Name: m.Name, Expr: text, At: m})
		}
		q.Added = append(q.Added, m.Name)
	}
	return list
}
