package plan

import (
	"cmp"
	"slices"

	"leat/codecs"
	"leat/operators/aggregates"
	"leat/queries/expr"
	"leat/queries/plan/internal/sourcebind"
	"leat/queries/relation"
)

// comparedMessages returns the pairs of types with whole Protobuf messages whose values a query tests for equality. A
// key is compared with itself.
func comparedMessages(b *sourcebind.Binding) (pairs [][2]*codecs.Type) {
	if !b.ReadsProtobuf() {
		return nil
	}
	note := func(x, y *codecs.Type) {
		if x.Contains((*codecs.Type).IsMessage) && y.Contains((*codecs.Type).IsMessage) {
			pairs = append(pairs, [2]*codecs.Type{x, y})
		}
	}
	if b.Query.Statement != nil {
		b.Query.Statement.Query.ComparedValues(b.SchemaType, note)
		return pairs
	}
	for _, stage := range b.Query.Tree() {
		for _, n := range nodesOf(stage) {
			for _, pair := range comparedBy(n) {
				if pair[0] != nil && pair[1] != nil {
					note(pair[0].Type(), pair[1].Type())
				}
			}
		}
	}
	return pairs
}

// comparedBy returns the expressions, which may be nil, whose values a node of a spec tests for equality.
func comparedBy(n *relation.Node) (pairs [][2]*expr.Expr) {
	keys := keysOf(n)
	_, others, outputs := expressionsOf(n)
	switch op := n.Op.(type) {
	case relation.Scan, relation.Latest:
		for _, c := range n.Key {
			keys = append(keys, n.KeyValue(c))
		}
	case relation.TopN:
		for _, c := range op.Per {
			if e, err := n.Value(c.Path); err == nil {
				keys = append(keys, e)
			}
		}
	case relation.Join:
		for _, on := range op.On {
			pairs = append(pairs, [2]*expr.Expr{on[0].Expr.Tree, on[1].Expr.Tree})
		}
	case relation.Pattern:
		for _, step := range op.Steps {
			others = append(others, step.When)
		}
	case relation.Aggregate:
		for _, c := range op.Calls {
			if fn := aggregates.Named(c.Function.Fn); fn != nil && fn.Groups {
				keys = append(keys, relation.Expr{Tree: c.Function.Arg})
			}
		}
	}
	for _, key := range keys {
		pairs = append(pairs, [2]*expr.Expr{key.Tree, key.Tree})
	}
	for _, e := range slices.Concat(keys, others, exprsOf(outputs)) {
		pairs = append(pairs, e.Tree.Compared()...)
	}
	return pairs
}

// keysOf returns the values by which a node divides its rows.
func keysOf(n *relation.Node) []relation.Expr {
	switch op := n.Op.(type) {
	case relation.Aggregate:
		return exprsOf(op.Keys)
	case relation.Distinct:
		return exprsOf(op.By)
	case relation.Lag:
		return exprsOf(op.By)
	case relation.Pattern:
		return exprsOf(op.By)
	case relation.Over:
		return slices.Clone(op.Partition)
	}
	return nil
}

func exprsOf(outputs []relation.Output) (list []relation.Expr) {
	for _, o := range outputs {
		list = append(list, o.Expr)
	}
	return list
}

// refuseUnlikeMessages reports a comparison of messages that are never equal, because the schema of one side gives them
// a member that the other lacks.
func refuseUnlikeMessages(b *sourcebind.Binding) {
	for _, pair := range comparedMessages(b) {
		if name := cmp.Or(unsharedDefault(pair[0], pair[1]), unsharedDefault(pair[1], pair[0])); name != "" {
			b.Invalid(cmp.Or(b.Query.SQL, b.Query.At), "whole Protobuf messages are compared, but the schema of only one "+
				"side has the field %q: compare their fields one by one", name)
			return
		}
	}
}

// unsharedDefault returns the name of a field with a default that is somewhere in t, and nowhere in other, or "".
func unsharedDefault(t, other *codecs.Type) (name string) {
	shared := map[string]bool{}
	other.Contains(func(part *codecs.Type) bool {
		for _, f := range part.Fields {
			shared[f.Name] = true
		}
		return false
	})
	t.Contains(func(part *codecs.Type) bool {
		for _, f := range part.Fields {
			if f.Default != "" && !shared[f.Name] && !f.Type.Kinds.Has(codecs.Missing) {
				name = f.Name
			}
		}
		return name != ""
	})
	return name
}
