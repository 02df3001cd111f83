package staging

import (
	"fmt"
	"slices"

	"leat/queries/relation"
	"leat/queries/sql/logical"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
)

// maxJoins is the number of joins in a stage. Each of them has the columns of all.
const maxJoins = 8

func (s *stager) join(op logical.Join, leftNode, rightNode *logical.Node) rows {
	left := s.inputOf(op, leftNode)
	var right rows
	switch scan, _ := rightNode.Op.(logical.Scan); {
	case !rightNode.IsProbed():
		right = s.inputOf(op, rightNode)
		if leftNode.IsUnit() && op.Type == relation.Left && len(op.Conditions) == 0 && right.isTotal() {
			right.node, right.phase = right.node.Inputs[0], grouped
			return right
		}
		right = s.upTo(atSource, right)
	case op.Type == relation.Full, scan.Versioned && len(s.scans[scan.Use]) > 1:
		refuseProbed(scan)
	case scan.Versioned:
		right = s.source(scan, rightNode)
	default:
		return s.lookUp(op, left, rightNode)
	}
	left = s.upTo(joined, left)
	if before, _ := left.node.Joins(); len(before) == maxJoins || op.Type == relation.Full && !s.nullsWithCells(left) {
		left = s.cut(left)
	}
	if op.Type == relation.Left && !rightNode.IsProbed() && !s.nullsWithCells(right) || op.Type == relation.Full {
		right = s.cut(right) // only a stage has the column relation.Present
	}
	if op.Reach == nil {
		left, right = s.asTable(left), s.asTable(right)
	} else {
		requireStream(left)
		requireStream(right)
	}
	return s.addJoin(op, left, right)
}

// nullsWithCells reports whether all needed values are null where an outer join sets the cells to null. Other values,
// such as constants, have to be computed before the join.
func (s *stager) nullsWithCells(r rows) bool {
	return !slices.ContainsFunc(s.needs[r.of], func(id scalar.ColumnID) bool {
		return !logical.NullWith(r.values[id], logical.Reads(r.values[id]))
	})
}

func (s *stager) addJoin(op logical.Join, left, right rows) rows {
	before, _ := left.node.Joins()
	j, name := relation.Join{Type: op.Type, Early: s.Early}, "right"
	if before == nil {
		left.node = relation.New(relation.Alias{Name: "left"}, left.node)
	} else {
		name += fmt.Sprint(len(before) + 1)
	}
	for _, id := range s.needs[right.of] {
		left.values[id] = right.values[id]
	}
	var others []*scalar.Expr
	for _, c := range op.Conditions {
		if e, ok := logical.EqualityOf(c, right.of.Has); ok {
			j.On = append(j.On, s.joinKeys(e, left.values))
			s.noteCitext(&j, e, left.values)
		} else {
			others = append(others, left.values.In(c))
		}
	}
	if j.On == nil {
		one := scalar.Int(1)
		j.On = append(j.On, s.joinKeys(logical.Equality{Sides: [2]*scalar.Expr{one, one}}, nil))
		j.Unkeyed = left.node.OneRow || right.node.OneRow
	}
	if j.Filtered = others != nil; j.Filtered {
		j.Condition = s.compile(scalar.And(others...))
	}
	if op.Reach != nil {
		j.Reach, j.OnlyTimeBounds = *op.Reach, len(others) == op.TimeBounds
	}
	if op.Type == relation.Full {
		present := relation.NewHidden(relation.Present)
		present.ID = right.node.Resolve(present.Path)
		j.Present = new(present.In(name))
	}
	left.node = relation.New(j, left.node, relation.New(relation.Alias{Name: name}, right.node))
	left.phase, left.paths = joined, max(left.paths, right.paths)
	return left
}

// joinKeys returns an element of relation.Join.On.
func (s *stager) joinKeys(e logical.Equality, values logical.Substitution) (pair [2]relation.Output) {
	for i, side := range e.Sides {
		value := values.In(side)
		pair[i] = s.output("(key)", scalar.Key(value))
		pair[i].ID, _ = pair[i].Expr.Column()
		if e.Nulls {
			pair[i].Expr = s.compile(scalar.NullKey(value))
		}
	}
	return pair
}

// noteCitext adds the operands of an equality to j.Citext if they have that type.
func (s *stager) noteCitext(j *relation.Join, e logical.Equality, values logical.Substitution) {
	for i, side := range e.Sides {
		if value := side.Citext(); value != nil {
			id, _ := s.compile(values.In(value)).Column()
			j.Citext[i] = append(j.Citext[i], id)
		}
	}
}

// lookUp joins rows to a key-value namespace.
func (s *stager) lookUp(op logical.Join, r rows, n *logical.Node) rows {
	scan := n.Op.(logical.Scan)
	keyColumn, valueColumn := n.Columns[0], n.Columns[1]
	var key *scalar.Expr
	others := slices.DeleteFunc(slices.Clone(op.Conditions), func(c *scalar.Expr) bool {
		e, ok := logical.EqualityOf(c, n.Has)
		if ok = ok && key == nil && !e.Nulls && e.Sides[1].Equal(keyColumn); ok {
			key = e.Sides[0]
		}
		return ok
	})
	if key == nil {
		refuseProbed(scan)
	}
	r = s.upTo(lookedUp, r)
	lookup := relation.Lookup{
		KV: scan.Table.Namespace, Key: s.compile(r.values.In(key)),
		Left: op.Type == relation.Left || op.Type == relation.Anti,
		As:   relation.NewColumn(fmt.Sprintf("(value %d)", len(r.node.Chain()))),
	}
	cell, value := s.namedCell(lookup.As, valueColumn), scan.Table.Columns[1]
	value.Name = cell.Name
	r = r.then(lookup, lookedUp)
	r.values[keyColumn.Column], r.values[valueColumn.Column] = r.values.In(key), value.Value(cell.Column)
	matches := r.values.In(scalar.And(others...))
	if lookup.Left {
		matches = scalar.And(scalar.Not(scalar.IsNull(cell)), matches)
	}
	switch {
	case op.Type == relation.Left:
		for _, c := range n.Columns {
			r.values[c.Column] = logical.When(matches, r.values[c.Column], scalar.Null(c.Type))
		}
	case op.Type == relation.Anti:
		return r.then(relation.Filter{Condition: s.compile(scalar.Not(scalar.IsTrue(matches)))}, filtered)
	case len(others) > 0:
		return r.then(relation.Filter{Condition: s.compile(matches)}, filtered)
	}
	return r
}

// refuseProbed refuses a table that can only be read by key where that is not possible.
func refuseProbed(scan logical.Scan) {
	err := sqlstate.Errorf(sqlstate.FeatureNotSupported, "a continuous query can only look up keys in %s",
		scan.Table.Name).
		WithHint("Write FROM orders o JOIN kv.%s k ON k.key = o.id::text, or LEFT JOIN.", scan.Table.Namespace)
	if scan.Versioned {
		err = sqlstate.Errorf(sqlstate.FeatureNotSupported, "as_of(%s) can only be the right side of one JOIN or LEFT JOIN",
			scan.Table.Name).WithHint("To join it twice, declare a second table with CREATE TABLE … WITH (topic = …).")
	}
	logical.Refuse(sqlstate.At(err, scan.At))
}
