package doctor

import (
	"fmt"
	"strings"
	"time"
)

// checkLogTime reports the nodes whose wall clock is far from the log time of a shard. names has a name for each visit.
func checkLogTime(names []string, visits []visit) []Finding {
	var problems []string
	asked := 0
	for i := range visits {
		if visits[i].seen == nil {
			continue
		}
		asked++
		var worst time.Duration
		for _, s := range visits[i].seen.Shards {
			if offset := time.Duration(s.LogTimeOffsetMs) * time.Millisecond; offset.Abs() > worst.Abs() {
				worst = offset
			}
		}
		if worst.Abs() <= wrongClock {
			continue
		}
		direction := "ahead of"
		if worst < 0 {
			direction = "behind"
		}
		problems = append(problems, fmt.Sprintf("%s %s the clock of %s", worst.Abs().Round(time.Second), direction, names[i]))
	}
	switch {
	case asked == 0:
		return nil
	case len(problems) > 0:
		return []Finding{{"log time", statusWarn, "log time is " + strings.Join(problems, ", and "),
			"correct the clock if it is wrong; log time then returns to it by itself: docs/operations/clocks.md"}}
	}
	return []Finding{healthy("log time", "within %s of the clock", wrongClock)}
}
