package dataflow

import (
	"slices"

	"leat/dataflow/keyed"
)

// Waiter is a WatermarkHandler whose rows wait for a watermark below MaxTime.
type Waiter interface {
	// NextWatermark returns a watermark below which OnWatermark emits nothing, unless further rows arrive. It is MaxTime
	// if no row waits. It may be lower than necessary, but then it rises once the operator has acted on it. It is not
	// called while OnWatermark or OnChanges is not done.
	NextWatermark() Time
}

// NextWatermark returns the lowest watermark of the inputs that brings an operator to its Waiter.NextWatermark.
func (g *Graph) NextWatermark() (next Time, err error) {
	defer keyed.Recover(&err)
	next = MaxTime
	needed := slices.Repeat([]Time{MaxTime}, len(g.nodes)) // by node: the watermark that its output has to reach
	for _, i := range slices.Backward(g.order) {
		n, w := g.nodes[i], needed[i]
		if n.can.holder != nil {
			w = Reaching(w, n.can.holder.Behind)
		}
		if op, ok := n.op.(Waiter); ok {
			w = min(w, op.NextWatermark())
		}
		for _, from := range n.inputs {
			needed[from] = min(needed[from], w)
		}
		if i < len(g.inputs) && !g.inputs[i].Apart {
			next = min(next, w)
		}
	}
	return next, nil
}

// Reaching returns the lowest watermark w with behind(w) >= t, or MaxTime if that is far beyond all event times. behind
// must not decrease, and must not exceed its argument.
func Reaching(t Time, behind func(Time) Time) Time {
	if t < -MaxEventTime {
		return t
	}
	low, high := t, t
	for step := int64(1); high <= MaxEventTime && behind(high) < t; step *= 2 {
		low, high = high+1, high.Plus(step)
	}
	if high > MaxEventTime {
		return MaxTime
	}
	for low < high {
		if middle := low + (high-low)/2; behind(middle) < t {
			low = middle + 1
		} else {
			high = middle
		}
	}
	return low
}
