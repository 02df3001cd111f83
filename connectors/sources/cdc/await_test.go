package cdc

import (
	"testing"

	"leat/log/bus"
)

func TestPointIsInCut(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		cut  bus.Cut
		want bool
	}{
		{bus.Cut{Position: 70}, true},
		{bus.Cut{Position: 69, ClockMs: 2000}, false},
		{bus.Cut{ClockMs: 1000}, false}, // as release 0.5 writes it
		{bus.Cut{ClockMs: 1001}, true},
	} {
		if got := (Point{Position: 70, ClockMs: 1000}).isIn(c.cut); got != c.want {
			t.Errorf("%+v: got %v", c.cut, got)
		}
	}
}
