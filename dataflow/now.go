package dataflow

import (
	"fmt"
	"slices"

	"leat/dataflow/keyed"
)

// Interval has the times from From up to, but not including, Until.
type Interval struct{ From, Until Time }

// Always returns the interval of all times.
func Always() Interval { return Interval{MinTime, MaxTime} }

// Empty reports whether the interval has no time.
func (i Interval) Empty() bool { return i.From >= i.Until }

// Period is a condition that compares now() with times of a row. It is used like an Expr.
type Period interface {
	// Of returns the values of now() for which the condition is true of a row.
	Of(b *Batch, row int) (Interval, error)
}

// Now is the value of now(). Neither of its times ever goes back.
type Now struct {
	// Time is the time before which the job has read all records. Operators may still hold back their changes.
	Time Time
	// Settled is an earlier Time whose records have passed through all operators.
	Settled Time
	// Fixed says that the time will not move, and that nobody waits for the job to catch up. So no row has to be kept.
	Fixed bool
}

// Timed is an Operator whose rows enter and leave as time passes.
type Timed interface {
	ChangeHandler
	// SetNow is called before the first batch, and whenever the time has moved on.
	SetNow(now Now)
	// OnTime emits the rows that enter or leave up to Now.Time. It is called like OnChanges, but only when the changes
	// of all records are on their way ahead of these rows: an order that is overdue then finds its payment in the next
	// join.
	OnTime(out Emitter) (done bool, err error)
	// Due returns the earliest time at which a row enters or leaves, MaxTime if there is none.
	Due() Time
}

// Timed reports whether an operator needs the time now.
func (g *Graph) Timed() bool { return g.timed != nil }

// SetNow passes the time to the operators. The next call of Changes emits the rows that are due by then.
func (g *Graph) SetNow(now Now) {
	for _, n := range g.timed {
		n.op.(Timed).SetNow(now)
	}
}

// Due returns the earliest Timed.Due of all operators.
func (g *Graph) Due() (due Time, err error) {
	defer keyed.Recover(&err)
	due = MaxTime
	for _, n := range g.timed {
		due = min(due, n.op.(Timed).Due())
	}
	return due, nil
}

// passTime calls Timed.OnTime, after it has brought the changes of records to the last operator at which they can meet
// rows that are due. The operators from there on emit later, and so can combine both kinds of changes. The results are
// those of Advance.
func (g *Graph) passTime(sink Sink) (done, moved bool, err error) {
	if g.timed == nil {
		return true, false, nil
	}
	end := slices.Index(g.nodes, g.timed[len(g.timed)-1]) + 1
	for at, n := range g.nodes {
		if len(n.inputs) > 1 {
			end = max(end, at)
		}
	}
	for _, i := range g.order {
		n := g.nodes[i]
		if i >= end || n.can.change == nil {
			continue
		}
		if done, moved, err := n.emitChanges(sink); !done {
			return false, moved, err
		}
	}
	for _, n := range g.timed {
		out := &watched{port: &n.ports[0]}
		done, err := n.emit(sink, func() (bool, error) { return n.op.(Timed).OnTime(out) })
		if err != nil {
			return false, false, fmt.Errorf("%s: %w", n.name, err)
		}
		if !done {
			return false, out.moved, nil
		}
	}
	return true, false, nil
}
