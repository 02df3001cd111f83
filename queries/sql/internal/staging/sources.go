package staging

import (
	"slices"

	"leat/codecs"
	"leat/queries/relation"
	"leat/queries/sql/logical"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
)

// scan begins a stage with a table. If the statement reads that several times, it is decoded and stored once.
func (s *stager) scan(op logical.Scan, n *logical.Node) rows {
	if n.IsProbed() {
		refuseProbed(op)
	}
	scans := s.scans[op.Use]
	if len(scans) == 1 {
		return s.source(op, n)
	}
	if s.tables[op.Use].root == nil {
		var needed []*scalar.Expr
		for i, c := range n.Columns {
			if slices.ContainsFunc(scans, func(n *logical.Node) bool { return s.needs[n].Contains(n.Columns[i].Column) }) {
				needed = append(needed, c)
			}
		}
		all := s.New(op)
		s.needs[all] = logical.Reads(needed...)
		s.tables[op.Use] = s.end(s.source(op, all))
	}
	return s.read(n, s.tables[op.Use])
}

func (s *stager) source(op logical.Scan, n *logical.Node) rows {
	r := rows{of: n, node: s.Source(op.Use), values: logical.Substitution{}}
	s.uses[first(r.node)] = op.Use
	for i, c := range op.Table.Columns {
		if len(c.Path.Steps()) == 0 {
			c.Path = codecs.MemberPath(c.Name)
		}
		if id := n.Columns[i].Column; s.needs[n].Contains(id) {
			r.values[id] = op.Value(i, s.cell(r.node.Resolve(c.Path), n.Columns[i]).Column)
		}
	}
	return r
}

func (s *stager) constants(op logical.Values, n *logical.Node) rows {
	r, names := rows{values: logical.Substitution{}}, labels{}
	values := relation.Values{Rows: op.Rows}
	for _, c := range n.Columns {
		column := relation.NewColumn(names.add(c.Name))
		values.Columns, values.Types = append(values.Columns, column), append(values.Types, c.Type.Codec())
		r.values[c.Column] = s.cell(column.ID, c)
	}
	r.node = relation.New(relation.Source{}, relation.New(values))
	return r
}

// union begins a stage with the rows of all inputs. Streams that have left their partitions would be merged by the
// watermark, so they become tables unless their event times are used.
func (s *stager) union(op logical.Union, n *logical.Node) rows {
	var inputs []rows
	stream := true
	for _, in := range n.Inputs {
		r := s.rowsOf(in)
		inputs = append(inputs, r)
		stream = stream && !r.node.IsTable() && (r.node.Order == relation.Partitioned || op.InEventTime && !s.Once)
	}
	var stages []stage
	for _, r := range inputs {
		if !stream && !r.node.IsTable() {
			r = s.asTable(r)
		}
		values := logical.Substitution{}
		for i, c := range n.Columns {
			values[c.Column] = r.values[r.of.Columns[i].Column]
		}
		r.of, r.values = n, values
		stages = append(stages, s.end(r))
	}
	return s.read(n, stages...)
}

// maxExpansions is how often the rows of a partition can be expanded while they are a stream.
const maxExpansions = 2

func (s *stager) expand(op logical.Expand, r rows) rows {
	if r = s.fromStage(r); s.Once || op.Long || expansions(r.node) >= maxExpansions {
		r = s.asTable(r)
	}
	op = logical.Rewrite(op, r.values.In)
	e := relation.Expand{
		Array: s.compile(op.Array), Count: s.compile(op.Count),
		Element: relation.NewColumn("(element)"), Ordinal: relation.NewColumn("(ordinal)"),
	}
	r.values[op.Element.Column] = s.cell(e.Element.ID, op.Element)
	r.values[op.Ordinal.Column] = s.cell(e.Ordinal.ID, op.Ordinal)
	return r.inSource(e)
}

// expansions returns how often rows that still belong to partitions have been expanded.
func expansions(n *relation.Node) (most int) {
	if n.Order != relation.Partitioned {
		return 0
	}
	for _, in := range n.Inputs {
		most = max(most, expansions(in))
	}
	if relation.Is[relation.Expand](n) {
		most++
	}
	return most
}

func (s *stager) filter(r rows, conditions []*scalar.Expr) rows {
	all := scalar.And(conditions...)
	if logical.UsesNow(r.values.In(all)) {
		return s.filterByTime(r, all)
	}
	if r.phase == filtered || r.phase == complete {
		r = s.cut(r)
	}
	op := relation.Filter{Condition: s.compile(r.values.In(all))}
	switch {
	case r.phase == grouped:
		return r.then(op, complete)
	case r.phase != atSource || relation.Is[relation.Expand](r.node.Inputs[0]):
	case r.node.OverTables() || relation.Is[relation.Union](first(r.node)):
		// The records of a stream have to get their event times first, or those that are dropped would not move the
		// watermark.
		return r.inSource(op)
	}
	return r.then(op, filtered)
}

func (s *stager) filterByTime(r rows, condition *scalar.Expr) rows {
	if r.phase != atSource || !relation.Is[relation.Scan](r.node.Inputs[0]) || !r.node.OverTables() {
		r = s.fromStage(r)
	}
	var op relation.TemporalFilter
	tree, err := scalar.CompileTimed(r.values.In(condition), s.numbering(&op.Condition))
	if err != nil {
		logical.Refuse(sqlstate.At(err, s.NowAt))
	}
	op.Condition.Tree, op.Leaves = tree, tree.Timing().Leaves
	return r.inSource(op)
}
