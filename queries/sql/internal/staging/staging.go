// Package staging turns an optimized tree of package logical into stages of package relation. The nodes of a stage have
// a fixed order, so a new stage begins wherever the next node does not fit that order, and where rows have several
// readers.
//
// A Project adds no node: its expressions take the place of its columns, and are computed where they are used.
package staging

import (
	"slices"

	"leat/queries/relation"
	"leat/queries/sql/logical"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
)

// Options have what the stages need besides the tree.
type Options struct {
	Name       string // of the last stage
	EveryMs    int64  // see relation.Stage
	Early      bool   // see logical.Timing
	LatenessMs int64  // see relation.Source
	// Source returns a relation.Source with the rows of a table. It is called once for each use.
	Source func(logical.Use) *relation.Node
}

// Statement describes where a tree comes from.
type Statement struct {
	Once  bool // it is answered a single time
	NowAt int  // the offset of its first now(), for messages
}

// Reserved is the member that marks a withdrawn row in the results.
const Reserved = "withdrawn"

// The limits of a plan. The key of a stage may double with each join of a stage with itself, and so may the number of
// ways by which a record reaches it.
const (
	maxStages     = 1000
	maxKeyColumns = 256
	maxPaths      = 1024
)

// phase is how far a stage has got in the order of its nodes.
type phase uint8

const (
	atSource phase = iota
	joined
	lookedUp
	filtered
	grouped
	complete // only the outputs can follow
)

// rows are the rows of a logical node, in a stage that has not been ended.
type rows struct {
	of    *logical.Node
	node  *relation.Node
	phase phase
	// values has an expression for each column of the logical node that is needed. These read cells, see stager.cells.
	values logical.Substitution
	// ranking is a TopN over cells that has yet to be added, because it follows the outputs of its stage.
	ranking *logical.TopN
	paths   int // the number of ways by which a record can reach the rows through unions
}

// stage is a stage that has been ended.
type stage struct {
	root    *relation.Node
	members []string // by the position of a logical column; "" if it is not needed
	paths   int
}

type stager struct {
	*logical.Planner
	Statement
	Options
	needs  map[*logical.Node]logical.Set
	stages []*relation.Node
	// cells has the columns of relation that the expressions in rows.values read.
	cells  map[scalar.ColumnID]relation.ColumnID
	shared map[*logical.Node]stage
	scans  map[logical.Use][]*logical.Node
	tables map[logical.Use]stage          // of the uses with several scans
	uses   map[*relation.Node]logical.Use // by the first node of their chains
}

// Stages returns the stages for a tree, each after those that it reads. The names of the columns of root become the
// members of the results. read has the tables in the order of their sources. It may call logical.Refuse.
func Stages(p *logical.Planner, root *logical.Node, of Statement, o Options) (_ []*relation.Node, read []logical.Use) {
	s := &stager{
		Planner: p, Statement: of, Options: o, needs: logical.Needs(root), cells: map[scalar.ColumnID]relation.ColumnID{},
		shared: map[*logical.Node]stage{}, scans: map[logical.Use][]*logical.Node{}, tables: map[logical.Use]stage{},
		uses: map[*relation.Node]logical.Use{},
	}
	for _, n := range root.Nodes() {
		if scan, is := n.Op.(logical.Scan); is {
			s.scans[scan.Use] = append(s.scans[scan.Use], n)
		}
	}
	last := s.results(s.rowsOf(root))
	s.stages = append(s.stages, relation.New(relation.Stage{Name: o.Name, Final: true, EveryMs: o.EveryMs}, last))
	for _, stage := range s.stages {
		_, sources := stage.Joins()
		for _, source := range sources {
			if use, is := s.uses[first(source)]; is {
				read = append(read, use)
			}
		}
	}
	return s.stages, read
}

// first returns the node with which the chain of n begins.
func first(n *relation.Node) *relation.Node {
	chain := n.Chain()
	return chain[len(chain)-1]
}

