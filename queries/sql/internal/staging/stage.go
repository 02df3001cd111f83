package staging

import (
	"fmt"
	"slices"

	"leat/codecs"
	"leat/queries/relation"
	"leat/queries/sql/logical"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
)

// labels makes the names of the columns of a row unique.
type labels map[string]bool

// add returns a name that is like a given one. It is an identifier, so it is neither a path nor the name of a hidden
// column.
func (l labels) add(name string) string {
	for name = codecs.FieldName(name); l[name]; {
		name = fmt.Sprint(name, "_", len(l))
	}
	l[name] = true
	return name
}

// members are the outputs of a stage.
type members struct {
	names   labels
	columns []relation.Column
	values  []*scalar.Expr
}

func (m *members) add(name string, value *scalar.Expr) {
	m.columns, m.values = append(m.columns, relation.NewColumn(name)), append(m.values, value)
}

// with returns a member that has a value, and adds one if there is none.
func (m *members) with(value *scalar.Expr) relation.Column {
	if !slices.ContainsFunc(m.values, value.Equal) {
		m.add(m.names.add("value"), value)
	}
	return m.columns[slices.IndexFunc(m.values, value.Equal)]
}

// project returns the last nodes of a stage.
func (s *stager) project(r rows, m *members) *relation.Node {
	if m.columns == nil { // a Project without outputs would pass on all columns
		m.with(scalar.Bool(true))
	}
	var top relation.Op
	if r.ranking != nil {
		top = rank(r.ranking, m)
	}
	var op relation.Project
	for i, c := range m.columns {
		op.Outputs = append(op.Outputs, relation.Output{Column: c, Expr: s.compile(m.values[i])})
	}
	if top == nil {
		return relation.New(op, r.node)
	}
	return relation.New(top, relation.New(op, r.node))
}

// results returns the last nodes of the last stage.
func (s *stager) results(r rows) *relation.Node {
	m := &members{names: labels{}}
	for i, c := range r.of.Columns {
		if slices.Contains(r.of.Columns[:i], c) {
			continue
		}
		if c.Name == Reserved && r.node.Changes == relation.Retract {
			logical.Refuse(sqlstate.Errorf(sqlstate.FeatureNotSupported, "the name %q marks deleted rows in results", c.Name).
				WithHint("Give the column another name with AS."))
		}
		m.add(c.Name, scalar.Encode(r.values[c.Column]))
	}
	if r.ranking != nil {
		rank(r.ranking, m)
		if len(m.columns) > len(r.of.Has) { // the results must not have further members
			return s.results(s.cut(r))
		}
	}
	return s.project(r, m)
}

// end ends the stage of some rows. It has a member for each column that is needed.
func (s *stager) end(r rows) stage {
	if len(s.stages) == maxStages {
		logical.Refuse(logical.TooComplex("the plan has more than %d stages", maxStages))
	}
	m, ended := &members{names: labels{}}, stage{members: make([]string, len(r.of.Columns)), paths: r.paths}
	for i, c := range r.of.Columns {
		if s.needs[r.of].Contains(c.Column) {
			ended.members[i] = m.names.add(c.Name)
			m.add(ended.members[i], r.values[c.Column])
		}
	}
	ended.root = relation.New(relation.Stage{Name: fmt.Sprintf("(%d)", len(s.stages)+1), Implicit: true}, s.project(r, m))
	s.stages = append(s.stages, ended.root)
	return ended
}

// read begins a stage with the rows of some others, as the rows of a logical node.
func (s *stager) read(of *logical.Node, stages ...stage) rows {
	r := rows{of: of, values: logical.Substitution{}}
	var roots []*relation.Node
	for _, st := range stages {
		roots, r.paths = append(roots, st.root), r.paths+max(1, st.paths)
	}
	if r.paths > maxPaths {
		logical.Refuse(logical.TooComplex("a row is read more than %d times through unions", maxPaths))
	}
	r.node = relation.New(relation.Source{LatenessMs: s.LatenessMs}, relation.New(relation.Union{}, roots...))
	for i, c := range of.Columns {
		if member := stages[0].members[i]; member != "" {
			r.values[c.Column] = s.cell(r.node.Resolve(codecs.MemberPath(member)), c)
		}
	}
	return r
}

// cut continues with the same rows in a new stage.
func (s *stager) cut(r rows) rows { return s.read(r.of, s.end(r)) }

// upTo returns the rows in a stage that has not got beyond a phase.
func (s *stager) upTo(p phase, r rows) rows {
	if r.phase > p {
		return s.cut(r)
	}
	return r
}

// fromStage returns the rows at the very beginning of a stage that reads others.
func (s *stager) fromStage(r rows) rows {
	if r.phase == atSource && relation.Is[relation.Union](r.node.Inputs[0]) {
		return r
	}
	return s.cut(r)
}

// asTable returns rows that later nodes can read as a table.
func (s *stager) asTable(r rows) rows {
	if r.node.OverTables() {
		return r
	}
	if r = s.fromStage(r); !r.node.OverTables() {
		r = r.inSource(relation.AsTable{})
	}
	return r
}

// then adds a node.
func (r rows) then(op relation.Op, p phase) rows {
	r.node, r.phase = relation.New(op, r.node), p
	return r
}

// inSource adds a node before the Source with which the rows end.
func (r rows) inSource(op relation.Op) rows {
	r.node = relation.New(r.node.Op, relation.New(op, r.node.Inputs[0]))
	return r
}
