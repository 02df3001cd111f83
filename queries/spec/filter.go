package spec

import (
	"slices"
	"strings"

	"leat/codecs"
	"leat/internal/suggest"
	"leat/queries/expr"
)

var (
	comparisonOps = []string{"eq", "ne", "lt", "le", "gt", "ge", "in", "contains", "exists"}
	logicOps      = []string{"and", "or", "not"}
)

// Filter reads a condition in one of its two forms, nil if n is.
func (p *Reader) Filter(n *Node) *Filter {
	if n == nil {
		return nil
	}
	f := &Filter{At: n}
	switch n.Kind {
	case codecs.String:
		f.Expr, f.timing = n.Value.Str, expr.TimingOf(n.Value.Str)
		if strings.TrimSpace(f.Expr) == "" {
			p.Invalid(n, `"filter" is empty; leave it out to keep every row`)
			return nil
		}
	case codecs.Array:
		f.Conditions, f.Expr = p.conditions(n), expressionOf(n)
		f.timing = expr.TimingOf(f.Expr)
	default:
		p.Invalid(n, `"filter" must be an expression like "dep_delay > 15" or a list of conditions like `+
			`[{"field":"dep_delay","op":"gt","value":15}], not %s`, Article(n.Kind))
		return nil
	}
	return f
}

// expressionOf returns a filter or one of its conditions as a single expression. It returns "" unless all parts are
// written as expressions.
func expressionOf(n *Node) string {
	operator := "and"
	if n.Kind == codecs.Object && len(n.Children) == 1 && slices.Contains(logicOps, n.Children[0].Name) {
		operator, n = n.Children[0].Name, n.Children[0]
	}
	var operands []string
	switch {
	case operator == "not":
		if text := expressionOf(n); text != "" {
			return "not (" + text + ")"
		}
	case n.Kind == codecs.String:
		return n.Value.Str
	case n.Kind == codecs.Array:
		for _, c := range n.Children {
			text := expressionOf(c)
			if text == "" {
				return ""
			}
			operands = append(operands, "("+text+")")
		}
	}
	return strings.Join(operands, " "+operator+" ")
}

// conditions reads the list of a filter.
func (p *Reader) conditions(n *Node) []Condition {
	return (&conditionReader{Reader: p}).list(n, 1)
}

// conditionReader reads the conditions of one filter.
type conditionReader struct {
	*Reader
	count int // conditions read so far
}

func (p *conditionReader) list(n *Node, depth int) []Condition {
	var list []Condition
	for _, e := range n.Children {
		if c, ok := p.one(e, depth); ok {
			list = append(list, c)
		}
	}
	return list
}

const conditionForm = `a condition is an expression like "dep_delay > 15", or an object like ` +
	`{"field":"dep_delay","op":"gt","value":15} or {"or":[…]}`

func (p *conditionReader) one(n *Node, depth int) (c Condition, ok bool) {
	if p.count++; p.count > maxConditions {
		if p.count == maxConditions+1 {
			p.Invalid(n, "a filter can have at most %d conditions", maxConditions)
		}
		return c, false
	}
	if depth > maxNesting {
		p.Invalid(n, "conditions can be nested at most %d deep", maxNesting)
		return c, false
	}
	if n.Kind == codecs.String && strings.TrimSpace(n.Value.Str) != "" {
		return Condition{Expr: n.Value.Str, At: n}, true
	}
	if n.Kind != codecs.Object || len(n.Children) == 0 {
		p.Invalid(n, conditionForm)
		return c, false
	}
	c.At = n
	for _, op := range logicOps {
		m := n.Member(op)
		if m == nil {
			continue
		}
		if len(n.given()) > 1 {
			p.Invalid(n, `%q has to be the only field of its condition`, op)
			return c, false
		}
		c.Op = op
		return c, p.combination(&c, m, depth)
	}
	return c, p.comparison(&c, n)
}