// rowsOf adds the nodes for a logical node.
func (s *stager) rowsOf(n *logical.Node) (r rows) {
	switch op := logical.Needed(n.Op, s.needs[n]).(type) {
	case logical.Scan:
		r = s.scan(op, n)
	case logical.Values:
		r = s.constants(op, n)
	case logical.Share:
		if s.shared[n].root == nil {
			s.shared[n] = s.end(s.rowsOf(n.Inputs[0]))
		}
		r = s.read(n, s.shared[n])
	case logical.Union:
		r = s.union(op, n)
	case logical.Join:
		r = s.join(op, n.Inputs[0], n.Inputs[1])
	case logical.Filter:
		r = s.filter(s.input(n), op.Conditions)
	case logical.Project:
		r = s.input(n)
		r.values = logical.Substituting(logical.Rewrite(op, r.values.In).Outputs)
	case logical.Aggregate:
		r = s.aggregate(op, s.input(n))
	case logical.TopN:
		r = s.top(op, n, s.input(n))
	case logical.Over:
		r = s.over(op, s.input(n))
	case logical.Expand:
		r = s.expand(op, s.input(n))
	}
	r.of = n
	if len(r.node.Key) > maxKeyColumns {
		logical.Refuse(logical.TooComplex("the key of the rows would have more than %d columns", maxKeyColumns))
	}
	return r
}

// input returns the rows that a node reads. Their values are computed first if its expressions would otherwise get
// large.
func (s *stager) input(n *logical.Node) rows { return s.inputOf(n.Op, n.Inputs[0]) }

func (s *stager) inputOf(op logical.Op, in *logical.Node) rows {
	r, large := s.rowsOf(in), false
	logical.Rewrite(op, func(e *scalar.Expr) *scalar.Expr {
		large = large || r.values.Inflates(e)
		return e
	})
	if large {
		return s.cut(r)
	}
	return r
}

// cell returns an expression that reads a column of relation, with the name and the type of a logical column.
func (s *stager) cell(id relation.ColumnID, like *scalar.Expr) *scalar.Expr {
	c := s.Column(like.Name, like.Type)
	s.cells[c.Column] = id
	return c
}

// namedCell is like cell, but has the name of the column of relation, which is unique in its row. An edit compares the
// texts of expressions, so two sums must not both be called "sum".
func (s *stager) namedCell(c relation.Column, like *scalar.Expr) *scalar.Expr {
	return s.cell(c.ID, scalar.Column(like.Column, c.Name, like.Type))
}

// numbering returns the function that numbers the cells of an expression, and adds them to its inputs.
func (s *stager) numbering(e *relation.Expr) func(scalar.ColumnID) int {
	return func(cell scalar.ColumnID) int {
		id, known := s.cells[cell]
		if !known {
			logical.Refuse(sqlstate.Errorf(sqlstate.GroupingError, "an aggregate cannot be used in its own input"))
		}
		at := slices.Index(e.Inputs, id)
		if at < 0 {
			at, e.Inputs = len(e.Inputs), append(e.Inputs, id)
		}
		return at
	}
}

// compile compiles an expression over cells, which may be nil.
func (s *stager) compile(e *scalar.Expr) (compiled relation.Expr) {
	s.check(e)
	if e != nil {
		compiled.Tree = scalar.Compile(e, s.numbering(&compiled))
	}
	return compiled
}

// check refuses expressions that cannot be compiled. They may be nil.
func (s *stager) check(list ...*scalar.Expr) {
	for _, e := range list {
		if e == nil {
			continue
		}
		s.Spend(e.Size())
		if logical.UsesNow(e) {
			logical.Refuse(sqlstate.At(sqlstate.Errorf(sqlstate.FeatureNotSupported,
				"a continuous query can use the current time only to filter rows").
				WithHint("Write WHERE at > now() - INTERVAL '1 hour', or use now() in the SELECT that reads the view."), s.NowAt))
		}
	}
}

func (s *stager) output(name string, value *scalar.Expr) relation.Output {
	return relation.Output{Column: relation.NewColumn(name), Expr: s.compile(value)}
}
