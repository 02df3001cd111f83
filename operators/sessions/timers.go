package sessions

import (
	"leat/dataflow"
	"leat/internal/headroom"
)

// timer fires for a slot when the watermark reaches at.
type timer struct {
	at   dataflow.Time
	slot uint32
}

// timers is a binary min-heap: no timer is before its parent.
type timers []timer

// first returns the time of the first timer, MaxTime if there is none.
func (h timers) first() dataflow.Time {
	if len(h) == 0 {
		return dataflow.MaxTime
	}
	return h[0].at
}

// dueAt estimates the number of timers at w or before, from how deep they reach into the heap. The result is 0 only if
// there are none.
func (h timers) dueAt(w dataflow.Time) (n int) {
	for n < len(h) && h[n].at <= w {
		n = 2*n + 1
	}
	return min(n, len(h))
}

func (h *timers) push(t timer) {
	list := append(headroom.Grow(*h, 1), t)
	at := len(list) - 1
	for at > 0 {
		above := (at - 1) / 2
		if list[above].at <= t.at {
			break
		}
		list[at] = list[above]
		at = above
	}
	list[at] = t
	*h = list
}

// pop removes the first timer. The heap must not be empty.
func (h *timers) pop() timer {
	list := *h
	first, moved := list[0], list[len(list)-1]
	list = list[:len(list)-1]
	*h = list
	for at := 0; at < len(list); {
		below := 2*at + 1
		if below+1 < len(list) && list[below+1].at < list[below].at {
			below++
		}
		if below >= len(list) || moved.at <= list[below].at {
			list[at] = moved
			break
		}
		list[at] = list[below]
		at = below
	}
	return first
}
