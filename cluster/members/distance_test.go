package members

import (
	"slices"
	"testing"
	"time"
)

func TestRoundTripEstimate(t *testing.T) {
	t.Parallel()
	noise := []time.Duration{30, 70, 45, 200}
	for name, c := range map[string]struct {
		polls []time.Duration // durations of the polls that follow one of duration 10
		want  time.Duration
	}{
		"load":          {slices.Repeat(noise, 20), 10},
		"a short rise":  {[]time.Duration{300, 300, 300}, 10},
		"a steady rise": {[]time.Duration{310, 300, 350, 320}, 300},
		"a noisy rise":  {slices.Repeat(noise, roundTripSamples/len(noise)), 30},
		"a fall":        {[]time.Duration{300, 300, 300, 300, 20}, 20},
	} {
		var r roundTrip
		r.add(10)
		for _, took := range c.polls {
			r.add(took)
		}
		if got := r.estimate(); got != c.want {
			t.Errorf("%s: the estimate is %d, want %d", name, got, c.want)
		}
	}
}

func TestMajorityRoundTrip(t *testing.T) {
	t.Parallel()
	const unreachable = 1
	for _, c := range []struct {
		others []time.Duration
		want   time.Duration
	}{
		{nil, 0},
		{[]time.Duration{30}, 30},
		{[]time.Duration{30, 2}, 2},
		{[]time.Duration{30, unreachable}, 30},
		{[]time.Duration{unreachable, unreachable}, 0},
		{[]time.Duration{90, 2, 60, 30}, 30},
	} {
		var others []*Remote
		for _, took := range c.others {
			other := new(Remote)
			other.roundTrip.add(took)
			if took != unreachable {
				other.status.Store(new(Status))
			}
			others = append(others, other)
		}
		if got := MajorityRoundTrip(others); got != c.want {
			t.Errorf("with replicas at %d, a majority is at %d, want %d", c.others, got, c.want)
		}
	}
}
