package logical

import (
	"maps"

	"leat/codecs"
	"leat/operators/aggregates"
	"leat/queries/relation"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqltype"
)

// SchemaTypes returns the type that a column has in the schema of its table, nil if that is not known.
type SchemaTypes func(*Table, *TableColumn) *codecs.Type

// PassedTypes returns a type for each column of a node. It is that in the schema if the values are those of a table's
// column or of a part of it, and otherwise nil.
func PassedTypes(root *Node, schema SchemaTypes) []*codecs.Type {
	return each(root.Columns, passedByNode(root, schema)[root].of)
}

// GroupedValues returns the texts of the group keys and of the arguments of min and max that have a wanted type in a
// schema.
func GroupedValues(root *Node, schema SchemaTypes, wanted func(*codecs.Type) bool) (texts []string) {
	all := passedByNode(root, schema)
	for _, n := range root.Nodes() {
		op, _ := n.Op.(Aggregate)
		values := valuesOf(op.Keys)
		for _, c := range op.Calls {
			if c.Fn == "min" || c.Fn == "max" {
				values = append(values, c.Arg)
			}
		}
		for _, e := range values {
			if t := all[n.Inputs[0]].of(e); t != nil && wanted(t) {
				texts = append(texts, e.String())
			}
		}
	}
	return texts
}

// ComparedSymbols calls visit for each text that is tested for equality with a value that is an enum in a schema.
func ComparedSymbols(root *Node, schema SchemaTypes, visit func(value *scalar.Expr, enum *codecs.Enum, text string)) {
	all := passedByNode(root, schema)
	for _, n := range root.Nodes() {
		in := passed{}
		for _, input := range n.Inputs {
			maps.Copy(in, all[input])
		}
		check := func(e *scalar.Expr) {
			if !isCall(e, "=", "<>") && e.Op != scalar.OpIn && e.Op != scalar.OpNotDistinct {
				return
			}
			for _, value := range e.Args[:2] {
				for i, t := 0, in.of(value); t != nil && t.Enum != nil && i < len(e.Args); i++ {
					if a := e.Args[i]; a.Op == scalar.OpConstant && a.Type.IsText() && !a.Value.IsNull() {
						visit(value, t.Enum, a.Value.Str)
					}
				}
			}
		}
		for _, e := range Exprs(n.Op) {
			e.Walk(check)
		}
	}
}

// ComparedValues calls visit with the types in a schema, which may be nil, of each pair of values that are tested for
// equality. A key is compared with itself.
func ComparedValues(root *Node, schema SchemaTypes, visit func(a, b *codecs.Type)) {
	all := passedByNode(root, schema)
	for _, n := range root.Nodes() {
		in := maps.Clone(all[n])
		for _, input := range n.Inputs {
			maps.Copy(in, all[input])
		}
		var keys []*scalar.Expr
		switch op := n.Op.(type) {
		case Scan:
			for _, i := range op.Table.Key {
				t := schema(op.Table, &op.Table.Columns[i])
				visit(t, t)
			}
		case Aggregate:
			keys = valuesOf(op.Keys)
			for _, c := range op.Calls {
				if fn := aggregates.Named(c.Fn); fn != nil && fn.Groups {
					keys = append(keys, c.Arg)
				}
			}
		case Over:
			keys = op.Partition
		case TopN:
			keys = op.Partition
		}
		for _, key := range keys {
			visit(in.of(key), in.of(key))
		}
		for _, e := range Exprs(n.Op) {
			e.Walk(func(e *scalar.Expr) {
				if isCall(e, "=", "<>") || e.Op == scalar.OpNotDistinct {
					visit(in.of(e.Args[0]), in.of(e.Args[1]))
				}
			})
		}
	}
}

// JoinsBy reports whether a join needs a value with a wanted type in a schema to be equal to another.
func JoinsBy(root *Node, schema SchemaTypes, wanted func(*codecs.Type) bool) bool {
	all := passedByNode(root, schema)
	for _, n := range root.Nodes() {
		op, _ := n.Op.(Join)
		for _, c := range op.Conditions {
			e, ok := EqualityOf(c, n.Inputs[1].Has)
			for side := 0; ok && side < len(e.Sides); side++ {
				if t := all[n.Inputs[side]].of(e.Sides[side]); t != nil && wanted(t) {
					return true
				}
			}
		}
	}
	return false
}

func passedByNode(root *Node, schema SchemaTypes) map[*Node]passed {
	all := map[*Node]passed{}
	for _, n := range root.Nodes() {
		all[n] = passedAfter(n, each(n.Inputs, func(in *Node) passed { return all[in] }), schema)
	}
	return all
}

// passed has the results of PassedTypes for one node, without the nil ones.
type passed map[scalar.ColumnID]*codecs.Type

func passedAfter(n *Node, inputs []passed, schema SchemaTypes) passed {
	in := passed{}
	join, _ := n.Op.(Join)
	for side, types := range inputs {
		for id, t := range types {
			if join.Type == relation.Full || join.Type == relation.Left && side == 1 {
				t = t.With(codecs.Kinds(codecs.Null))
			}
			in[id] = t
		}
	}
	out := maps.Clone(in)
	switch op := n.Op.(type) {
	case Scan:
		for i := range op.Table.Columns {
			out[op.Columns[i].Column] = schema(op.Table, &op.Table.Columns[i])
		}
	case Project:
		for _, o := range op.Outputs {
			out[o.Column.Column] = in.of(o.Expr)
		}
	case Aggregate:
		for _, k := range op.Keys {
			out[k.Column.Column] = in.of(k.Expr)
		}
	case Expand:
		if array := in.of(op.Array); array != nil {
			out[op.Element.Column] = array.Items
		}
	case Union:
		for i, c := range op.Columns {
			out[c.Column] = passedByUnion(n, inputs, i)
		}
	}
	maps.DeleteFunc(out, func(id scalar.ColumnID, t *codecs.Type) bool { return t == nil || !n.Has.Contains(id) })
	return out
}

func passedByUnion(n *Node, inputs []passed, column int) (all *codecs.Type) {
	for k, input := range n.Inputs {
		switch t := inputs[k].of(input.Columns[column]); {
		case t == nil:
			return nil
		case all == nil || all == t:
			all = t
		default:
			all = all.Or(t)
		}
	}
	return all
}

// of returns the type of an expression, which may be nil.
func (p passed) of(e *scalar.Expr) *codecs.Type {
	switch {
	case e == nil:
	case e.Op == scalar.OpColumn:
		return p[e.Column]
	case e.IsHidden() && e.Type == e.Args[0].Type, e.Op == scalar.OpCall && e.Name == "jsonb_array_elements":
		return p.of(e.Args[0])
	case isCall(e, "->", "[]") && e.Type.Is(sqltype.JSONB) && e.Args[1].Op == scalar.OpConstant:
		return partType(p.of(e.Args[0]), e.Args[1].Value)
	}
	return nil
}

// partType returns the type of the member with a name or of the element with an index. whole may be nil.
func partType(whole *codecs.Type, step codecs.Value) *codecs.Type {
	if whole == nil {
		return nil
	}
	part, _ := whole.At(codecs.NewPath(codecs.Step{Member: step.Str, IsIndex: step.IsNumber()})) // nil on an error
	return part
}
