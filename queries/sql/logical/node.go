// Package logical is the planner of SQL. Its tree has what that of package relation cannot express: any node may follow
// any other, a subquery may read the columns of the rows around it, and a join has a condition instead of keys.
//
// A Planner removes that correlation while the tree is being built (apply.go). Optimize then pushes filters down and
// orders joins, and UseEventTime finds the operations that can follow the watermark. Package staging turns the result
// into stages of package relation. A change that gives any statement another plan has to raise plan.Revision.
//
// The ID of a column is unique within a row, but not within the tree. For example, the key of a group may keep the ID
// of the column that is grouped by.
package logical

import (
	"slices"

	"leat/queries/sql/scalar"
)

// Node is an operation with its inputs. It is immutable. After Optimize, only a Share has several readers.
type Node struct {
	Op      Op
	Inputs  []*Node
	Columns []*scalar.Expr // of the output; each is a scalar.OpColumn
	// Has are the IDs of Columns. Free are those that the node or one below it reads from the rows around a subquery.
	Has, Free Set
}

// Op is a relational operation.
type Op interface {
	// columns returns the columns of the output.
	columns(inputs []*Node) []*scalar.Expr
	// rewrite returns the operation with other expressions over its inputs. It calls f once for each.
	rewrite(f mapping) Op
}

// Is reports whether a node has an operation of a type.
func Is[T Op](n *Node) bool {
	_, is := n.Op.(T)
	return is
}

// Nodes returns n and all nodes below it, each once and after its inputs.
func (n *Node) Nodes() (all []*Node) {
	seen := map[*Node]bool{}
	var visit func(n *Node)
	visit = func(n *Node) {
		if seen[n] {
			return
		}
		seen[n] = true
		for _, in := range n.Inputs {
			visit(in)
		}
		all = append(all, n)
	}
	visit(n)
	return all
}

// position returns the index of a column in Columns, or -1.
func (n *Node) position(id scalar.ColumnID) int {
	return slices.IndexFunc(n.Columns, func(c *scalar.Expr) bool { return c.Column == id })
}

// reads returns the columns that the expressions of an operation read.
func reads(op Op) Set { return Reads(Exprs(op)...) }

// Exprs returns the expressions of an operation over its inputs.
func Exprs(op Op) (all []*scalar.Expr) {
	op.rewrite(func(e *scalar.Expr) *scalar.Expr {
		all = append(all, e)
		return e
	})
	return all
}

// Set is a set of columns, in ascending order. It is immutable.
type Set []scalar.ColumnID

// Reads returns the columns that some expressions read.
func Reads(list ...*scalar.Expr) Set {
	s := make(Set, 0, len(list))
	for _, e := range list {
		e.Walk(func(part *scalar.Expr) {
			if part.Op == scalar.OpColumn {
				s = append(s, part.Column)
			}
		})
	}
	slices.Sort(s)
	return slices.Compact(s)
}

// Contains reports whether the set has a column.
func (s Set) Contains(id scalar.ColumnID) bool {
	_, found := slices.BinarySearch(s, id)
	return found
}

// Meets reports whether two sets have a column in common.
func (s Set) Meets(other Set) bool { return slices.ContainsFunc(s, other.Contains) }

// Within reports whether another set has all columns of s.
func (s Set) Within(other Set) bool {
	return !slices.ContainsFunc(s, func(id scalar.ColumnID) bool { return !other.Contains(id) })
}

func (s Set) with(other Set) Set {
	all := slices.Concat(s, other)
	slices.Sort(all)
	return slices.Compact(all)
}

func (s Set) without(other Set) Set { return slices.DeleteFunc(slices.Clone(s), other.Contains) }
