package links

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// outage reports whether a call such as "ab", from a to b, has to wait at a time in seconds.
type outage func(call string, at float64) bool

// observe lets nodes a, b and c poll each other for two minutes. It returns the links that a reports, for each second.
func observe(t *testing.T, waits outage) (seen [][]Broken) {
	synctest.Test(t, func(*testing.T) {
		const duration = 2 * time.Minute
		monitors, start := make(map[string]*Monitor), time.Now()
		for _, name := range []string{"a", "b", "c"} {
			monitors[name] = &Monitor{Self: name, Logger: slog.New(slog.DiscardHandler)}
		}
		poll := func(from, to string) {
			for began := time.Now(); waits(from+to, time.Since(start).Seconds()); time.Sleep(50 * time.Millisecond) {
				if time.Since(began) >= time.Second {
					monitors[from].Failed(to, began, true)
					return
				}
			}
			monitors[from].Answered(to, monitors[to].Report())
		}
		var polls sync.WaitGroup
		for _, call := range []string{"ab", "ac", "ba", "bc", "ca", "cb"} {
			time.Sleep(70 * time.Millisecond)
			polls.Go(func() {
				for ticks := time.Tick(500 * time.Millisecond); time.Since(start) < duration; <-ticks {
					poll(call[:1], call[1:])
				}
			})
		}
		for ; time.Since(start) < duration; time.Sleep(time.Second) {
			seen = append(seen, monitors["a"].Broken())
		}
		polls.Wait()
	})
	return seen
}

func TestNoFalseAlarms(t *testing.T) {
	for name, waits := range map[string]outage{
		"a dead node":            func(call string, at float64) bool { return strings.Contains(call, "c") && at > 10 },
		"a node that pauses":     func(call string, at float64) bool { return strings.Contains(call, "c") && int(at*10)%73 < 12 },
		"a node that is slow":    func(call string, at float64) bool { return call[1] == 'c' && int(at*10)%73 < 12 },
		"a node that calls none": func(call string, at float64) bool { return call[0] == 'c' && at > 10 && at < 20 },
		"one lost poll":          func(call string, at float64) bool { return call == "bc" && at > 10 && at < 11.6 },
		"a late reconnection": func(call string, at float64) bool {
			return at > 10 && (strings.Contains(call, "c") && at < 20 || call == "bc" && at < 23.5)
		},
	} {
		if seen := slices.Concat(observe(t, waits)...); len(seen) > 0 {
			t.Errorf("%s: %v is reported", name, seen[0])
		}
	}
}

func TestBrokenUntilSteady(t *testing.T) {
	seen := observe(t, func(call string, at float64) bool {
		return call == "bc" && (at > 10 && at < 20 || at > 50 && at < 60)
	})
	const none, down, up = "[]", "[{b c true}]", "[{b c false}]"
	for at, want := range map[int]string{10: none, 14: down, 22: up, 38: up, 42: none, 54: down, 98: up, 102: none} {
		if got := fmt.Sprint(seen[at]); got != want {
			t.Errorf("after %d s, the broken links are %s, want %s", at, got, want)
		}
	}
}

func TestFlappingLinkStaysBroken(t *testing.T) {
	seen := observe(t, func(call string, at float64) bool { return !strings.Contains(call, "a") && int(at)%10 < 2 })
	for at := 25; at < len(seen); at++ {
		ofA, _ := Count(seen[at], "a")
		if ofB, _ := Count(seen[at], "b"); ofA != 0 || ofB != 1 {
			t.Fatalf("after %d s, the broken links are %v", at, seen[at])
		}
	}
}
