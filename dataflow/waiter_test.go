package dataflow

import "testing"

func TestReaching(t *testing.T) {
	same := func(w Time) Time { return w }
	delayed := func(w Time) Time { return w.Minus(300) }
	windowed := func(w Time) Time { return w - w%60 }
	for _, c := range []struct {
		behind  func(Time) Time
		t, want Time
	}{
		{same, 7, 7}, {same, MinTime, MinTime}, {same, MaxTime, MaxTime},
		{delayed, -7, 293}, {delayed, MaxEventTime, MaxTime},
		{windowed, 60, 60}, {windowed, 61, 120}, {windowed, 119, 120},
	} {
		if got := Reaching(c.t, c.behind); got != c.want {
			t.Errorf("Reaching(%d) = %d, want %d", c.t, got, c.want)
		}
	}
}
