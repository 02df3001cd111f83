package arrival

import (
	"testing"
	"time"
)

func TestCutoff(t *testing.T) {
	now := time.Now()
	ago := func(ms int) time.Time { return now.Add(-time.Duration(ms) * time.Millisecond) }
	soon := now.Add(time.Hour) // a beat that stays recent however slow the test is
	for name, c := range map[string]struct {
		last    *beat
		arrived time.Time
		stale   bool
	}{
		"nobody watches":                    {nil, ago(9000), false},
		"no freeze":                         {&beat{at: soon}, ago(9000), false},
		"a freeze that Run has not noticed": {&beat{at: ago(3000)}, ago(2000), true},
		"during a freeze":                   {&beat{at: soon, woke: ago(1000)}, ago(2000), true},
		"in its last moments":               {&beat{at: soon, woke: ago(1000)}, ago(1100), false},
		"after it":                          {&beat{at: soon, woke: ago(1000)}, ago(500), false},
	} {
		var f Freezes
		f.beat.Store(c.last)
		if got := c.arrived.Before(f.Cutoff()); got != c.stale {
			t.Errorf("%s: stale is %t", name, got)
		}
	}
}
