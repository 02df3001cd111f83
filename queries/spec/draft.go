package spec

import (
	"slices"

	"leat/codecs"
)

// Draft makes a query in an environment, with the results of Parse. It can be called any number of times. Most queries
// are the Text of a spec. SQL also needs queries that nobody has written, and the other drafts make those without JSON.
type Draft func(Environment) (*Query, Problems)

// Text returns the draft of a spec.
func Text(text []byte) Draft {
	return func(env Environment) (*Query, Problems) { return Parse(text, env) }
}

// OfStatement returns the draft of a statement that runs once. Environment.SQL adds its sources.
func OfStatement() Draft {
	return func(env Environment) (*Query, Problems) {
		root := &Node{Kind: codecs.Object}
		return build(&Reporter{doc: &document{root: root}}, env, func(p *parser) {
			p.spec.Name = "(statement)" // no query has this name, so any can be read
			p.spec.SQL = &Node{Kind: codecs.String, Name: "sql", Parent: root}
			env.SQL(&Statement{Reader: p.Reader, parser: p})
		})
	}
}

// OfTable returns the draft of a query that passes on the rows of a topic. Its problems are in the order of the names
// of the options.
func OfTable(r Reading) Draft {
	return func(env Environment) (*Query, Problems) {
		options, problems := r.options()
		if problems != nil {
			return nil, problems
		}
		for i, m := range options.Children {
			m.standFor(&Node{Name: m.Name, Parent: options, start: i, nameStart: i})
		}
		options.start = len(options.Children)
		return build(&Reporter{doc: &document{root: options}}, env, func(p *parser) {
			p.spec.Name, p.spec.Sources = "table", []Source{p.sourceOf(&r, options, options)}
			p.spec.Changes = p.spec.overTables()
		})
	}
}

// stageContext are the members of a query on which the rows of its stages depend.
var stageContext = []string{"name", "with", "max_state_bytes", "max_disk_bytes"}

// OfStage returns the draft of a query whose results are the rows of a member of "with".
func (s *Statement) OfStage(name string) Draft {
	written := s.Query().SQL
	root := s.Query().At.with(func(m *Node) bool { return slices.Contains(stageContext, m.Name) })
	doc := &document{text: s.doc.text, root: root}
	return func(env Environment) (*Query, Problems) {
		env.Limited = env.Limited || s.Query().Limited
		return build(&Reporter{doc: doc}, env, func(p *parser) {
			source := Source{At: written}
			p.at = nodesOf(root, nil)
			p.name(root)
			source.readStage(p.stage(written, name))
			p.spec.Sources = []Source{source}
			p.parseSteps()
		})
	}
}
