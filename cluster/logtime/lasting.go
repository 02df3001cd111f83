package logtime

import (
	"slices"
	"time"
)

// lasting records how long the wall clocks have been away from the node's time. The distance has been at least that of
// each element since the element's uptime. All distances have the same sign, and both fields grow along the slice.
type lasting []doubt

// add records the distance at an uptime.
func (l *lasting) add(distance, uptime time.Duration) {
	if distance == 0 || len(*l) > 0 && ((*l)[0].distance < 0) != (distance < 0) {
		*l = nil
	}
	if distance == 0 {
		return
	}
	latest := doubt{distance, uptime}
	if i := slices.IndexFunc(*l, func(d doubt) bool { return d.distance.Abs() >= distance.Abs() }); i >= 0 {
		latest.since, *l = (*l)[i].since, (*l)[:i]
	}
	*l = append(*l, latest)
}

// take returns the smallest distance since an uptime, or 0. The caller has to move the node's time by the result.
func (l *lasting) take(since time.Duration) (distance time.Duration) {
	for len(*l) > 0 && (*l)[0].since <= since {
		distance, *l = (*l)[0].distance, (*l)[1:]
	}
	for i := range *l {
		(*l)[i].distance -= distance
	}
	return distance
}