// combination reads the operands of the "and", "or" or "not" at m.
func (p *conditionReader) combination(c *Condition, m *Node, depth int) bool {
	before := p.found
	switch {
	case c.Op == "not" && (m.Kind == codecs.Object || m.Kind == codecs.String):
		if nested, ok := p.one(m, depth+1); ok {
			c.Nested = []Condition{nested}
		}
	case c.Op == "not":
		p.Invalid(m, `"not" takes one condition, an object or an expression`)
	case m.Kind != codecs.Array || len(m.Children) == 0:
		p.Invalid(m, "%q takes a list of conditions", c.Op)
	default:
		c.Nested = p.list(m, depth+1)
	}
	return p.found == before && len(c.Nested) > 0
}

func (p *conditionReader) comparison(c *Condition, n *Node) bool {
	before := p.found
	p.members(n, []string{"field", "op", "value", "and", "or", "not"}, nil)
	field, op, value := n.Member("field"), n.Member("op"), n.written("value")
	if field == nil {
		p.Invalid(n, `"field" is missing: `+conditionForm)
	} else if f, ok := p.Field(field); ok {
		c.Field = f.Path
	}
	if op == nil {
		p.Invalid(n, `field "op" is missing: %s`, QuotedList(comparisonOps))
		return false
	}
	text, ok := p.Text(op)
	if !ok {
		return false
	}
	if c.Op = opNamed(text); c.Op == "" {
		hint := suggest.OneOf(text, comparisonOps)
		if strings.EqualFold(text, "like") {
			hint = `; write "contains", or a filter that is an expression like "name startsWith \"a\""`
		}
		p.Invalid(op, "unknown op %q%s", text, hint)
		return false
	}
	p.value(c, n, value)
	return p.found == before
}

// opNamed returns the operator for its name or for its symbol in other languages, "" if there is none.
func opNamed(text string) string {
	switch text {
	case "=", "==", "===":
		return "eq"
	case "!=", "<>", "!==":
		return "ne"
	case "<":
		return "lt"
	case "<=":
		return "le"
	case ">":
		return "gt"
	case ">=":
		return "ge"
	}
	if name := strings.ToLower(text); slices.Contains(comparisonOps, name) {
		return name
	}
	return ""
}

// value checks "value" against the operator.
func (p *conditionReader) value(c *Condition, n, value *Node) {
	if c.Op == "exists" {
		c.Values = []codecs.Value{codecs.BoolValue(true)}
		if value != nil && value.Kind != codecs.Null {
			c.Values[0] = value.Value
			if value.Kind != codecs.Bool {
				p.Invalid(value, `the value of "exists" must be true (the default) or false`)
			}
		}
		return
	}
	if value == nil {
		p.Invalid(n, `field "value" is missing: %q needs a value to compare with`, c.Op)
		return
	}
	switch {
	case c.Op == "in":
		p.listed(c, value)
		return
	case value.Kind == codecs.Object || value.Kind == codecs.Array:
		p.Invalid(value, "the value of %q must be a string, a number, a boolean or null, not %s", c.Op, Article(value.Kind))
		return
	case c.Op == "contains" && value.Kind != codecs.String:
		p.Invalid(value, `the value of "contains" must be a string, not %s`, Article(value.Kind))
	case slices.Contains([]string{"lt", "le", "gt", "ge"}, c.Op) &&
		(value.Kind == codecs.Null || value.Kind == codecs.Bool):
		p.Invalid(value, "the value of %q must be a number or a string, not %s", c.Op, Article(value.Kind))
	}
	c.Values = []codecs.Value{value.Value}
}

func (p *conditionReader) listed(c *Condition, value *Node) {
	if value.Kind != codecs.Array {
		p.Invalid(value, `the value of "in" must be a list, not %s`, Article(value.Kind))
		return
	}
	if len(value.Children) > maxInValues {
		p.Invalid(value, `the list of "in" has more than %d values`, maxInValues)
		return
	}
	for _, e := range value.Children {
		if e.Kind == codecs.Object || e.Kind == codecs.Array {
			p.Invalid(e, `the list of "in" can contain only strings, numbers, booleans and nulls, not %s`, Article(e.Kind))
			continue
		}
		c.Values = append(c.Values, e.Value)
	}
}
