package spec

import (
	"leat/codecs"
	"leat/queries/expr"
)

// Strings returns the string constants of a query, in the order of its text: those in expressions, in conditions and in
// "values". It lacks those of "sql".
func (q *Query) Strings() (list []string) {
	var visit func(n *Node, isConstant bool)
	visit = func(n *Node, isConstant bool) {
		switch {
		case n == q.SQL:
			return
		case n.Kind == codecs.String && isConstant:
			list = append(list, n.Value.Str)
		case n.Kind == codecs.String:
			list = append(list, expr.Strings(n.Value.Str)...)
		}
		for _, child := range n.Children {
			isOperand := child.Name == "value" && n.Member("field") != nil && n.Member("op") != nil
			visit(child, isConstant || isOperand || child.Name == "values" && child.Kind == codecs.Array)
		}
	}
	visit(q.At, false)
	return list
}
