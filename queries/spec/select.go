package spec

import (
	"slices"
	"strings"

	"leat/codecs"
	"leat/queries/expr"
)

// selects reads the field "select", which may be nil.
func (p *parser) selects(n *Node) {
	if n == nil {
		return
	}
	if n.Kind != codecs.Object || len(n.Children) == 0 {
		hint := ""
		if n.Kind == codecs.String && strings.TrimSpace(n.Value.Str) == "*" {
			hint = `; leave it out to keep all fields`
		}
		p.Invalid(n, `"select" must be an object that maps field names to expressions, like {"airport": "origin"}%s`, hint)
		return
	}
	if len(n.Children) > MaxSelect {
		p.Invalid(n, `"select" has more than %d fields`, MaxSelect)
		return
	}
	var drop []*Node
	for _, m := range n.Children {
		if isWildcard(m) {
			p.wildcard(m)
		} else if m.Kind == codecs.Bool && !m.Value.Bool() && slices.ContainsFunc(n.Children, isWildcard) {
			drop = append(drop, m)
		} else if text, ok := p.Text(m); ok {
			p.spec.Select = append(p.spec.Select, Select{Name: m.Name, Expr: text, At: m})
		}
	}
	if drop != nil {
		p.spec.Wildcard.Drop = drop
	}
}

// isWildcard reports whether a member of "select" is like "*": true or "left.*": "*". With an expression as its value,
// it is an ordinary member with an odd name.
func isWildcard(m *Node) bool {
	if m.Name != "*" && !strings.HasSuffix(m.Name, ".*") {
		return false
	}
	if m.Kind == codecs.String {
		return m.Value.Str == "*" || m.Value.Str == m.Name
	}
	return m.Kind == codecs.Bool && m.Value.Bool()
}

func (p *parser) wildcard(m *Node) {
	if first := p.spec.Wildcard; first != nil {
		p.Invalid(m, `"select" can have only one wildcard: keep %q, and list the other fields by name`, first.At.Name)
		return
	}
	p.spec.Wildcard = &Wildcard{At: m}
	if object, nested := strings.CutSuffix(m.Name, ".*"); nested {
		var err error
		if p.spec.Wildcard.Of, err = expr.ParsePath(object); err != nil {
			p.Invalid(m, "%v", err)
		}
	}
}
