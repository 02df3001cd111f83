package sim_test

import (
	"maps"
	"regexp"
	"slices"
	"sync"
	"testing"
	"time"
)

// faultEvent matches the lines that Fault.Run logs.
var faultEvent = regexp.MustCompile(`(?m)^\S+ (fault:|progress during the fault after|progress after) (\S+)$`)

// summary counts the faults of the runs that have passed.
type summary struct {
	mu     sync.Mutex
	faults map[string]faultSummary // by name
}

type faultSummary struct {
	count         int
	during, after time.Duration // the longest waits for the progress of all clients
}

// newSummary returns a summary that is logged when the test ends. "make faults" collects its lines.
func newSummary(t *testing.T) *summary {
	s := &summary{faults: map[string]faultSummary{}}
	t.Cleanup(func() {
		total := 0
		for _, name := range slices.Sorted(maps.Keys(s.faults)) {
			f, during := s.faults[name], ""
			if f.during > 0 {
				during = ", and within " + f.during.String() + " during it"
			}
			t.Logf("summary: simulated %-24s %4d times; progress within %s after it%s", name, f.count, f.after, during)
			total += f.count
		}
		t.Logf("summary: simulation: %d random faults passed", total)
	})
	return s
}

// add counts the faults in the output of a run.
func (s *summary) add(output string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var name string
	for _, event := range faultEvent.FindAllStringSubmatch(output, -1) {
		if event[1] == "fault:" {
			name = event[2]
			continue
		}
		f := s.faults[name]
		took, _ := time.ParseDuration(event[2]) // Duration.String wrote it
		if event[1] == "progress after" {
			f.count, f.after = f.count+1, max(f.after, took)
		} else {
			f.during = max(f.during, took)
		}
		s.faults[name] = f
	}
}
