package plan

import (
	"slices"

	"leat/queries/expr"
	"leat/queries/relation"
)

// StateExpires reports whether the watermark releases all of the state, so that no record affects it for ever.
func (p *Plan) StateExpires() bool {
	lasts := func(s *stage) bool {
		ranksForEver := s.ranked != nil && s.Window == nil && s.rankedWindow() == nil
		isRunning := s.Window != nil && s.Window.Running
		return s.rows.OverTables() || isRunning || len(s.overs) > 0 || s.pattern != nil || ranksForEver
	}
	isTable := func(s Source) bool { return s.isTable }
	return !slices.ContainsFunc(p.Sources, isTable) && !slices.ContainsFunc(p.stages, lasts)
}

// KeyExpressions returns the expressions whose values must stay the same while the state lasts: those that a retraction
// evaluates again, the keys of groups that no window closes, and those that compute the inputs of either.
func (p *Plan) KeyExpressions() (found []*expr.Expr) {
	read := map[any]bool{} // columns by ID; those of stages by name, which may match too many
	add := func(e relation.Expr) {
		if e.Tree != nil {
			found = append(found, e.Tree)
		}
		for _, id := range e.Inputs {
			column, below := id.Split()
			read[column] = true
			for _, step := range below.Steps() {
				read[step.Member] = true
			}
		}
	}
	for _, s := range slices.Backward(p.stages) {
		if r := s.ranked; r != nil && (s.rows.OverTables() || s.rows.RanksStream()) {
			found = slices.Concat(found, r.by, r.per)
		}
		for _, n := range s.nodes() {
			retracts := n.OverTables() || !s.Final && len(n.Inputs) > 0 && n.Inputs[0].IsTable()
			keys, others, outputs := expressionsOf(n)
			for _, o := range outputs {
				if retracts || read[o.ID] || !s.Final && read[o.Name] {
					add(o.Expr)
				}
			}
			if retracts {
				keys = append(keys, others...)
			}
			for _, e := range keys {
				add(e)
			}
		}
	}
	return found
}

// nodes returns the nodes of the stage, each before its inputs.
func (s *stage) nodes() []*relation.Node { return nodesOf(s.rows) }

func nodesOf(stage *relation.Node) []*relation.Node {
	nodes := stage.Chain()
	joins, _ := stage.Joins()
	for _, j := range joins {
		nodes = append(nodes, j.Inputs[1].Chain()...)
	}
	return nodes
}

// expressionsOf returns the keys of a node's lasting state, the columns that it computes, and its other expressions.
func expressionsOf(n *relation.Node) (keys, others []relation.Expr, outputs []relation.Output) {
	with := func(e relation.Expr, tree *expr.Expr) relation.Expr {
		return relation.Expr{Tree: tree, Inputs: e.Inputs}
	}
	switch op := n.Op.(type) {
	case relation.Project:
		outputs = op.Outputs
	case relation.Extend:
		outputs = op.Outputs
	case relation.Filter:
		others = append(others, op.Condition)
	case relation.TemporalFilter:
		others = append(others, op.Condition)
	case relation.Unnest:
		others = append(others, op.Condition)
	case relation.Lookup:
		others = append(others, op.Key)
	case relation.Scan, relation.Latest:
		for _, c := range n.Key {
			keys = append(keys, with(c.Value, c.Value.Tree.TableKey()))
		}
	case relation.Join:
		others = append(others, op.Condition)
		for _, on := range op.On {
			if n.OverTables() || op.Table {
				sides, _ := expr.JoinKeys([2]*expr.Expr{on[0].Expr.Tree, on[1].Expr.Tree})
				keys = append(keys, with(on[0].Expr, sides[0]), with(on[1].Expr, sides[1]))
			}
		}
	case relation.Over:
		keys = slices.Clone(op.Partition)
	case relation.Aggregate:
		for _, k := range op.Keys {
			if op.Window.Running || n.OverTables() {
				keys = append(keys, with(k.Expr, k.Expr.Tree.Key()))
			}
		}
		for _, c := range op.Calls {
			f := c.Function
			others = append(others, with(c.Scope, f.Arg.Rank()), with(c.Scope, f.By.Rank()), with(c.Scope, f.Filter))
		}
	}
	return keys, others, outputs
}

// HasNode reports whether a node of any stage fulfils a condition.
func (p *Plan) HasNode(is func(*relation.Node) bool) bool {
	return slices.ContainsFunc(p.stages, func(s *stage) bool { return slices.ContainsFunc(s.nodes(), is) })
}

// RanksJoinRows reports whether a semi or anti join of tables stores its rows in the order of a comparison.
func (p *Plan) RanksJoinRows() bool {
	ranks := func(j *joinStep) bool {
		sideOf := func(column int) int { return max(0, j.all.columns[column].side-j.number) }
		return j.Type.Filters() && j.filter != nil && j.filter.Sides(sideOf) != nil
	}
	return slices.ContainsFunc(p.stages, func(s *stage) bool {
		return s.join != nil && s.rows.OverTables() && slices.ContainsFunc(s.join.steps, ranks)
	})
}

// LacksRecordKeyColumn reports whether WithRecordKeyColumn changes the columns of a source.
func (p *Plan) LacksRecordKeyColumn(source int) bool {
	s, number := p.stageOf(source)
	columns := s.statefulNode(s.sources[number]).Columns
	return p.TableID(source) != "" && !slices.Equal(p.WithRecordKeyColumn(source, columns), columns)
}

// CheckState returns an error unless each stateful operator of the plan can continue one of Names.StatefulNodes.
func (p *Plan) CheckState() error {
	_, err := p.statefulNodes()
	return err
}
