package dataflow

import (
	"errors"
	"math"
	"slices"
)

// The output of a node may go to several others, its branches. A batch that one branch has taken cannot be offered
// again because of another. So each branch has to end in an operator that keeps its rows, unless the graph has no state
// at all, in which case the whole operation can be undone.

// Undoer is a Sink that can undo a part of an operation. A graph with branches needs one.
type Undoer interface {
	// Savepoint returns a function that undoes what has been counted and rejected since the call.
	Savepoint() (undo func())
}

// branch passes some rows of a batch to one of several branches. If they are too many for an operator there, it passes
// them in smaller parts. A row that is too large on its own becomes a dead letter of that branch.
func (p *port) branch(to edge, b *Batch, rows []int32) error {
	part := *b
	part.Selected = slices.Clone(rows) // operators remove rows from it
	if len(rows) == 1 {
		part.Indivisible, part.MaxRows = true, math.MaxInt
	}
	undo := func() {}
	if sink, ok := (*p.sink).(Undoer); ok {
		undo = sink.Savepoint()
	}
	err := p.deliver(to, &part)
	if !errors.Is(err, ErrLargeBatch) && !errors.Is(err, ErrManyRows) {
		return err
	}
	undo()
	if len(rows) == 1 {
		p.Dead(b, int(rows[0]), "the values computed for the row take too much memory")
		return nil
	}
	if err := p.branch(to, b, rows[:len(rows)/2]); err != nil {
		return err
	}
	return p.branch(to, b, rows[len(rows)/2:])
}

// independent reports whether two nodes have no input of the graph in common.
func (g *Graph) independent(a, b int) bool {
	return !slices.ContainsFunc(g.nodes[a].entries, func(entry int) bool {
		return slices.Contains(g.nodes[b].entries, entry)
	})
}
